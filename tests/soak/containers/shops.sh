# shellcheck shell=bash
# Follows docs/remote.md and keys.md with four servers and three shops behind routers. Once a shop
# is installed, the test only looks at it, pulls its cable, and switches it off and on.
# Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

SETTINGS_TARGET=/usr/share/seedpeer/settings.target

# remote HEADING [PAGE]: the page's commands, with the time of the loss and our host names.
remote() { recipe "$1" "${2-remote}" | sed "s/2026-12-20T18:00Z/${loss-}/; s/edge/shop/g"; }

# timed WHAT COMMAND...
timed() {
	local start=${EPOCHREALTIME/./}
	"${@:2}"
	echo "== $1: $(((${EPOCHREALTIME/./} - start) / 1000)) ms"
}

# install_till HOST: a service that keeps writing the time, and saves the times of all tills.
# When its cable is pulled, it also queues a value, a message and a file.
install_till() {
	on "$1" 'cat >till <<-"END"
		while sleep 1; do
			seedpeer-peer put till.$HOSTNAME $EPOCHSECONDS
			seedpeer-peer values "till.>" >seen.new && mv seen.new seen
			[ ! -e queued ] && grep -qx 0 /sys/class/net/host0/carrier &&
				seedpeer-peer put takings 420 && seedpeer-peer send --topic sales "sale 17" &&
				seq 100000 | seedpeer-peer upload - receipts && touch queued
		done
		END
		printf "%s\n" [Service] WorkingDirectory=/root "ExecStart=bash till" \
			[Install] WantedBy=multi-user.target >/etc/systemd/system/till.service
		systemctl --quiet enable --now till'
}

# use_credential HOST [KEYS]: installs the drop-in of docs/keys.md. By default it lacks the
# last key, as the manual of 0.7.0 had it, so the agent has to restart the daemons.
use_credential() {
	local folder
	for folder in "$WORK/$1"/etc/systemd/system/seedpeer-{seed,peer}@.service.d; do
		mkdir "$folder"
		shown keys 'Keeping the key file owned by root' 1 |
			awk -v n="${2-2}" '/^[A-Z]/ { keys++ } keys <= n' >"$folder/key.conf"
	done
}

# join_with HOST PACKAGE [TAG]
join_with() {
	boot "$1"
	install_package "$1" "$2"
	on alpha "$(maintain 'Adding a machine' 1 | sed "s/delta/$1/; s/role=web/${3-&}/")"
}

# install_servers PACKAGE: beta also serves as ann's laptop.
install_servers() {
	machines_with "$1"
	use_credential alpha
	on alpha "systemctl daemon-reload; $(guide 2)"
	set_up_agents
	on alpha 'echo "ann ALL = NOPASSWD: /usr/bin/seedpeer-deploy" >/etc/sudoers.d/ann
		install -o ann seedpeer_*.deb ~ann/seedpeer.deb
		cp .ssh/known_hosts ~ann/.ssh; cp ~ann/keys.pub ~ann/.ssh/authorized_keys
		tar -C /home -c ann | ssh beta tar -C /home -x'
	create delta
	join_with delta "$1"
	install_till alpha
	install_till gamma
}

install_shops() {
	local host old
	old=$(released_package "$latest")
	install_servers "$old"
	for host in shop17 shop18 shop19; do
		create_behind_router $host
		[ $host != shop19 ] || use_credential $host
		[ $host != shop18 ] || use_credential $host 3
		join_with $host "$old"
		install_till $host
		on $host 'systemctl --quiet disable --now ssh'
	done
	await_agents
}

upgrade_shops() {
	cp "$package" "$WORK/alpha/home/ann/seedpeer.deb"
	timed 'the upgrade of 7 machines' upgrade_with seedpeer.deb
	eventually as_ann 'sudo seedpeer-deploy machines | grep -cw applied | grep -x 7'
	all_applied
}

# close_a_shop: shop18 goes off with data that no other machine has.
close_a_shop() {
	pull_cable shop18
	eventually test -e "$WORK/shop18/root/queued"
	shut_down shop18
	on alpha '! seedpeer-peer get takings'
	eventually on alpha 'seedpeer-peer members --all | grep "^shop18.*absent"'
}

# has_settings HOST: it has the page's tag, and its hook has run.
has_settings() {
	on alpha "seedpeer-peer members | grep '^$1 .*role=shop\$'" &&
		grep -x sale "$WORK/$1/var/lib/seedpeer/banner"
}

change_settings() {
	timed 'a setting' as_ann "$(remote 'Changing a setting, hook or tag')"
	as_ann 'seedpeer-peer put banner sale; cp -r settings typo; sed -i "s/^data/dato/" typo/10-all.ini'
	eventually has_settings shop19
	fails_with '10-all.ini:4: unknown key .dato.*; restored' push $SETTINGS_TARGET typo/ --machine shop19
	push $SETTINGS_TARGET settings/ --tag role=shop
}

# time_seen READER WRITER: the last time that one till has from another.
time_seen() { awk -v key="till.$2" '$1 == key { n = $NF } END { print n + 0 }' "$WORK/$1/root/seen"; }

has_seen() { [ "$(time_seen "$1" "$2")" -gt "$3" ]; }

# shuts_out HOST TIME MEMBER...: the members exchange their writes. The lost machine keeps writing,
# but nothing that was written after TIME has passed in either direction.
shuts_out() {
	local member now=$((EPOCHSECONDS + 3))
	eventually has_seen "$1" "$1" $now
	for member in "${@:3}"; do
		eventually has_seen alpha "$member" $now
		eventually has_seen "$member" alpha $now
		if has_seen "$member" "$1" "$2" || has_seen "$1" "$member" "$2"; then
			die "$1 still exchanges values with $member"
		fi
	done
	! cmp -s "$WORK"/{alpha,"$1"}/etc/seedpeer/key
}

# excludes HOST SCRIPT [LAPTOP]: the status is 1, only because shop18 is off.
excludes() {
	eventually has_seen alpha "$1" $EPOCHSECONDS
	eventually has_seen "$1" alpha $EPOCHSECONDS
	timed "the exclusion of $1" fails_with '^shop18 *absent' as_ann "${@:2}"
	grep -q "^$1 *excluded" "$WORK/said"
	[ "$(grep -cE '^(alpha|beta|delta|shop19) +applied' "$WORK/said")" = 4 ]
	excluded[$1]=$EPOCHSECONDS
	shuts_out "$1" "${excluded[$1]}" alpha shop19
}

# exclude_twice: gamma is first, so that its seed and its daemon keep the key that shop18 has.
# If the agent's restart of alpha's daemons started an inactive seedpeer-refresh, that unit
# would fail whenever the other seeds still have the old key.
exclude_twice() {
	on alpha 'systemctl stop seedpeer-refresh'
	excludes gamma "$(remote 'Signing on a laptop' keys | sed s/shop17/gamma/)" beta
	on alpha 'journalctl -u seedpeer-deploy | grep "restarting seedpeer-seed"
		systemctl show -P ActiveState seedpeer-refresh | grep -x inactive'
	on shop19 'journalctl -u seedpeer-deploy | grep "restarting seedpeer-peer"'
	excludes shop17 "$(remote 'A lost machine' keys)"
}

# push_at_once: the lost machines are still running, and gamma comes before the shops by name.
push_at_once() {
	as_ann 'echo "path = /etc/password" >password.target; echo new >password'
	timed 'a push after the exclusions' push password.target password --wait 30
	cmp "$WORK"/{alpha/home/ann,shop19/etc}/password
	on alpha '! { seedpeer-peer members --all; seedpeer-deploy status; } | grep -wE "gamma|shop17"'
}

change_seeds() {
	as_ann "$(remote 'Changing seeds' | grep -v '^seedpeer-deploy ')
		mkdir -p short; { cat seeds.target; echo timeout = 15; } >short/seeds.target
		echo alpha:1 beta:1 >wrong-seeds"
	fails_with '; restored' push short/seeds.target wrong-seeds --machine shop19 --wait 100
	[ "$(grep -c ':5345$' "$WORK/shop19/etc/seedpeer/config.ini")" = 3 ]
	timed 'the push of seeds' as_ann "$(remote 'Changing seeds')"
	on delta 'systemctl list-units --plain --no-legend "seedpeer-seed@*" | grep -w running'
	eventually on alpha 'seedpeer-peer doctor'
}

has_the_takings() {
	on alpha 'seedpeer-peer get takings | grep -x 420
		seedpeer-peer receive --topic sales --count 1 --wait 2 | grep -x "sale 17"
		seedpeer-peer download receipts - --wait 5 | cmp - <(seq 100000)'
}

has_returned() {
	has_the_takings && grep delta:5345 "$WORK/shop18/etc/seedpeer/config.ini" && has_settings shop18
}

boot_a_shop() {
	boot shop18
	eventually has_returned
}

reopen_the_shop() {
	local host start=$SECONDS
	timed 'the return of shop18' boot_a_shop
	[ $((SECONDS - start)) -le 60 ]
	on shop18 'systemctl is-system-running; journalctl -b -u seedpeer-refresh -o short-precise'
	for host in gamma shop17; do
		shuts_out $host "${excluded[$host]}" alpha shop18 shop19
	done
	eventually as_ann 'sudo seedpeer-deploy machines'
}

run_a_command() {
	eventually as_ann 'seedpeer-deploy status'
	as_ann "$(remote 'Running a command')" | grep -C 9 'Mounted on'
	fails_with '^shop18 *failed (status 3)' run 'id -un; exit 3' --machine shop18
	grep -x ' *root' "$WORK/said"
}

# calls_seeds_as HOST USER: all its connections to port 5345 belong to that user.
calls_seeds_as() {
	local owners='$3 ~ /:14E1$/ && $4 == "01" { print $8 }'
	[ "$(on "$1" "awk '$owners' /proc/net/tcp | sort -u | xargs -rn1 id -un")" = "$2" ]
}

# fetch_without_root: delta's daemons are stopped, so all its connections to seeds ask for notices.
# A frozen seed keeps them open.
fetch_without_root() {
	local unit
	on beta 'systemctl kill --signal STOP "seedpeer-seed@*"'
	on delta 'systemctl stop "seedpeer-*"'
	for unit in deploy refresh; do
		on delta "systemctl --no-block start seedpeer-$unit"
		eventually calls_seeds_as delta seedpeer-deploy
		on delta "systemctl stop seedpeer-$unit; systemctl is-system-running"
		eventually calls_seeds_as delta ''
	done
	on beta 'systemctl kill --signal CONT "seedpeer-seed@*"'
	on delta 'systemctl start --all "seedpeer-*"; systemctl start seedpeer-deploy'
}

undo_an_exclusion() {
	local key
	key=$(as_ann 'sudo seedpeer-deploy machines --json 2>/dev/null' | jq -r 'select(.name == "shop17").key')
	shut_down shop17
	fails_with '^shop17 *absent' as_ann "$(remote 'Undoing an exclusion' keys | sed "s,=KEY,=$key,")"
	boot shop17
	eventually has_seen alpha shop17 $EPOCHSECONDS
	# The seeds that it has missed reload its daemon, and a later push waits for that.
	push password.target password --machine shop17
	eventually as_ann 'sudo seedpeer-deploy machines'
	timed 'rekey' as_ann "$(remote 'A leaked join file' keys) --force"
	shuts_out gamma "${excluded[gamma]}" alpha shop{17,18,19}
}

retire_a_shop() {
	shut_down shop17
	timed 'retiring shop17' as_ann "$(remote 'A retired machine' keys)"
	on alpha 'seedpeer-peer query ping --all; seedpeer-deploy machines | grep "^shop17 *excluded"'
}

# remove_when_excluded: the failed unit stops no daemon, and goes with the package.
remove_when_excluded() {
	shut_down gamma
	boot gamma
	on gamma 'systemctl is-failed seedpeer-refresh; systemctl is-active seedpeer-peer@any
		apt remove -y seedpeer; systemctl is-system-running'
}

# join_late: a new shop tries the join file from before the exclusions, and then the current one.
# gamma's seed must be gone, because it would accept the old key.
join_late() {
	local command status=0
	command=$(maintain 'Adding a machine' 1 | sed s/delta/shop20/)
	ADDRESSES[shop20]=192.0.2.20
	create_behind_router shop20
	boot shop20
	install_package shop20 "$package"
	on alpha "echo '${ADDRESSES[shop20]} shop20' >>/etc/hosts"
	on alpha "${command/\/etc\/seedpeer\/join/old-join}" &>"$WORK/said" || status=$?
	grep 'the join file is outdated' "$WORK/said"
	[ $status = 78 ]
	on shop20 '[ ! -e /etc/seedpeer/key ]; ! systemctl is-enabled seedpeer-peer@any'
	timed 'the join of shop20' on alpha "$command"
	eventually on alpha 'seedpeer-peer members | grep "^shop20 "'
}

shops() {
	local loss
	local -A excluded
	install_shops
	upgrade_shops
	close_a_shop
	change_settings
	loss=$(date -u +%FT%TZ)
	on alpha 'cp /etc/seedpeer/join old-join'
	exclude_twice
	push_at_once
	change_seeds
	reopen_the_shop
	run_a_command
	undo_an_exclusion
	retire_a_shop
	fetch_without_root
	remove_when_excluded
	join_late
}
