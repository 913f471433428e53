# shellcheck shell=bash
# The server alpha and two shops behind routers: shop18 begins with the latest release, and shop17
# is an edge. They get upgrades and settings, and boot before their routers.
# Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

install_a_shop_with_the_latest_release() {
	local old
	old=$(released_package "$latest")
	new_machines alpha
	install_package alpha "$old"
	on alpha "$(guide 2 | sed -n '1s/alpha beta gamma/alpha/p')"
	set_up_agents
	create_behind_router shop18
	join_with shop18 "$old"
	await_agents
}

# break_the_first_upgrade: no push has left packages on shop18, and the new daemon fails.
break_the_first_upgrade() {
	local state='{ dpkg -l seedpeer; sha256sum /usr/bin/seedpeer-* /etc/logrotate.d/seedpeer; }'
	on shop18 "echo '# edited' >>/etc/logrotate.d/seedpeer; $state >before"
	offer_release new "$package"
	copy_upgrade_target
	offer_a_bad_release
	rejected 'health: .*; restored' short/upgrade.target bad --machine shop18
	eventually on alpha 'seedpeer-peer query ping --machine shop18'
	on shop18 "$state | diff before -"
}

upgrade_from_the_systems_folder() {
	as_ann '. /etc/os-release; mkdir packages; cp -r new packages/$VERSION_CODENAME; cp bad/* packages'
	upgrade_with packages
	eventually has_version shop18 "$(dpkg-deb -f "$package" Version)" deploy peer@any
	on shop18 'grep -x "# edited" /etc/logrotate.d/seedpeer'
}

invite_a_shop() {
	create_behind_router shop17
	boot shop17
	install_package shop17 "$package"
	on alpha 'seedpeer-peer invite shop17 | ssh shop17 seedpeer-peer join - --tag role=shop'
	eventually as_ann 'seedpeer-deploy status upgrade | grep "shop17 *applied"'
}

# restarts 'HOST...' COMMAND...: it restarts a seed or peer on exactly these machines.
restarts() {
	local pids='systemctl show -P MainPID "seedpeer-seed@*" "seedpeer-peer@*" | sort' hosts
	on_all "$pids >pids"
	"${@:2}"
	hosts=$(on_all "$pids | cmp -s pids - || hostname" | sort | xargs)
	[ "$hosts" = "$1" ] || die "expected restarts on '$1', but saw '$hosts'"
}

restart_only_for_tags() {
	as_ann 'mkdir -p settings/machines/shop17; printf "[log]\ndata = no\n" >settings/10-all.ini'
	restarts '' push "$SETTINGS_TARGET" settings/ --all
	as_ann 'printf "[peer]\ntags = role=till\n" >settings/machines/shop17/20-tags.ini'
	restarts shop17 push "$SETTINGS_TARGET" settings/ --all
	eventually on alpha 'seedpeer-peer members --tag role=till | grep ^shop17'
	as_ann 'echo true >settings/.script.sh'
	restarts 'alpha shop17 shop18' push "$SETTINGS_TARGET" settings/ --all
}

# miss_a_new_key HOST: it goes off. /run/first-key will have the key of its daemon's first start.
miss_a_new_key() {
	on "$1" 'cp /etc/seedpeer/key old-key
		folder=/etc/systemd/system/seedpeer-peer@.service.d; mkdir -p $folder
		printf "[Service]\nExecStartPre=+-cp -n /etc/seedpeer/key /run/first-key\n" >$folder/key.conf'
	shut_down "$1"
	eventually on alpha "seedpeer-peer members --all | grep '^$1.*absent'"
	fails_with "^$1 *absent" as_root 'seedpeer-deploy rekey --since now --sign ~ann/.ssh/id_ed25519'
}

# power_on_without_a_carrier HOST: the cable goes before systemd has started the network.
power_on_without_a_carrier() {
	power_on "$1"
	until pgrep -P "${containers[$1]}" -x systemd >/dev/null; do
		kill -0 "${containers[$1]}"
		sleep 0.01
	done
	pull_cable "$1"
}

# plug_in HOST: it was still waiting for the network, and now gets the new key.
plug_in() {
	on "$1" 'systemctl show -P ActiveState systemd-networkd-wait-online | grep -x activating'
	nsenter -t "$bridge" -n ip link set "vb-$1" up
	PATIENCE=110 eventually on alpha "seedpeer-peer query ping --machine $1 --wait 3"
	on "$1" '! cmp -s old-key /etc/seedpeer/key'
	eventually on alpha 'seedpeer-deploy machines'
}

boot_with_a_late_network() {
	miss_a_new_key "$1"
	power_on_without_a_carrier "$1"
	sleep 8
	plug_in "$1"
	on "$1" 'cmp /run/first-key /etc/seedpeer/key'
}

boot_and_post() {
	power_on_without_a_carrier "$1"
	eventually on "$1" 'seedpeer-peer post readings 17 --machine alpha'
}

boot_without_a_router() {
	miss_a_new_key "$1"
	timed "the boot of $1 without a router, until post works" boot_and_post "$1"
	on "$1" 'cmp /run/first-key old-key'
	plug_in "$1"
}

# repair_dpkg_in_a_shell: the daemon's restart hangs up on `dpkg -i`, but not on the repair.
repair_dpkg_in_a_shell() {
	configure_ssh
	deploy_the_sshd
	eventually ssh_reaches shop17
	# The pause lets the hang-up arrive before dpkg has finished, also on a fast machine.
	repack +slow 'echo "sleep 20" >>unpacked/DEBIAN/postinst'
	as_ann 'scp seedpeer.deb shop17:slow.deb'
	as_ann '! ssh -tt shop17 dpkg -i slow.deb'
	eventually ssh_reaches shop17
	eventually on shop17 '! pgrep -x dpkg'
	on shop17 'dpkg -l seedpeer | grep ^iF'
	restarts '' as_ann 'ssh -tt shop17 dpkg --configure -a'
	on shop17 'dpkg -l seedpeer | grep ^ii; [ -z "$(dpkg --audit)" ]'
}

boots() {
	install_a_shop_with_the_latest_release
	break_the_first_upgrade
	upgrade_from_the_systems_folder
	invite_a_shop
	restart_only_for_tags
	boot_with_a_late_network shop18
	boot_with_a_late_network shop17
	boot_without_a_router shop17
	repair_dpkg_in_a_shell
}
