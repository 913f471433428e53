# shellcheck shell=bash
# Follows "Restrictive networks" in docs/nat.md. shop17 can reach only port 443, and
# shop18 only the HTTP proxy on delta. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2154 # systemd.sh sets $package

# add_restricted_shop HOST MATCH: its router drops the connections that do not match.
# It has the package and the join file, but does not reach the seeds' port.
add_restricted_shop() {
	create_behind_router "$1"
	nsenter -t "$bridge" -n nft -f - <<-END
		table ip firewall {
			chain $1 {
				type filter hook prerouting priority -160
				iifname ${BRIDGES[$1]} $2 accept
				iifname ${BRIDGES[$1]} drop
			}
		}
	END
	boot "$1"
	install_package "$1" "$package"
	cp "$WORK"/alpha/{etc/seedpeer/join,home/ann/keys.pub} "$WORK/$1/root"
	on "$1" '! timeout 2 bash -c ": </dev/tcp/alpha/5345"'
}

# join_shop HOST
join_shop() {
	timed "$1 joins" on "$1" 'seedpeer-peer join join; seedpeer-peer list'
	on "$1" "$(documented rollouts '2. Start the agent' 1)"
}

use_port_443() {
	on_all "$(saved nat 'Only port 443' 1 '>>/etc/nftables.conf')
		$(documented nat 'Only port 443' 1)"
	add_restricted_shop shop17 'tcp dport 443'
	on shop17 "$(saved nat 'Only port 443' 2 '>>/etc/nftables.conf')
		$(documented nat 'Only port 443' 1)"
	join_shop shop17
}

# forwarder: the commands for the first seed.
forwarder() {
	saved nat 'Only an HTTP proxy' 1 '>/etc/systemd/system/forward-15341.service'
	saved nat 'Only an HTTP proxy' 2 '>>/etc/nftables.conf'
	documented nat 'Only an HTTP proxy' 1
}

use_a_proxy() {
	local n
	create delta
	boot delta
	on delta 'printf "%s\n" "Port 3128" "ConnectPort 443" "Timeout 600" >proxy.conf
		systemd-run --quiet tinyproxy -d -c /root/proxy.conf'
	add_restricted_shop shop18 "ip daddr ${ADDRESSES[delta]} tcp dport 3128"
	on shop18 "echo ${ADDRESSES[delta]} proxy.example.com >>/etc/hosts"
	for n in 1 2 3; do
		on shop18 "$(forwarder | sed "s/192.0.2.1/192.0.2.$n/g; s/15341/1534$n/g")"
	done
	join_shop shop18
}

# serve_the_shops TEXT: both get it in a push, and answer a query.
serve_the_shops() {
	local host
	eventually on alpha 'seedpeer-peer query ping --all --expect 5'
	as_ann "echo 'path = /opt/notice' >notice.target; echo $1 >notice"
	timed 'a push' push notice.target notice
	for host in shop17 shop18; do
		on $host "grep -x $1 /opt/notice; seedpeer-peer query ping --all --expect 5"
		eventually on $host 'seedpeer-peer doctor'
	done
}

restrictive() {
	machines_with_agents
	use_port_443
	use_a_proxy
	eventually as_ann 'seedpeer-peer get seedpeer.deploy.agent.shop17
		seedpeer-peer get seedpeer.deploy.agent.shop18'
	serve_the_shops first
	shut_down alpha beta gamma shop17 shop18
	boot alpha beta gamma shop17 shop18
	serve_the_shops rebooted
}
