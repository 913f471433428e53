# shellcheck shell=bash
# Follows docs/owners.md. The server alpha has the secret, shop17 is behind a router, and
# ann is in the group seedpeer on both. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

set_up_a_shop() {
	new_machines alpha
	install_package alpha "$package"
	on alpha "$(guide 2 | sed -n 's/ beta gamma//p')"
	create_behind_router shop17
	boot shop17
	install_package shop17 "$package"
	on alpha "$(guide 2 | sed -n s/beta/shop17/p | grep -w join)"
	on alpha 'seedpeer-peer members --json | grep shop17 | grep -F "\"relayed\":true"'
	on_all 'useradd -m -G seedpeer ann'
}

# shop_reads OWNER: the page's commands, with this name in place of its example.
shop_reads() {
	as_ann "rm -f menu.pdf; $(recipe Reading owners | sed "s/^OWNER=.*/OWNER=$1/")
		grep -x genuine menu.pdf" shop17 && grep -q ^250 "$WORK/said"
}

# cannot_write OWNER HOST
cannot_write() {
	local command
	for command in "put $1.price.tea 1" "delete $1.price.tea" "upload /etc/hostname $1.menu.pdf"; do
		fails_with 'only its owner may change' as_ann "seedpeer-peer $command" "$2"
	done
}

# replace_the_secret: one shell runs all three blocks, because they share variables.
replace_the_secret() {
	on alpha "$(for n in 1 2 3; do documented owners 'Replacing a stolen secret' $n; done)"
}

owners() {
	local old new
	set_up_a_shop
	old=$(on alpha "$(documented owners 'Making an owner' 1)")
	as_ann "test ! -r /var/lib/seedpeer/peer-any/owner.key
		seedpeer-peer doctor | grep -F 'signs for $old'"
	as_ann "echo genuine >menu.pdf; $(recipe Writing owners)"
	eventually shop_reads "$old"
	cannot_write "$old" shop17
	fails_with 'only its owner may change' as_ann "seedpeer-peer delete --matching '>'" shop17

	shut_down alpha shop17
	boot shop17
	eventually shop_reads "$old"
	boot alpha
	eventually on_all 'seedpeer-peer query ping --all --expect 2'

	replace_the_secret
	new=$(on alpha 'seedpeer-peer to owner')
	[ "$new" != "$old" ]
	eventually shop_reads "$new"
	eventually as_ann "seedpeer-peer values '$old.>' 'file~$old.>' | diff /dev/null -" shop17
	cannot_write "$old" alpha
	cannot_write "$new" shop17
	on_all 'seedpeer-peer doctor'
}
