# shellcheck shell=bash
# Follows "Reloading a service when a file arrives" in docs/remote.md, with the server alpha and
# two shops behind routers, whose ssh is off. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

arrival_recipe() { recipe 'Reloading a service when a file arrives' remote; }

open_shop_without_ssh() {
	create_behind_router "$1"
	join_with "$1" "$package"
	on "$1" 'systemctl --quiet disable --now ssh'
}

# has_reloaded_for CONTENT: the command that checks the file, and that nginx was reloaded after it.
has_reloaded_for() {
	echo "runuser -u www-data cat /srv/app/app.tar.zst | grep -x $1
		journalctl -u nginx --since \"\$(date -r /srv/app/app.tar.zst '+%F %T.%6N')\" | grep Reloaded"
}

upload_and_check() {
	as_ann "echo $1 >app.tar.zst; $(arrival_recipe | tail -n 1)"
	eventually on_all "$(has_reloaded_for "$1")"
}

# push_a_wrong_group: the script fails after it has replaced the rule, which must come back.
push_a_wrong_group() {
	as_ann 'cp -r settings typo; sed -i "s/nginx.service/other.service/; s/www-data/typo/" typo/.permit.sh'
	fails_with 'reload: .*invalid group.*; restored' push "$SETTINGS_TARGET" typo/
}

# remove_the_hook: a deletion removes the file, and the target's removal the hook.
remove_the_hook() {
	as_ann 'seedpeer-peer delete file~app.tar.zst'
	eventually on_all '[ ! -e /srv/app/app.tar.zst ]'
	push "$SETTINGS_TARGET" --remove
	on_all 'seedpeer-peer print-config >printed; ! grep on-value printed'
}

arrivals() {
	new_machines alpha
	install_package alpha "$package"
	on alpha "$(guide 2 | sed -n '1s/alpha beta gamma/alpha/p')"
	set_up_agents
	open_shop_without_ssh shop17
	await_agents
	as_ann "echo first >app.tar.zst; $(arrival_recipe)"
	eventually on_all "$(has_reloaded_for first)"
	on shop17 'seedpeer-peer check &>said; ! grep ignored said'
	on shop17 '! runuser -u seedpeer -- systemctl --no-ask-password restart ssh'
	on shop17 '! runuser -u seedpeer -- systemctl --no-ask-password restart nginx'
	push_a_wrong_group
	upload_and_check second
	open_shop_without_ssh shop18
	eventually on shop18 "$(has_reloaded_for second)"
	shut_down shop17
	boot shop17
	upload_and_check third
	remove_the_hook
}
