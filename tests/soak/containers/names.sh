# shellcheck shell=bash
# Follows "Reserved names" in docs/security.md, in a fleet that begins with the latest release:
# the servers alpha, beta and office, and two shops behind routers, which keep posting to office.
# Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets the others

NOT_THE_HOLDER='belongs to another machine'

collect_readings() { on "$1" "$(merged posts Sending 1); $(documented posts Sending 1)"; }

# start_readings SHOP: it posts from each boot on. ~/posted lists the acknowledged posts.
start_readings() {
	on "$1" 'cat >readings <<-"END"
		while sleep 0.5; do
			item=$HOSTNAME-$EPOCHREALTIME
			seedpeer-peer post readings "$item" --machine office && echo "$item" >>posted
		done
		END
		touch posted
		printf "%s\n" [Service] WorkingDirectory=/root "ExecStart=bash readings" \
			[Install] WantedBy=multi-user.target >/etc/systemd/system/readings.service
		systemctl --quiet enable --now readings'
}

# posts_more SHOP: returns after three further posts.
posts_more() {
	local file=$WORK/$1/root/posted
	eventually awk -v before="$(wc -l <"$file")" 'END { exit NR < before + 3 }' "$file"
}

at_the_office() { grep -soE 'shop[0-9]+-[0-9.]+' "$WORK/office$READINGS"; }

office_has_all() { ! grep -vxFf <(at_the_office) "$WORK/expected"; }

# readings_arrive SHOP...: they keep posting, and the office gets each post once.
readings_arrive() {
	local host
	for host in "$@"; do
		posts_more "$host"
		cp "$WORK/$host/root/posted" "$WORK/expected"
		eventually office_has_all
		echo "== office has all $(wc -l <"$WORK/expected") posts of $host"
	done
	if at_the_office | sort | uniq -d | grep .; then die 'office has repeated these'; fi
}

# readings_wait SHOP NAME: its queue says that this name is another's.
readings_wait() {
	eventually on "$1" "seedpeer-peer to posts | grep 'the name $2 $NOT_THE_HOLDER'"
}

# is_refused NAME COMMAND...: the operator learns that this name is another's.
is_refused() {
	! "${@:2}" && grep -q "^$1 .*refused" "$WORK/said" && grep -q "$1 $NOT_THE_HOLDER" "$WORK/said"
}

# holds_its_name HOST: every seed says so.
holds_its_name() {
	local key server
	key=$(on "$1" 'seedpeer-peer to identity --json | jq -r .key')
	for server in alpha beta office; do
		eventually on $server "seedpeer-seed --to holders $1 | grep -F '$key'"
	done
}

set_up_an_old_fleet() {
	local host old
	old=$(released_package "$latest")
	new_machines alpha beta office
	for host in "${HOSTS[@]}"; do
		install_package "$host" "$old"
	done
	on alpha "$(guide 2 | sed s/gamma/office/)"
	set_up_agents
	collect_readings office
	for host in shop17 shop18; do
		create_behind_router $host
		join_with $host "$old"
	done
	await_agents
	offer_release old "$old"
	upgrade_with old
	all_applied
	start_readings shop17
	start_readings shop18
	readings_arrive shop17 shop18
}

# upgrade_without_a_step: shop18 is off meanwhile, with posts that the old release has queued.
upgrade_without_a_step() {
	local host
	pull_cable shop18
	posts_more shop18
	shut_down shop18
	eventually on alpha 'seedpeer-peer members --all | grep "^shop18.*absent"'
	offer_release new "$package"
	timed 'the upgrade' upgrade_with new
	readings_arrive shop17
	boot shop18
	for host in "${HOSTS[@]}"; do
		eventually has_version "$host" "$(dpkg-deb -f "$package" Version)" deploy peer@any
	done
	readings_arrive shop17 shop18
	eventually as_ann 'seedpeer-deploy check'
}

# claim_the_names: the collector claims its name at once, and a shop after a reboot. A daemon's
# sandbox shows the boot ID of the real kernel, so the saved one is changed instead.
claim_the_names() {
	local first_boot host key
	holds_its_name office
	on alpha '! seedpeer-seed --to holders shop18'
	shut_down shop18
	first_boot=$WORK/shop18/var/lib/seedpeer/peer-any/first-boot
	key=$(cut -d' ' -f1 "$first_boot")
	echo "$key $(</proc/sys/kernel/random/uuid)" >"$first_boot"
	boot shop18
	holds_its_name shop18
	for host in shop17 shop18; do
		eventually grep -q '^office ' "$WORK/$host/var/lib/seedpeer/peer-any/names"
	done
}

# join_a_namesake: delta calls itself office, first while that is off, and then beside it.
join_a_namesake() {
	shut_down office
	create delta
	echo office >"$WORK/delta/etc/hostname"
	join_with delta "$package"
	collect_readings delta
	eventually on alpha 'seedpeer-peer members | grep "^office .*not-holder"'
	readings_wait shop17 office
	readings_wait shop18 office
	eventually is_refused office as_root 'seedpeer-peer query ping --machine office'
	eventually is_refused office run 'touch /root/ran' --machine office
	boot office
	readings_arrive shop17 shop18
	on delta "test ! -s $READINGS; test ! -e /root/ran"
	shut_down delta
	holds_its_name office
}

# replace_a_disk: the posts of the new shop18 wait for the manual's one command.
replace_a_disk() {
	shut_down shop18
	empty_disk_behind_router shop18
	join_with shop18 "$package"
	start_readings shop18
	posts_more shop18
	readings_wait shop18 shop18
	eventually is_refused shop18 run 'touch /root/ran' --machine shop18
	if at_the_office | grep -xFf "$WORK/shop18/root/posted"; then die 'these have not waited'; fi
	on shop18 'test ! -e /root/ran'
	all_applied
	on alpha "$(documented security 'Reserved names' 1 | sed s/office/shop18/)"
	timed 'the posts of the new shop18' readings_arrive shop18
	eventually run 'touch /root/ran' --machine shop18 --wait 10
	on shop18 'test -e /root/ran'
	holds_its_name shop18
	readings_arrive shop17
}

override_the_seeds() {
	local list=/etc/seedpeer/reserved-names
	eventually as_ann 'seedpeer-deploy check'
	as_ann "$(recipe 'Overriding the seeds' security)"
	eventually on shop17 "seedpeer-peer doctor | grep '^ok.*reserved-names'"
	on shop17 "test -s $list; dpkg --purge seedpeer; test ! -e $list"
}

names() {
	# shellcheck disable=SC2034 # eventually reads it
	local PATIENCE=150 # a daemon hears of a holder only at its next renewal
	set_up_an_old_fleet
	upgrade_without_a_step
	claim_the_names
	join_a_namesake
	replace_a_disk
	override_the_seeds
}
