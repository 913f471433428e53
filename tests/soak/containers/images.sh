# shellcheck shell=bash
# Follows "Read-only images" in docs/containers.md with two boards behind routers: shop17 has an
# overlay in RAM, and shop18 a read-only root. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

IMAGED=(shop17 shop18)
BOOT_BYTES_MAX=200000

on_boards() {
	local host
	for host in "${IMAGED[@]}"; do
		on "$host" "$1" || return
	done
}

# build_image HOST OPTION: a container has no devices, so the folder /partition stands in for
# the data partition. It appears 3 s late, and not at all while it has the file `missing`.
build_image() {
	create_behind_router "$1"
	boot "$1"
	install_package "$1" "$package"
	on "$1" "$(documented containers 'Read-only images' 1)"
	section containers 'Read-only images' | grep -E '^    (LABEL=|/)' >>"$WORK/$1/etc/fstab"
	on "$1" 'mkdir /partition; echo image >/etc/hostname; systemctl --quiet disable nginx
		sed -i "s|LABEL=data */data *ext4 *|/partition /data none bind,x-systemd.requires=late.service,|" /etc/fstab
		printf "%s\n" [Unit] DefaultDependencies=no [Service] Type=oneshot RemainAfterExit=yes \
			"ExecStart=sleep 3" "ExecStart=test ! -e /partition/missing" >/etc/systemd/system/late.service'
	shut_down "$1"
	rm -rf "$WORK/$1.partition"
	mkdir "$WORK/$1.partition"
	# shellcheck disable=SC2034 # containers.sh reads it
	ROOTS[$1]=$2
}

# The boards' hooks and steps add a line for each run.
add_boards() {
	local host
	boot "${IMAGED[@]}"
	for host in "${IMAGED[@]}"; do
		on "$host" "hostname $host"
		on alpha "$(maintain 'Adding a machine' 1 | sed "s/delta/$host/; s/role=web/role=board/")"
	done
	await_agents
	on alpha 'echo "ann ALL = NOPASSWD: /usr/bin/seedpeer-deploy" >/etc/sudoers.d/ann'
	as_ann 'mkdir app hooks; head -c 5M /dev/urandom >app/data
		printf "%s\n" "path = /opt/app" "health = test -s /opt/app/data" \
			"reload = mkdir -p /partition; cat /opt/app/version >>/partition/steps" >app.target
		printf "%s\n" "tags = role=board" "path = /etc/seedpeer/config.ini.d" \
			"reload = systemctl restart seedpeer-peer@any" >hooks.target
		printf "%s\n" [hooks] "message = sh -c \"grep . >>/var/lib/seedpeer/messages\"" \
			"value = sh -c \"grep . >>/var/lib/seedpeer/prices\"" "value_keys = price" >hooks/hooks.ini'
	push hooks.target hooks
}

# publish_round N SIGNER: a release, a message and a value.
publish_round() {
	as_ann "echo $1 >app/version; seedpeer-deploy push app.target app --sign $2
		seedpeer-peer send $1; seedpeer-peer put price $1"
}

# ran_once HOST ROUNDS MESSAGE...: steps and hooks have run exactly once for each.
ran_once() {
	on "$1" "seq $2 | diff - /partition/steps; seq $2 | diff - /var/lib/seedpeer/prices
		seq $2 | tail -n 1 | diff - /opt/app/version
		{ seq $2; xargs -rn1 <<<'${*:3}'; } | sort | diff - <(sort /var/lib/seedpeer/messages)"
}

# boards_have ROUNDS MESSAGE...: `check` and `doctor` agree, and see no disk that forgets.
boards_have() {
	local host
	for host in "${IMAGED[@]}"; do
		eventually ran_once "$host" "$@"
		cmp "$WORK/alpha/etc/seedpeer/key" "$WORK/$host.partition/config/key"
	done
	eventually as_ann 'seedpeer-deploy check'
	grep '5 of 5 machines are fine' "$WORK/said"
	if grep forget "$WORK/said"; then return 1; fi
	all_applied
	eventually on_boards 'seedpeer-peer doctor >/run/said; ! grep forget /run/said'
}

# reboot_boards HOW [COMMAND...]: the command runs while they are off.
reboot_boards() {
	local host
	on shop17 'touch /etc/written'
	on shop18 '! touch /etc/written 2>/dev/null'
	for host in "${IMAGED[@]}"; do
		"$1" "$host"
	done
	"${@:2}"
	boot "${IMAGED[@]}"
	on_boards '[ ! -e /etc/written ]; [ "$HOSTNAME" = image ]'
}

add_a_signer() {
	as_ann 'echo "path = /etc/seedpeer/signers" >signers.target
		cat keys.pub ci.pub | sed "s/^/* /" >signers'
	push signers.target signers
}

queue_while_cut_off() {
	local host
	for host in "${IMAGED[@]}"; do
		pull_cable "$host"
		on "$host" "seedpeer-peer send $host 2>&1 | grep queued"
	done
}

rekey_as_the_new_signer() {
	on alpha 'cp /etc/seedpeer/key first.key'
	as_ann 'sudo seedpeer-deploy rekey --since now --sign ci'
	on alpha '! cmp -s /etc/seedpeer/key first.key'
}

# measure_a_boot: both directions with headers, until 10 s after the daemon has a neighbor.
measure_a_boot() {
	local host bytes
	eventually on_boards 'seedpeer-peer status --json | jq -e ".neighbors > 0"'
	sleep 10
	for host in "${IMAGED[@]}"; do
		bytes=$(on "$host" 'cd /sys/class/net/host0/statistics; echo $(($(<rx_bytes) + $(<tx_bytes)))')
		echo "== $host: $bytes bytes for a boot"
		[ "$bytes" -le $BOOT_BYTES_MAX ]
	done
}

forget_a_target() {
	as_ann 'echo "path = /etc/motd.board" >motd.target'
	push motd.target keys.pub --machine shop17
	reboot_boards shut_down
	eventually fails_with '^shop17 *edited *motd' as_ann 'seedpeer-deploy check'
}

boot_without_the_partition() {
	shut_down shop17
	touch "$WORK/shop17.partition/missing"
	power_on shop17
	eventually on shop17 'systemctl is-active emergency.target'
	on shop17 '! pgrep seedpeer-peer'
	cut_power shop17
}

images() {
	machines_with_agents
	build_image shop17 --volatile=overlay
	build_image shop18 --read-only
	add_boards
	publish_round 1 spare
	boards_have 1
	on_boards 'runuser -u seedpeer -- touch /var/spool/seedpeer/kept'

	reboot_boards shut_down
	on_boards 'cd /var/spool/seedpeer; test -e kept; stat -c "%U %a" . | grep -x "seedpeer 2770"'
	boards_have 1
	add_a_signer
	publish_round 2 ci
	boards_have 2
	queue_while_cut_off

	reboot_boards cut_power
	boards_have 2 "${IMAGED[@]}"
	rekey_as_the_new_signer

	reboot_boards shut_down publish_round 3 ci
	boards_have 3 "${IMAGED[@]}"
	publish_round 4 ci
	boards_have 4 "${IMAGED[@]}"

	reboot_boards shut_down
	measure_a_boot
	boards_have 4 "${IMAGED[@]}"
	on alpha 'seedpeer-peer receive --wait 2 | sort | xargs | grep -x "1 2 3 4 shop17 shop18"'

	forget_a_target
	boot_without_the_partition
}
