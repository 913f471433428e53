# shellcheck shell=bash
# Follows "Converting a running fleet" in docs/edges.md. Two servers and three shops behind routers
# begin with 0.17.0, the last release without edges. The shops post all the time. shop18 runs a
# till that also writes values, and is off until the others are edges. shop19 keeps its key file
# from the daemon. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets the others

CONVERTED=(shop17 shop18 shop19)

# install_meter HOST: a service that keeps posting. ~/sent.reading lists what was queued.
install_meter() {
	on "$1" 'cat >meter <<-"END"
		while sleep 0.5; do
			item=reading-$HOSTNAME-${EPOCHREALTIME/./}
			seedpeer-peer post readings $item --machine alpha && echo $item >>sent.reading
		done
		END
		touch sent.reading
		printf "%s\n" [Service] WorkingDirectory=/root "ExecStart=bash meter" \
			[Install] WantedBy=multi-user.target >/etc/systemd/system/meter.service
		systemctl --quiet enable --now meter'
}

install_a_fleet_without_edges() {
	local host old
	old=$(released_package 0.17.0)
	new_machines alpha beta
	install_package alpha "$old"
	install_package beta "$old"
	on alpha "$(guide 2 | sed 's/ gamma$//; /gamma/d')"
	set_up_agents
	on alpha "$(merged posts Sending 1); $(documented posts Sending 1)"
	for host in "${CONVERTED[@]}"; do
		create_behind_router "$host"
		[ "$host" != shop19 ] || use_credential "$host" 3
		join_with "$host" "$old" role=shop
		install_meter "$host"
		on "$host" 'systemctl --quiet disable --now ssh'
	done
	install_till shop18
	await_agents
	offer_release old "$old"
	upgrade_with old
	all_applied
}

# save_the_network_key: each shop has had all keys in this file.
save_the_network_key() { network_key >>"$WORK/alpha/root/old-keys"; }

# upgrade_and_share_secrets: the second secrets replace the first, which leaves old versions.
upgrade_and_share_secrets() {
	local host
	offer_release new "$package"
	timed 'the upgrade' upgrade_with new
	for host in "${CONVERTED[@]}" "${CONVERTED[@]}"; do
		give_secrets "$host"
	done
	eventually reads_secrets shop17 shop19
	eventually reads_secrets shop19 shop17
	files_with shop17 shop19-secret- | grep /files/
	files_with shop19 shop17-secret- | grep /values.db
}

# convert N: that command of the page. Its output also goes to $WORK/said.
convert() { as_root "$(about_edges 'Converting a running fleet' "$1")"; }

# meters_go_on HOST...
meters_go_on() {
	local host file
	for host in "$@"; do
		file=$WORK/$host/root/sent.reading
		eventually awk -v before="$(wc -l <"$file")" 'END { exit NR <= before }' "$file"
		eventually grep -F "$(tail -n 1 "$file")" "$WORK/alpha$READINGS"
	done
}

# convert_the_first_shop: the status is 1, only because shop18 is off.
convert_the_first_shop() {
	local pid='systemctl show -P MainPID seedpeer-peer@any'
	save_the_network_key
	on shop17 "$pid >pid"
	timed 'the conversion of shop17' fails_with '^shop18 *absent' convert 1
	grep -q 'shop17 becomes an edge' "$WORK/said"
	eventually is_an_edge shop17
	on shop17 "$pid | diff pid -"
	meters_go_on shop17 shop19
}

convert_the_other_shops() {
	save_the_network_key
	timed 'the conversion of shop19' fails_with 'shop18 stays a full member' convert 2
	eventually is_an_edge shop19
	meters_go_on shop17 shop19
}

# convert_the_late_shop: it returns with the old release, and delivers what it had queued.
convert_the_late_shop() {
	boot shop18
	eventually has_the_takings
	eventually has_version shop18 "$(dpkg-deb -f "$package" Version)" deploy peer@any
	all_applied
	eventually reads_secrets shop18 shop17
	save_the_network_key
	timed 'the conversion of shop18' convert 2
	grep -q 'programs on shop18 have lately published messages and written' "$WORK/said"
	eventually is_an_edge shop18
	meters_go_on "${CONVERTED[@]}"
}

# stop_the_till: its last write may have been too late for the servers, and is then a newer value.
stop_the_till() {
	eventually on shop18 'seedpeer-peer doctor | grep "^note .*refused"'
	on shop18 'systemctl --quiet disable --now till'
	on shop18 'seedpeer-peer values --newer --json' >"$WORK/alpha/root/newer"
	on alpha 'seedpeer-peer put --json <newer'
	eventually has_the_last_write
}

has_the_last_write() {
	on shop18 'seedpeer-peer get till.shop18' | cmp - <(on beta 'seedpeer-peer get till.shop18')
}

keep_only_the_own_secrets() {
	local host other others
	for host in "${CONVERTED[@]}"; do
		reads_secrets "$host" "$host"
		others=()
		for other in "${CONVERTED[@]}"; do
			[ "$other" != "$host" ] || continue
			cannot_read "$host" "$other"
			others+=("$other-secret-")
		done
		lacks_everywhere "$host" "${others[@]}" "$(network_key)"
	done
}

# as_guest KEY: a second daemon on shop17 joins with that key, and tries to read and to write.
as_guest() {
	as_root "rm -rf guest; mkdir -m 700 guest; cd guest; (umask 077; echo $1 >key)"'
		printf "%s\n" [seeds] {alpha=alpha,beta=beta}:5345 [security] key_file=$PWD/key \
			[peer] name=guest listen=0.0.0.0:4100 state_dir=$PWD/state \
			[control] directory=$PWD/run [log] directory=$PWD/logs >config.ini
		systemd-run --quiet --unit guest seedpeer-peer -c $PWD/config.ini
		seedpeer-peer -c config.ini get seedpeer.edge.shop19.password --wait 10 || :
		seedpeer-peer -c config.ini put display closed --confirm --wait 5 || :
		systemctl stop guest; cat logs/clients/*' shop17 >/dev/null
}

# try_the_old_keys: the same commands work with the newest key.
try_the_old_keys() {
	local key
	on alpha 'seedpeer-peer put display open --confirm --all'
	while read -r key; do
		as_guest "$key"
		grep -m 1 'no key in common' "$WORK/said"
		if grep shop19-secret- "$WORK/said"; then die 'an old key has read a secret'; fi
	done <"$WORK/alpha/root/old-keys"
	on_all 'seedpeer-peer get display | grep -x open'
	as_guest "$(network_key)"
	grep shop19-secret- "$WORK/said"
	eventually on_all 'seedpeer-peer get display | grep -x closed'
}

conversion() {
	install_a_fleet_without_edges
	close_a_shop
	upgrade_and_share_secrets
	convert_the_first_shop
	convert_the_other_shops
	convert_the_late_shop
	stop_the_till
	keep_only_the_own_secrets
	shut_down "${CONVERTED[@]}"
	boot "${CONVERTED[@]}"
	meters_go_on "${CONVERTED[@]}"
	handled_once reading alpha "$READINGS"
	all_is_well
	try_the_old_keys
}
