# shellcheck shell=bash
# Debian containers with systemd and ssh, on a private network without a
# route to the outside. Sourced by scripts/systemd.sh.

WORK=$PWD/build/systemd
NETWORK=${NETWORK-cloud} # or lan, where ADDRESSES are on the interfaces
declare -A ADDRESSES=([alpha]=192.0.2.1 [beta]=192.0.2.2 [gamma]=192.0.2.3 [delta]=192.0.2.4
	[office]=192.0.2.5 [shop17]=192.0.2.17 [shop18]=192.0.2.18 [shop19]=192.0.2.19)
declare -A BRIDGES=()    # br0 unless the host is behind a router
declare -A BASES=()      # the directory in WORK that a host is copied from, if not base
declare -A ROOTS=()      # for an image, the option of systemd-nspawn that protects it
HOSTS=()                 # those that are running
declare -A containers=() # the pid of systemd-nspawn for each host
bridge=

die() {
	echo "${0##*/}: $*" >&2
	exit 1
}

# eventually COMMAND...: repeats it for 60 s, or PATIENCE.
eventually() {
	local deadline=$((SECONDS + ${PATIENCE-60}))
	until "$@" &>/dev/null; do
		if [ $SECONDS -ge $deadline ]; then
			"$@" || die "timed out: $*"
		fi
		sleep 0.2
	done
}

# on HOST SCRIPT: runs the script as root, in root's home directory.
on() {
	local init
	init=$(pgrep -P "${containers[$1]}" -x systemd) || return
	timeout 120 nsenter -t "$init" -m -u -i -n -p -r -w env -i HOME=/root \
		PATH=/usr/sbin:/usr/bin:/sbin:/bin bash -eo pipefail -c "cd; $2" </dev/null
}

on_all() {
	local host
	for host in "${HOSTS[@]}"; do
		on "$host" "$1" || return
	done
}

# install_base DIRECTORY: for SEEDPEER_ARCH, if that is set.
install_base() {
	local base=$WORK/$1 packages=systemd,systemd-sysv,systemd-container,dbus,openssh-server,openssh-client
	packages+=,curl,procps,libcjson1,libinih1,libsodium23,libmicrohttpd12,libedit2,libsqlite3-0,libzstd1
	packages+=,nginx,polkitd,libpam-systemd,openssl,age,sudo,ca-certificates,jq,python3
	packages+=,nftables,socat,tinyproxy-bin
	[ ! -x "$base/usr/bin/tinyproxy" ] || return 0
	. /etc/os-release
	[ "$VERSION_CODENAME" = bookworm ] || packages=${packages/httpd12/httpd12t64}
	scripts/debootstrap.sh "$VERSION_CODENAME" "$packages" "$base"
}

# configure_base DIRECTORY
configure_base() {
	local base=$WORK/$1
	: >"$base/etc/machine-id"
	rm -rf "$base"/{var/lib/dbus/machine-id,root/.ssh}
	: >"$base/etc/apt/sources.list"
	: >"$base/etc/resolv.conf"
	mkdir -m 700 "$base/root/.ssh"
	chroot "$base" sh -ec 'systemctl --quiet enable systemd-networkd
		cd /root/.ssh
		ssh-keygen -q -t ed25519 -N "" -f id_ed25519
		cp id_ed25519.pub authorized_keys
		sed "s/^/* /" /etc/ssh/ssh_host_ed25519_key.pub >known_hosts'
}

# configure_other_base DIRECTORY: it gets the same ssh keys as base.
configure_other_base() {
	configure_base "$1"
	cp -a "$WORK"/base/root/.ssh "$WORK/$1/root"
	cp -a "$WORK"/base/etc/ssh/ssh_host_* "$WORK/$1/etc/ssh"
}

interface_address() {
	case $NETWORK in
	cloud) echo "10.0.0.${ADDRESSES[$1]##*.}" ;;
	lan) echo "${ADDRESSES[$1]}" ;;
	esac
}

# create HOST: in a LAN, its own name resolves to 127.0.1.1, as after Debian's installer.
create() {
	local host root=$WORK/$1
	rm -rf "$root"
	unset "BRIDGES[$1]" "ROOTS[$1]"
	cp -a "$WORK/${BASES[$1]-base}" "$root"
	echo "$1" >"$root/etc/hostname"
	echo '127.0.0.1 localhost' >"$root/etc/hosts"
	for host in "${!ADDRESSES[@]}"; do
		echo "${ADDRESSES[$host]} $host" >>"$root/etc/hosts"
	done
	printf '[Match]\nName=host0\n[Network]\nAddress=%s/24\n' "$(interface_address "$1")" \
		>"$root/etc/systemd/network/10-host0.network"
	case $NETWORK in
	cloud) echo Gateway=10.0.0.254 >>"$root/etc/systemd/network/10-host0.network" ;;
	lan) sed -i "s/.* $1\$/127.0.1.1 $1/" "$root/etc/hosts" ;;
	esac
}

# start_cloud_gateway: maps ADDRESSES to private ones, and separates the private networks.
start_cloud_gateway() {
	nsenter -t "$bridge" -n sh -ec 'ip address add 10.0.0.254/24 dev br0
		ip link set br0 address 02:00:00:00:00:01 # otherwise it changes with the ports
		sysctl -qe net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=0
		nft -f -' <<-END
		table ip cloud {
			chain private {
				type filter hook prerouting priority -150
				iifname != br0 ip daddr 10.0.0.0/24 drop
				ip daddr 192.168.0.0/16 drop
			}
			chain in {
				type nat hook prerouting priority -90
				dnat ip prefix to ip daddr map { 192.0.2.0/24 : 10.0.0.0/24 }
			}
			chain out {
				type nat hook postrouting priority 110
				snat ip prefix to ip saddr map { 10.0.0.0/24 : 192.0.2.0/24 }
			}
		}
	END
}

# empty_disk_behind_router HOST: like create, for a host that has a router.
empty_disk_behind_router() {
	local n=${ADDRESSES[$1]##*.}
	create "$1"
	BRIDGES[$1]=br$n
	sed -i "/^Gateway/d; s,^Address=.*,Address=192.168.$n.2/24\\nGateway=192.168.$n.1," \
		"$WORK/$1/etc/systemd/network/10-host0.network"
}

# create_behind_router HOST: a masquerading router takes its address, and forwards only ssh.
create_behind_router() {
	local n=${ADDRESSES[$1]##*.}
	empty_disk_behind_router "$1"
	nsenter -t "$bridge" -n sh -ec "echo 1 >/proc/sys/net/ipv4/ip_forward
		ip link add br$n up type bridge
		ip address add 192.168.$n.1/24 dev br$n
		ip address add ${ADDRESSES[$1]}/24 dev br0
		nft -f -" <<-END
		table ip router {
			chain out {
				type nat hook postrouting priority 100
				ip saddr 192.168.$n.2 snat to ${ADDRESSES[$1]}
			}
			chain in {
				type nat hook prerouting priority -100
				ip daddr ${ADDRESSES[$1]} tcp dport 22 dnat to 192.168.$n.2
			}
		}
	END
}

# cgroups HOST: its subtrees of our own cgroups, in a unified or hybrid hierarchy.
cgroups() {
	local unified=/sys/fs/cgroup
	[ ! -d $unified/unified ] || unified+=/unified
	sed -nE -e "s,^0::(.*),$unified\\1/seedpeer-$$-$1,p" \
		-e "s,^[0-9]+:name=systemd:(.*),/sys/fs/cgroup/systemd\\1/seedpeer-$$-$1,p" /proc/$$/cgroup
}

exec_container() {
	local group image=() libraries=("$WORK"/base/usr/lib/*-linux-*/systemd)
	local mounts='mount -t tmpfs tmpfs /run'
	# From Debian 13 on, systemd needs the unified hierarchy, so its container sees only that.
	if [[ ${BASES[$1]-} =~ ^base-(trixie|testing)$ && -d /sys/fs/cgroup/unified ]]; then
		mounts+='; mount --bind /sys/fs/cgroup/unified /sys/fs/cgroup'
	fi
	# An image's /partition stays writable.
	[ -z "${ROOTS[$1]-}" ] || image=("${ROOTS[$1]}" --bind="$WORK/$1.partition:/partition")
	for group in $(cgroups "$1"); do
		mkdir -p "$group"
		echo $BASHPID >"$group/cgroup.procs"
	done
	exec nsenter -t "$bridge" -n unshare -m sh -ec "$mounts"'; exec "$@"' sh \
		env LD_LIBRARY_PATH="${libraries[0]}" "$WORK/base/usr/bin/systemd-nspawn" \
		-D "$WORK/$1" --boot --network-bridge="${BRIDGES[$1]-br0}" --register=no --keep-unit \
		--link-journal=no --resolv-conf=off --console=read-only "${image[@]}"
}

power_on() {
	# The kernel removes the interface of an earlier boot with a delay.
	eventually nsenter -t "$bridge" -n sh -c "! ip link show vb-$1"
	exec_container "$1" &>"$WORK/$1.log" </dev/null &
	containers[$1]=$!
	HOSTS+=("$1")
}

# boot HOST...
boot() {
	local host
	if [ -z "$bridge" ]; then
		unshare -n sh -ec 'ip link add br0 up type bridge; exec sleep infinity' &
		bridge=$!
		eventually grep -x sleep "/proc/$bridge/comm"
		[ "$NETWORK" = lan ] || start_cloud_gateway
	fi
	for host in "$@"; do
		power_on "$host"
	done
	eventually on_all 'systemctl is-active multi-user.target; hostname -I | grep -F .'
}

# shut_down HOST...: systemd-nspawn turns SIGTERM into an orderly shutdown.
shut_down() {
	local host group i
	for host in "$@"; do
		kill "${containers[$host]}" || :
	done
	for host in "$@"; do
		wait "${containers[$host]}" || :
		unset "containers[$host]"
		for group in $(cgroups "$host"); do
			find "$group" -depth -type d -delete || :
		done
		for i in "${!HOSTS[@]}"; do
			[ "${HOSTS[i]}" != "$host" ] || unset "HOSTS[i]"
		done
	done
}

# with_reboots 'HOST...' COMMAND...: while it runs, exactly these machines reboot, in this
# order. systemd-nspawn leaves the new start to its caller.
with_reboots() {
	local command host rebooted=()
	"${@:2}" &
	command=$!
	while [ -d /proc/$command ]; do
		for host in "${HOSTS[@]}"; do
			[ ! -d "/proc/${containers[$host]}" ] || continue
			shut_down "$host" 2>/dev/null
			power_on "$host"
			rebooted+=("$host")
		done
		sleep 0.2
	done
	wait $command
	[ "${rebooted[*]}" = "$1" ] || die "expected reboots of '$1', but saw '${rebooted[*]}'"
}

# cut_power HOST: all its processes die at once. Unsynced data survives.
cut_power() {
	kill -KILL "$(pgrep -P "${containers[$1]}" -x systemd)"
	shut_down "$1"
}

# pull_cable HOST: until its next boot.
pull_cable() { nsenter -t "$bridge" -n ip link set "vb-$1" down; }

shut_down_all() {
	[ -n "$bridge" ] || return 0
	shut_down "${HOSTS[@]}"
	kill "$bridge"
	wait "$bridge" || :
	bridge=
}

# new_machines HOST...: they replace all earlier ones.
new_machines() {
	local host
	shut_down_all
	for host in "${!ADDRESSES[@]}"; do
		rm -rf "${WORK:?}/$host"
	done
	for host in "$@"; do
		create "$host"
	done
	boot "$@"
}
