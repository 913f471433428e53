# shellcheck shell=bash
# Upgrades that are cut short, and repairs with `run` and `check`. After the setup, the operator
# works only on alpha. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

# install_cutter HOST: wraps the programs that dpkg and the package's scripts call. The call
# whose number is in /run/cut kills the whole step, as a timeout does. The daemons stop slowly,
# so that this also happens while they are stopping.
install_cutter() {
	on "$1" 'cat >/usr/local/sbin/cutter <<-"END"
		#!/bin/sh
		program=/usr/bin/${0##*/}
		[ -x $program ] || program=/bin/${0##*/}
		[ -e /run/cut ] && [ "$1" != is-system-running ] || exec $program "$@"
		left=$(($(cat /run/cut) - 1))
		echo $left >/run/cut
		[ $left = 0 ] || exec $program "$@"
		rm /run/cut
		echo "${0##*/} $*" >>/root/cuts
		$program "$@" &
		sleep 0.5
		kill -KILL 0
		END
		chmod 755 /usr/local/sbin/cutter
		for name in dpkg-deb systemd-sysusers systemctl; do ln -s cutter /usr/local/sbin/$name; done
		for unit in /etc/systemd/system/seedpeer-{seed,peer}@.service.d; do
			mkdir $unit; printf "[Service]\nExecStop=sleep 2\n" >$unit/slow.conf
		done
		/bin/systemctl daemon-reload'
}

# has_version HOST PATTERN UNIT...: the package is configured, and these units run its programs.
has_version() {
	run "set -e; dpkg -l seedpeer | grep '^ii *seedpeer *$2 '
		for unit in ${*:3}; do
			systemctl is-active seedpeer-\$unit
			readlink /proc/\$(systemctl show -P MainPID seedpeer-\$unit)/exe | grep -v deleted
		done" --machine "$1" --wait 10
}

# with_old_run COMMAND...: each release commands only its own agents, so ann has unpacked the old one.
with_old_run() { DEPLOY=old/usr/bin/seedpeer-deploy "$@"; }

# cut_each_step HOST UNIT...: the upgrade passes once it has fewer steps than the cut.
cut_each_step() {
	local step=0
	while eventually with_old_run run "echo $((++step)) >/run/cut" --machine "$1" --wait 10 &&
		! push upgrade.target seedpeer.deb --machine "$1" --wait 100; do
		grep -q 'reload: signal 9.*; restored' "$WORK/said"
		eventually with_old_run has_version "$1" "$latest" deploy "${@:2}"
	done
	[ $step -gt 5 ]
	eventually run 'rm -f /run/cut' --machine "$1" --wait 10
	eventually has_version "$1" "$version" deploy "${@:2}"
	sed "s/^/== $1 was cut at: /" "$WORK/$1/root/cuts"
}

# upgrade_while_locked: on shop18, dpkg is locked for ten seconds.
upgrade_while_locked() {
	with_old_run run 'systemd-run sh -c "until sleep 10 | dpkg --set-selections; do :; done"
		while dpkg --configure -a; do sleep 0.1; done' --machine shop18
	push upgrade.target seedpeer.deb --machine shop18
	upgrade_with seedpeer.deb
	eventually has_version shop18 "$version" deploy peer@any
	eventually as_ann 'seedpeer-deploy check'
}

end_a_hung_reload() {
	local pusher
	as_ann 'printf "%s\n" "path = /opt/hung" "timeout = 100" \
		"reload = [ ! -e /opt/hung ] || { echo \$\$ >/run/hung; exec sleep 600; }" >hung.target'
	as_ann '! seedpeer-deploy push hung.target keys.pub --machine shop17 --sign spare &>hung.said' &
	pusher=$!
	eventually run 'test -s /run/hung' --machine shop17 --wait 10
	as_ann 'seedpeer-deploy check'
	run 'kill $(cat /run/hung)' --machine shop17 --wait 10
	wait $pusher
	as_ann 'grep "shop17 *failed .*reload: signal 15; restored" hung.said'
	fails_with '^shop17 *failed *hung ' as_ann 'seedpeer-deploy check'
	as_ann 'echo "path = /opt/hung" >hung.target'
	push hung.target keys.pub --machine shop17
}

# offer_package SUFFIX COMMAND: on shop18, /opt/apt becomes a repository with a later version,
# whose postinst ends with that command.
offer_package() {
	repack "$1" "echo '$2' >>unpacked/DEBIAN/postinst"
	as_ann 'mkdir -p apt; mv seedpeer.deb apt; cd apt
		{ dpkg-deb -f seedpeer.deb; echo Filename: ./seedpeer.deb
			stat -c "Size: %s" seedpeer.deb; echo SHA256: $(sha256sum <seedpeer.deb | cut -c -64)
		} >Packages; echo "path = /opt/apt" >../apt.target'
	push apt.target apt --machine shop18
}

# install_by_command: the agent restarts while apt is still running.
install_by_command() {
	local install='apt-get install -y /opt/apt/seedpeer.deb'
	offer_package +1 'sleep 5; echo all is well'
	run "$install" --machine shop18 --wait 60
	grep -q 'all is well' "$WORK/said"
	has_version shop18 "$version+1" deploy peer@any
	offer_package +2 'sleep 5; echo it is broken; exit 1'
	fails_with '^shop18 *failed (status 100)' run "$install" --machine shop18 --wait 60
	grep -q 'it is broken' "$WORK/said"
}

# upgrade_the_system WAIT: the manual's recipe, on shop18.
upgrade_the_system() {
	as_ann "$(recipe 'Upgrading the system' | sed "s/--all --wait [0-9]*/--machine shop18 --wait $1/")"
}

outlast_the_wait() {
	run 'echo "deb [trusted=yes] file:/opt/lost ./" >/etc/apt/sources.list' --machine shop18
	fails_with '^shop18 *failed (status 100)' upgrade_the_system 60
	run 'sed -i s/lost/apt/ /etc/apt/sources.list' --machine shop18
	offer_package +3 'touch /run/waiting; until [ -e /run/go ]; do sleep 0.2; done; echo done'
	fails_with '^shop18 *timeout' upgrade_the_system 25
	run 'rm /run/waiting && touch /run/go' --machine shop18
	eventually has_version shop18 "$version+3" deploy peer@any
	offer_package +4 'sleep 5; echo all is well'
	upgrade_the_system 60
	grep -q 'all is well' "$WORK/said"
}

find_a_stopped_seed() {
	eventually as_ann 'seedpeer-deploy check'
	run 'systemctl stop seedpeer-seed@node3' --machine gamma
	fails_with '^gamma .*seed' as_ann 'seedpeer-deploy check'
	grep -q '4 of 5 machines are fine' "$WORK/said"
	run 'systemctl start seedpeer-seed@node3' --machine gamma
	eventually as_ann 'seedpeer-deploy check'
}

set_up_repairs() {
	local host old
	old=$(released_package "$latest")
	package=$old machines_with_agents
	for host in shop17 shop18; do
		create_behind_router $host
		join_with $host "$old"
	done
	await_agents
	install_cutter gamma
	install_cutter shop17
	on_all 'systemctl --quiet disable --now ssh'
	on alpha 'install -o ann seedpeer_*.deb ~ann/seedpeer.deb'
	upgrade_with seedpeer.deb
	as_ann 'dpkg -x seedpeer.deb old'
	cp "$package" "$WORK/alpha/home/ann/seedpeer.deb"
	push upgrade.target seedpeer.deb --machine alpha
}

repairs() {
	local version
	version=$(dpkg-deb -f "$package" Version)
	set_up_repairs
	cut_each_step shop17 peer@any
	cut_each_step gamma peer@any seed@node3
	upgrade_while_locked
	end_a_hung_reload
	find_a_stopped_seed
	install_by_command
	outlast_the_wait
	# apt has replaced the package that was pushed.
	fails_with '^shop18 *unhealthy *upgrade  *health: status 1$' as_ann 'seedpeer-deploy check'
}
