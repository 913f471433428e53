# shellcheck shell=bash
# A fleet of 0.17.0 has ssh, settings and upgrades by the recipes of that release's manual. It
# upgrades itself and switches to the shipped targets, while nobody can log in to the shops
# otherwise. shop18 has Debian 13. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

# follow_the_old_ssh_recipe: "Logging in with ssh" in the manual of 0.17.0.
follow_the_old_ssh_recipe() {
	as_ann "$(
		cat <<-'RECIPE'
			mkdir -p settings
			cp ~/.ssh/id_ed25519.pub settings/.ssh-keys
			cp /usr/share/seedpeer/sshd.sh settings/.sshd.sh
			cat >settings/40-ssh.ini <<"END"
			[queries]
			ssh = connect:/run/seedpeer-ssh
			[control]
			queries = group
			END
			cat >settings.target <<"END"
			path = /etc/seedpeer/config.ini.d
			check = seedpeer-peer check
			reload = ls /etc/seedpeer/config.ini.d/.*.sh 2>&- | xargs -rn1 sh -e; systemctl reload 'seedpeer-seed@*'; systemctl restart seedpeer-peer@any
			timeout = 600
			END
			seedpeer-deploy push settings.target settings/ --sign ~/.ssh/id_ed25519
		RECIPE
	)"
}

ssh_reaches_the_shops() {
	eventually ssh_reaches shop17
	eventually ssh_reaches shop18
}

install_a_fleet_with_old_recipes() {
	local host old
	old=$(released_package 0.17.0)
	open_shops_with "$old"
	for host in shop17 shop18; do
		on $host 'systemctl --quiet disable --now ssh'
	done
	as_ann 'mkdir settings; printf "[log]\ndata = no\n" >settings/10-all.ini'
	follow_the_old_ssh_recipe
	ssh_reaches_the_shops
	offer_release old "$old"
	push /usr/share/seedpeer/upgrade.target old
}

# upgrade_with_old_recipes: the deployed recipe goes on working, also with the new sshd.sh.
upgrade_with_old_recipes() {
	local host
	offer_release new "$package"
	upgrade_with new
	for host in "${HOSTS[@]}"; do
		eventually has_version "$host" "$(dpkg-deb -f "$package" Version)" deploy peer@any
	done
	ssh_reaches_the_shops
	follow_the_old_ssh_recipe
	ssh_reaches_the_shops
}

switch_to_the_shipped_targets() {
	fails_with 'first push your settings without .ssh-keys' deploy_the_sshd
	as_ann 'rm settings/{.ssh-keys,.sshd.sh,40-ssh.ini}'
	push "$SETTINGS_TARGET" settings/
	ssh_fails 'Connection closed' 'ssh shop17 true'
	deploy_the_sshd
	ssh_reaches_the_shops
	on_all 'seedpeer-peer print-config | grep -x "data = no"'
	all_applied
	eventually as_ann 'seedpeer-deploy check'
}

everyday() {
	install_a_fleet_with_old_recipes
	upgrade_with_old_recipes
	switch_to_the_shipped_targets
	change_keys_and_end_the_access
}
