#!/usr/bin/env bash
# Runs the commands of docs/operating.md and docs/security.md in three containers
# with systemd. Every machine publishes throughout, and a hook records messages.
#
# usage: scripts/systemd.sh [SCENARIO...]    all of them by default
#   setup     two commands each, send, query, key rotation, reboot, a late network
#   upgrade   a manual setup of 0.2.0, a rolling upgrade, --init and --join, reboot
#   one_seed  only the first machine is a seed
#
# Needs root, Debian and debootstrap. The machines and their logs stay in
# build/systemd. exit status: 0 passed, 1 failed, 2 usage error.
# shellcheck disable=SC2016 # the shells in the containers expand them
set -Eeuo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
PATH=$PATH:/usr/sbin:/sbin
umask 022
. scripts/containers.sh

# documented PAGE HEADING N: the Nth block of commands, with the package's names.
documented() {
	awk -v heading="$2" -v n="$3" '
		/^#/ { inside = $0 ~ "^#+ " heading "$" }
		{ before = command; command = inside && sub(/^ +# /, "") }
		command && (block += !before) == n' "docs/$1.md" |
		sed -E "s/(^|[ '])(seed|peer)(@| --)/\\1seedpeer-\\2\\3/g" | grep . ||
		echo "echo 'docs/$1.md: no block $3 in $2'; false"
}

guide() { documented operating 'Three machines' "$1"; }

# install_package HOST FILE
install_package() {
	rm -f "$WORK/$1"/root/*.deb
	cp "$2" "$WORK/$1/root"
	on "$1" "$(guide 1)"
}

machines_with() {
	local host
	new_machines
	for host in "${HOSTS[@]}"; do
		install_package "$host" "$1"
	done
}

add_hook() {
	on_all 'cd /etc/seedpeer
		printf "#!/bin/sh\ngrep . >>/var/lib/seedpeer/received\n" >on-message
		chmod 755 on-message
		printf "[hooks]\nmessage = /etc/seedpeer/on-message\n" >>config.ini
		systemctl reload seedpeer-peer@any'
}

# start_traffic LABEL: ~/sent lists the acknowledged messages.
start_traffic() {
	on_all 'cat >publish <<-"END"
		while sleep 0.2; do
			message=$HOSTNAME-$1-$((++n))
			seedpeer-peer --send "$message" && echo "$message" >>/root/sent
		done
		END
		touch sent
		systemd-run --quiet --unit traffic bash /root/publish '"$1"
	await_traffic
}

await_traffic() {
	on_all 'wc -l <sent >count'
	eventually on_all '[ "$(wc -l <sent)" -ge $(($(cat count) + 5)) ]'
}

# has_all FILE: prints the acknowledged messages that it lacks.
has_all() { [ -s "$1" ] && ! grep -vxFf "$1" "$WORK"/*/root/sent; }

check_delivery() {
	local host received
	on_all 'seedpeer-peer --receive --wait 3 >stored'
	for host in "${HOSTS[@]}"; do
		received=$WORK/$host/var/lib/seedpeer/received
		eventually has_all "$received"
		has_all "$WORK/$host/root/stored"
		echo "== $host: all $(cat "$WORK"/*/root/sent | wc -l) messages;" \
			"the hook repeated $(sort "$received" | uniq -d | wc -l)"
	done
}

check_network() {
	eventually on_all 'seedpeer-peer --query ping --expect 3'
	on_all "$(guide 3); seedpeer-peer --check"
	on alpha 'seedpeer-peer --trace hello'
	on beta 'id ann &>/dev/null || useradd -m -G seedpeer ann'
	on beta "runuser -l ann -c 'set -e; $(guide 3 | grep -v -e --query); seedpeer-peer --check'"
}

reboot_and_check() {
	shut_down_all
	boot_all
	start_traffic rebooted
	on_all 'systemctl stop traffic'
	check_delivery
	check_network
}

rotate_key() {
	local step
	on alpha "install -m 600 /etc/seedpeer/key old.key
		$(documented security 'Key rotation' 1)
		scp new.key beta:; scp new.key gamma:"
	on alpha 'seedpeer-peer --list --set security.key_file=old.key'
	for step in 2 3 4; do
		on_all "$(documented security 'Key rotation' $step)"
		await_traffic
	done
	on alpha '! seedpeer-peer --list --set security.key_file=old.key'
}

# Repeating the setup must change no file and restart no daemon.
repeat_setup() {
	local state='sha256sum /etc/seedpeer/{key,config.ini}
		systemctl show -p MainPID "seedpeer-*" | sort'
	on_all "($state) >before"
	on alpha "$(guide 2)"
	on_all "($state) | diff before -"
}

# At first the peer reaches only the seed of its own machine, over loopback.
start_before_the_network() {
	on gamma 'networkctl down host0; systemctl restart seedpeer-peer@any'
	eventually on gamma 'seedpeer-seed --to list | grep -F 127.0.0.1'
	on gamma 'networkctl up host0'
	eventually on_all 'seedpeer-peer --members | grep -F 192.0.2.3:4000'
	check_network
}

setup() {
	machines_with "$package"
	on alpha "$(guide 2)"
	on alpha "$(guide 3)"
	on_all 'seedpeer-peer --members | grep -w "$HOSTNAME"'
	add_hook
	start_traffic first
	rotate_key
	repeat_setup
	reboot_and_check
	start_before_the_network
}

upgrade() {
	local host source
	source=$(scripts/released.sh 0.2.0)
	machines_with "$(SEEDPEER_BIN=$source/bin "$source/packaging/debian/build.sh" 0.2.0 "$WORK")"
	on alpha 'seedpeer-peer --genkey >key; scp key beta:; scp key gamma:'
	on_all 'install -o seedpeer -m 600 key /etc/seedpeer/key
		printf "%s\n" "[seeds]" {alpha=alpha,beta=beta,gamma=gamma}:5345 \
			"[peer]" "listen=$(hostname -I | cut -d" " -f1):4000" \
			"[security]" key_file=/etc/seedpeer/key \
			"[control]" directory=/run/seedpeer >/etc/seedpeer/config.ini
		systemctl enable --now "seedpeer-seed@$HOSTNAME" seedpeer-peer@any'
	add_hook
	start_traffic first
	for host in "${HOSTS[@]}"; do
		install_package "$host" "$package"
		await_traffic
	done
	repeat_setup
	reboot_and_check
}

one_seed() {
	machines_with "$package"
	on alpha "$(guide 2 | sed 's/alpha beta gamma/alpha/')"
	add_hook
	start_traffic first
	reboot_and_check
}

[ $# != 0 ] || set -- setup upgrade one_seed
for scenario in "$@"; do
	if ! [[ $scenario =~ ^(setup|upgrade|one_seed)$ ]]; then
		echo 'usage: scripts/systemd.sh [setup|upgrade|one_seed]...' >&2
		exit 2
	fi
done
if [ "$(id -u)" != 0 ] || ! command -v debootstrap >/dev/null; then
	die 'needs root and debootstrap'
fi
trap shut_down_all EXIT
trap 'die "failed in ${FUNCNAME[*]-}, lines $LINENO ${BASH_LINENO[*]}"' ERR
install -d -m 700 "$WORK"
install_base
configure_base
package=$(make -s deb)
for scenario in "$@"; do
	$scenario
	echo "== $scenario passed after $SECONDS s"
done
