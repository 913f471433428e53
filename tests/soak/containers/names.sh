# shellcheck shell=bash
# Follows "Reserved names" in docs/security.md. The server alpha is the office until delta
# replaces it, and shop17 is behind a router. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2154 # systemd.sh sets $package

NAMES=/etc/seedpeer/reserved-names

# name_machine HOST NAME
name_machine() {
	on "$1" "mkdir -p /etc/seedpeer/config.ini.d
		printf '%s\\n' '[peer]' 'name = $2' >/etc/seedpeer/config.ini.d/name.ini
		$(merged posts Sending 1); systemctl try-restart seedpeer-peer@any seedpeer-deploy"
}

# start_agent HOST NAME: ann's key comes from alpha.
start_agent() {
	cp "$WORK/alpha/home/ann/.ssh/id_ed25519.pub" "$WORK/$1/root/keys.pub"
	on "$1" "$(documented rollouts '2. Start the agent' 1)"
	eventually as_ann "seedpeer-peer get seedpeer.deploy.agent.$2"
}

reserve_the_names() {
	as_ann "$(recipe "Reserving the collector's name" posts)"
	as_ann 'seedpeer-peer doctor | grep "^ok.*reserved-names"' shop17
	post_as_ann readings first --confirm
	as_ann "$(recipe 'Reserved names' security)"
	as_ann 'seedpeer-peer doctor | grep "including shop17"' shop17
	post_as_ann readings second --confirm
}

# The old office keeps running, because it has the only seed.
replace_the_office() {
	name_machine alpha former
	post_as_ann readings waiting
	create delta
	boot delta
	install_package delta "$package"
	on alpha "$(maintain 'Adding a machine' 1)"
	name_machine delta office
	start_agent delta office
	eventually as_ann 'seedpeer-peer to posts | grep "another identity"' shop17
	on delta "test ! -s $READINGS"
	as_ann "sed -i '/^office /d' names; echo '$(on delta 'seedpeer-peer to identity')' >>names"
	push names.target names
	post_as_ann readings last --confirm --wait 100
	on delta "jq -r .data $READINGS | xargs | grep -x 'first second waiting last'"
}

names() {
	set_up_a_shop
	name_machine alpha office
	eventually on alpha 'seedpeer-peer forget alpha'
	as_ann 'mkdir .ssh; ssh-keygen -q -t ed25519 -N "" -C ann -f .ssh/id_ed25519'
	start_agent alpha office
	start_agent shop17 shop17
	reserve_the_names
	replace_the_office
	on shop17 "test -s $NAMES; dpkg --purge seedpeer; test ! -e $NAMES"
}
