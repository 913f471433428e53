# shellcheck shell=bash
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets the others
# Releases that would cut off delta, a machine behind a router. Nobody repairs it by a login.
# Sourced by scripts/systemd.sh.

# lifeline_target NAME PATH RELOAD: it has no health check.
lifeline_target() {
	as_ann "printf '%s\n' 'path = $2' 'reload = $3' 'timeout = 15' >$1.target"
}

# survives PATTERN NAME SOURCE: the push fails with that error, and the next one arrives.
survives() {
	fails_with "$1" push "$2.target" "$3" --machine delta --wait 100
	eventually on alpha 'seedpeer-peer query ping --all --expect 4'
	as_ann "echo $SECONDS >note"
	eventually push note.target note --machine delta --wait 20
	cmp "$WORK/alpha/home/ann/note" "$WORK/delta/opt/note"
}

survive_wrong_settings() {
	local restart='systemctl restart seedpeer-peer@any'
	lifeline_target key /etc/seedpeer/key "$restart"
	as_ann 'seedpeer-peer genkey >key'
	survives 'network: .*; restored' key key
	lifeline_target config /etc/seedpeer/config.ini "$restart"
	sed s/:5345/:5346/ "$WORK/delta/etc/seedpeer/config.ini" >"$WORK/alpha/home/ann/wrong.ini"
	survives 'network: .*; restored' config wrong.ini
}

# lend_nft: the containers run the host's distribution, so its program works there.
lend_nft() {
	local nft
	nft=$(command -v nft)
	mkdir "$WORK/delta/opt/nft"
	ldd "$nft" | awk '$3 ~ /^\// && $1 !~ /^libc\./ { print $3 }' | xargs cp -t "$WORK/delta/opt/nft" "$nft"
}

survive_firewalls() {
	local rule
	lend_nft
	lifeline_target firewall /etc/nftables.conf 'LD_LIBRARY_PATH=/opt/nft /opt/nft/nft -f /etc/nftables.conf'
	as_ann 'echo flush ruleset >open'
	push firewall.target open --machine delta
	for rule in drop 'ct state new drop'; do
		as_ann "echo 'table inet f { chain c { type filter hook output priority 0; $rule; }; }' >closed"
		survives 'network: .*; restored' firewall closed
	done
}

survive_upgrades() {
	on alpha 'cp seedpeer_*.deb /opt/seedpeer.deb'
	lifeline_target upgrade /opt/seedpeer.deb 'dpkg --force-confold -i /opt/seedpeer.deb'
	push upgrade.target /opt/seedpeer.deb --machine delta
	repack +daemon 'printf "#!/bin/sh\nexit 78\n" >unpacked/usr/bin/seedpeer-peer'
	survives 'network: .*; restored' upgrade seedpeer.deb
	repack +agent 'cp /bin/false unpacked/usr/bin/seedpeer-deploy'
	survives 'network: .*; restored' upgrade seedpeer.deb
	repack +good
	on delta 'systemd-run --unit locker sh -c "sleep 600 | dpkg --set-selections"'
	eventually on delta '! dpkg --configure -a'
	survives 'reload: .*lock' upgrade seedpeer.deb
	on delta 'systemctl stop locker'
	push upgrade.target seedpeer.deb --machine delta
	on delta 'dpkg -l seedpeer | grep "^ii.*+good "'
}

lifeline() {
	machines_with_agents
	join_behind_router
	lifeline_target note /opt/note true
	eventually push note.target keys.pub --machine delta
	survive_wrong_settings
	survive_firewalls
	survive_upgrades
}

reboot_in_batches() {
	lifeline_target boot /opt/boot 'systemctl reboot'
	as_ann 'echo "health = curl -fsS http://localhost/" >>boot.target'
	with_reboots 'beta delta gamma' \
		push boot.target keys.pub --batch 1 --machine beta --machine gamma --machine delta
	lifeline_target boot /opt/boot 'shutdown -r +1'
	with_reboots delta push boot.target keys.pub --machine delta
}

# reboot_into_other_agents: a broken one is restored, and an older one is tested.
reboot_into_other_agents() {
	on alpha 'cp seedpeer_*.deb /opt/seedpeer.deb'
	lifeline_target upgrade /opt/seedpeer.deb 'dpkg --force-confold -i /opt/seedpeer.deb; reboot'
	with_reboots delta push upgrade.target /opt/seedpeer.deb --machine delta
	repack +agent 'cp /bin/false unpacked/usr/bin/seedpeer-deploy'
	with_reboots 'delta delta' survives 'network: .*; restored' upgrade seedpeer.deb
	cp "$(released_package "$latest")" "$WORK/alpha/home/ann/seedpeer.deb"
	with_reboots delta push upgrade.target seedpeer.deb --machine delta
	on delta "seedpeer-deploy --version | grep -F $latest"'
		! find /etc/systemd /var/lib/seedpeer-deploy -name "*stand-in*" | grep .'
}

reboots() {
	machines_with_agents
	join_behind_router
	lifeline_target note /opt/note true
	eventually push note.target keys.pub --machine delta
	reboot_in_batches
	lifeline_target key /etc/seedpeer/key 'systemctl reboot'
	as_ann 'seedpeer-peer genkey >key'
	with_reboots 'delta delta' survives 'network: .*; restored' key key
	reboot_into_other_agents
}
