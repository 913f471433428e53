# shellcheck shell=bash
# Follows docs/edges.md with two servers and two invited shops behind routers, and then the recipes
# that shops use. The server alpha has the host name office. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

# about_edges HEADING N [SHOP]: that block of commands, for this shop.
about_edges() { documented edges "$1" "$2" | sed "s/shop7/${3-shop17}/g; s,~/.ssh,~ann/.ssh,; s,2026-12-20T18:00Z,now,"; }

# files_with HOST TEXT...: lists the files of its whole root that contain one of the texts.
files_with() {
	on "$1" "printf '%s\n' ${*:2} | { grep -rlsFf - -D skip --exclude-dir={proc,sys,dev} / || :; }"
}

# lacks_everywhere HOST TEXT...
lacks_everywhere() { ! files_with "$@" | grep .; }

network_key() { grep -m 1 '^[^#]' "$WORK/alpha/etc/seedpeer/key" | found 'network key'; }

is_an_edge() {
	on alpha "seedpeer-peer members | grep -E '^$1 +edge .*role=shop\$'
		{ seedpeer-deploy machines || :; } 2>&1 | grep -E '^$1 +applied .* edge\$'"
}

# give_secrets SHOP: a private value and a private file, which both begin with SHOP-secret-.
give_secrets() {
	on alpha "seedpeer-peer put seedpeer.edge.$1.password $1-secret-$SRANDOM --confirm
		echo $1-secret-$SRANDOM | seedpeer-peer upload - seedpeer.edge.$1.cert --confirm"
}

# reads_secrets HOST SHOP [OPTION...]
reads_secrets() {
	as_root "seedpeer-peer ${*:3} get seedpeer.edge.$2.password | grep '^$2-secret-'
		seedpeer-peer ${*:3} download seedpeer.edge.$2.cert - | grep '^$2-secret-'" "$1"
}

# cannot_read HOST SHOP
cannot_read() {
	exits_with 69 'private to another' as_root "seedpeer-peer get seedpeer.edge.$2.password" "$1"
	exits_with 69 'private to another' as_root "seedpeer-peer download seedpeer.edge.$2.cert -" "$1"
}

all_is_well() {
	eventually on_all 'seedpeer-peer doctor; systemctl is-system-running'
	eventually as_ann 'seedpeer-deploy check'
}

open_an_office() {
	new_machines beta
	create alpha
	echo office >"$WORK/alpha/etc/hostname"
	boot alpha
	install_package alpha "$package"
	install_package beta "$package"
	on alpha "$(guide 2 | sed 's/ gamma$//; /gamma/d')"
	set_up_agents
	on alpha "$(merged posts Sending 1); $(documented posts Sending 1)"
}

# invite_shops: shop18 keeps its key file from the daemon. Nobody can log in afterwards.
invite_shops() {
	local host
	for host in shop17 shop18; do
		create_behind_router $host
		[ $host != shop18 ] || use_credential $host 3
		boot $host
		install_package $host "$package"
		timed "the invitation of $host" on alpha "$(about_edges 'Inviting a machine' 1 $host)"
		on $host 'systemctl --quiet disable --now ssh
			useradd -m -G seedpeer ann; echo welcome >/var/www/html/index.html'
		eventually is_an_edge $host
	done
	all_is_well
}

post_from_an_edge() {
	follow_the_page_of_posts
	post_across_reboots
	collected 1 2 3 21.5 queued last
	post_a_file
	open_a_till shop17 wal
	open_a_till shop18 delete
	deploy_the_backup_job
	import_the_backups
	on_all '! systemctl --quiet is-active till || systemctl stop till'
}

# command_the_edges: shop18 misses the push.
command_the_edges() {
	shut_down shop18
	follow '3. Push a target'
	on_all "$(serves 1)"
	boot shop18
	eventually on shop18 "$(serves 1)"
	run_a_command
	configure_ssh
	deploy_the_sshd
	eventually ssh_reaches shop18
	eventually ssh_reaches shop17
	as_ann "$(ssh_recipe '/^scp /p')"
	cmp "$WORK"/{alpha/home/ann,shop17/usr/lib}/os-release
}

# refuse_the_downgrade: 0.17.0 is the last release that cannot read an edge's key.
refuse_the_downgrade() {
	local command old
	old=$(released_package 0.17.0)
	install -m 644 "$old" "$WORK/alpha/home/ann/old.deb"
	fails_with 'shop17 *failed.* is an edge, and .*; restored' push upgrade.target old.deb --machine shop17
	for command in 'dpkg -i' 'apt install -y --allow-downgrades'; do
		if install_package shop17 "$old" "$command ./seedpeer_*.deb" &>"$WORK/said"; then
			die "$command has downgraded an edge"
		fi
		grep 'this machine is an edge, and 0.17.0 cannot read its key' "$WORK/said"
	done
	eventually has_version shop17 "$(dpkg-deb -f "$package" Version)+good" deploy peer@any
	repack +last
	upgrade_with seedpeer.deb
}

# change_nothing: ann is in the group seedpeer on shop17, and even has the signing key there.
change_nothing() {
	local command tables="seedpeer-peer values --json '>' 'file~>' | grep -v '\"seedpeer\.[dm]'"
	on alpha "seedpeer-peer put display open --confirm --all; $tables >tables"
	install -m 644 "$WORK/alpha/home/ann/.ssh/id_ed25519" "$WORK/shop17/home/ann/stolen"
	as_ann 'install -m 600 stolen signer; echo path = /etc/motd >motd.target' shop17
	for command in 'peer put display closed' 'peer delete display' "peer delete --matching '>'" \
		'peer put seedpeer.edge.shop17.tariff 0' 'peer send --topic relays relay-off' \
		'peer upload /etc/hostname menu' 'peer forget shop18' 'deploy status' \
		'deploy push motd.target /etc/hostname --sign signer' 'deploy run true --all --sign signer'; do
		fails_with 'is an edge' as_ann "seedpeer-$command" shop17
	done
	fails_with 'only full members' as_root 'seedpeer-peer query ping --machine shop18' shop17
	fails_with '' as_root 'seedpeer-peer connect ssh --machine beta' shop17
	on alpha "$tables | diff tables -
		seedpeer-peer receive --topic relays --wait 2 | diff /dev/null -"
	on_all 'seedpeer-peer get display | grep -x open'
	on shop17 'seedpeer-peer doctor | grep "^note .*refused"'
}

keep_a_key_private() {
	on alpha "$(about_edges 'Private keys' 1)"
	as_ann 'seedpeer-peer get seedpeer.edge.shop17.tariff | grep -x 0.31' shop17
	give_secrets shop17
	reads_secrets shop17 shop17
	cannot_read shop18 shop17
	files_with shop17 shop17-secret- | grep /values.db
	lacks_everywhere shop18 shop17-secret- "$(network_key)"
}

# exclude_an_edge: shop17 is off meanwhile, and fetches its new key at its boot.
exclude_an_edge() {
	on alpha 'seedpeer-peer invite shop18' >"$WORK/shop18/root/unused"
	shut_down shop17
	fails_with '^shop17 *absent' as_root "$(about_edges 'A stolen box' 1 shop18)"
	grep -q '^shop18 *excluded' "$WORK/said"
	on alpha 'seedpeer-peer put display secret'
	as_ann 'seedpeer-peer post readings forged --machine office' shop18
	boot shop17
	eventually on shop17 'seedpeer-peer get display | grep -x secret'
	post_as_ann readings honest --confirm --wait 60
	eventually on alpha 'seedpeer-deploy machines; seedpeer-peer query ping --all --expect 3'
	shut_down shop18
	boot shop18
	on shop18 'systemctl is-failed seedpeer-refresh; seedpeer-peer get display | grep -x open'
	exits_with 78 'the invitation is outdated' as_root 'seedpeer-peer join unused --update' shop18
	collected 1 2 3 21.5 queued last honest
	lacks_everywhere shop17 "$(network_key)"
}

edges() {
	# shellcheck disable=SC2034 # create reads it
	local -A BASES=([alpha]=base-tills [shop17]=base-tills [shop18]=base-tills)
	extend_base base-tills sqlite3
	open_an_office
	invite_shops
	post_from_an_edge
	command_the_edges
	upgrade_ourselves
	refuse_the_downgrade
	change_nothing
	keep_a_key_private
	all_is_well
	exclude_an_edge
}
