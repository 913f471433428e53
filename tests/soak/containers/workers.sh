# shellcheck shell=bash
# Stops and kills the worker's service of docs/delivery.md. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

# install_worker KILL_MODE: it can be interrupted before or after its work.
install_worker() {
	sed -n '/^\[Unit]/,/^WantedBy/p' docs/delivery.md | found "worker's unit" |
		sed "/^KillMode/s/mixed/$1/" >"$WORK/beta/etc/systemd/system/worker.service"
	printf '%s\n' '#!/bin/sh -e' 'sleep 0.02' 'cat >>"$STATE_DIRECTORY/handled"' 'sleep 0.02' |
		install /dev/stdin "$WORK/beta/usr/local/bin/worker"
	on beta 'systemctl daemon-reload; systemctl start worker'
}

handled() { cat "$WORK/beta/var/lib/private/worker/handled"; }

has_handled() { [ "$(handled | sort -u | wc -l)" -ge "$1" ]; }

count_repeats() { handled | awk 'seen[$0]++' | wc -l; }

# interrupt_worker COMMAND: at most one message is repeated.
interrupt_worker() {
	local before
	before=$(count_repeats)
	on beta "$1"
	eventually has_handled $(($(handled | sort -u | wc -l) + 5))
	[ "$(count_repeats)" -le $((before + 1)) ]
}

workers() {
	local mode stop='systemctl stop worker
		systemctl show -P Result worker | grep -qx success; systemctl start worker'
	new_machines alpha beta
	install_package alpha "$package"
	install_package beta "$package"
	on alpha "$(guide 2 | sed 's/ beta gamma//; /gamma/d')"
	on alpha 'seq 2001 2100 | seedpeer-peer send --confirm --expect 2'
	install_worker mixed
	eventually test -s "$WORK/beta/var/lib/private/worker/printed"
	on beta 'systemctl kill --signal KILL worker; systemctl stop worker'
	on alpha 'seq 1000 | seedpeer-peer send'
	for mode in mixed control-group mixed control-group mixed; do
		install_worker $mode
		eventually has_handled 1
		interrupt_worker "$stop"
		interrupt_worker 'systemctl kill --signal KILL worker'
		interrupt_worker "$stop"
		interrupt_worker 'systemctl kill --signal KILL --kill-who main worker'
	done
	eventually has_handled 600
	eventually has_handled 1000
	handled | sort -nu | diff - <(seq 1000)
	echo "== all 1000 messages were handled; 20 interruptions repeated $(count_repeats)"
}
