# shellcheck shell=bash
# `deploy run` and `deploy check` with two shops behind routers. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

# run_line SCRIPT OPTION...: prints the operator's command.
run_line() { echo "${DEPLOY-seedpeer-deploy} run ${1@Q} ${*:2} --sign .ssh/id_ed25519"; }

run() { as_ann "$(run_line "$@")"; }

# start_command NAME SCRIPT HOST...: returns once it runs on these machines, where it adds a
# line to /root/NAME.
start_command() {
	local host hosts=("${@:3}")
	as_ann "$(run_line "echo start >>/root/$1; $2" "${hosts[@]/#/--machine }") &>$1.said ||
		echo status \$? >>$1.said" &
	askers[$1]=$!
	for host in "${hosts[@]}"; do
		eventually test -s "$WORK/$host/root/$1"
	done
}

# await_command NAME PATTERN: the operator sees a matching line.
await_command() {
	local said=$WORK/alpha/home/ann/$1.said
	wait "${askers[$1]}"
	grep -C 9 "$2" "$said" || die "no line of $1 matches '$2': $(head "$said")"
}

# has_lines HOST NAME WORDS: these are the lines of /root/NAME.
has_lines() { [ "$(xargs <"$WORK/$1/root/$2")" = "$3" ]; }

# check_as_bob HOST: he is in the daemon's group, and has no key.
check_as_bob() { on "$1" 'cd /; runuser -u bob -- seedpeer-deploy check' 2>&1 | tee "$WORK/said"; }

find_a_stopped_application() {
	local host
	on_all 'useradd -G seedpeer bob'
	build_releases 1MB
	follow 'A release'
	timed 'check' check_as_bob alpha
	grep '5 of 5 machines are fine' "$WORK/said"
	on shop18 'systemctl stop app'
	for host in alpha shop17; do
		fails_with '^shop18 *unhealthy *app ' check_as_bob $host
		grep '4 of 5 machines are fine' "$WORK/said"
	done
	run 'systemctl start app' --machine shop18
	eventually on shop18 "$(runs 1.5)"
	check_as_bob shop17
}

# reboot_by_command: the answer may leave before the machine goes down, or be lost.
reboot_by_command() {
	run 'echo start >>/root/reboot; touch /run/old-boot; reboot' --machine shop17 ||
		grep '^shop17 *unknown' "$WORK/said"
	eventually run '[ ! -e /run/old-boot ]' --machine shop17 --wait 10
}

# restart_by_command: the script outlives the agent that started it, and the next agent
# delivers the result.
restart_by_command() {
	start_command restart 'set -e; systemctl restart seedpeer-peer@any seedpeer-deploy
		sleep 3; seq 100000; echo end >>/root/restart' shop18
	await_command restart '^shop18 *ok'
	eventually has_lines shop18 restart 'start end'
}

# reboot_during_commands: systemd would wait 90 s for those that ignore SIGTERM.
# The first one is left from an earlier agent.
reboot_during_commands() {
	local name start stubborn='trap "" TERM; sleep 600'
	start_command orphan "$stubborn" shop18
	on shop18 'systemctl restart seedpeer-deploy'
	start_command long 'sleep 600' shop18
	start_command stubborn "$stubborn" shop18
	on shop18 'pgrep -cxf "sleep 600" | grep -x 3'
	start=$SECONDS
	timed 'a shutdown during three commands' shut_down shop18
	[ $((SECONDS - start)) -le 10 ]
	boot shop18
	for name in orphan long stubborn; do
		await_command $name '^shop18 *unknown'
	done
}

# change_keys_during_a_command: on shop18, each new key restarts the daemon.
change_keys_during_a_command() {
	on alpha 'echo "ann ALL = NOPASSWD: /usr/bin/seedpeer-deploy" >/etc/sudoers.d/ann'
	start_command patient 'until [ -e /run/go ]; do sleep 0.2; done' alpha shop18
	timed 'exclude during a command' as_ann "$(remote 'A retired machine' keys)"
	timed 'rekey during a command' as_ann 'sudo seedpeer-deploy rekey --since now --sign .ssh/id_ed25519'
	cmp "$WORK"/{alpha,shop18}/etc/seedpeer/key
	on alpha '! cmp -s /etc/seedpeer/key first.key'
	on_all 'touch /run/go'
	await_command patient '2 of 2 machines succeeded'
}

commands() {
	local host name
	local -A askers
	machines_with_agents
	for host in shop17 shop18; do
		create_behind_router $host
		[ $host != shop18 ] || use_credential $host
		join_with $host "$package"
	done
	await_agents
	on alpha 'cp /etc/seedpeer/key first.key'
	find_a_stopped_application
	with_reboots shop17 reboot_by_command
	restart_by_command
	reboot_during_commands
	change_keys_during_a_command
	# No boot, restart or new key has repeated a command.
	has_lines shop17 reboot start
	has_lines shop18 restart 'start end'
	for name in orphan long stubborn patient; do
		has_lines shop18 $name start
	done
}
