# shellcheck shell=bash
# Upgrades a fleet of two systems, with a package for each: alpha has the host's Debian, and
# beta has Debian testing. gamma moves from the first to the second. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

install_testing_base() {
	local base=$WORK/base-testing packages=systemd,systemd-sysv,dbus,openssh-server,openssh-client,procps
	packages+=,libcjson1,libinih1,libsodium26,libmicrohttpd12t64,libedit2,libsqlite3-0
	[ -d "$base" ] || scripts/debootstrap.sh testing "$packages" "$base"
	configure_other_base base-testing
	mkdir -p "$base/var/www/html"
}

# codename BASE
codename() { sed -n 's/^VERSION_CODENAME=//p' "$WORK/$1/usr/lib/os-release"; }

# name_system HOST BASE: the machine calls itself that system.
name_system() { cp "$WORK/$2/usr/lib/os-release" "$WORK/$1/usr/lib"; }

# gamma has the packages that an upgrade of the distribution leaves: those of the new system, and
# ours for the old one with its libsodium. Only the system's name changes later.
set_up_systems() {
	# shellcheck disable=SC2034 # create reads it
	local -A BASES=([beta]=base-testing [gamma]=base-testing)
	new_machines alpha beta gamma
	name_system gamma base
	(cd "$WORK/gamma/root" && apt-get -qq download libsodium23)
	on gamma 'dpkg -i libsodium23_*.deb'
	install_package alpha "$package"
	install_package beta "$for_testing"
	install_package gamma "$package"
	on alpha 'seedpeer-peer init alpha
		for host in beta gamma; do ssh $host seedpeer-peer join - --tag role=web </etc/seedpeer/join; done'
	set_up_agents
}

# offer_to_systems SUFFIX: ann gets a folder for each system, with that later version.
offer_to_systems() {
	on alpha 'rm -rf ~ann/build/packages'
	offer_later "$package" "$1" "build/packages/$old"
	offer_later "$for_testing" "$1" "build/packages/$new"
}

upgrade_systems() {
	copy_upgrade_target
	as_ann "$(recipe 'Several systems' | sed s,packaging/deploy/,,)"
}

# runs_with HOST SUFFIX SONAME: it runs that version, with that shared libsodium.
runs_with() {
	eventually has_version "$1" "$version$2" deploy peer@any
	on "$1" "grep -m1 -F libsodium.so.$3 /proc/\$(systemctl show -P MainPID seedpeer-peer@any)/maps"
}

push_to_the_wrong_systems() {
	fails_with 'reload: .*cannot run here.*; restored' \
		push upgrade.target "build/packages/$old" --machine beta
	fails_with 'reload: .*cannot run here.*; restored' \
		push upgrade.target "build/packages/$new" --machine alpha
	runs_with alpha +1 23
	runs_with beta +1 26
}

# change_the_system: gamma gets the other package, although the version is the same.
change_the_system() {
	name_system gamma base-testing
	upgrade_systems
	runs_with gamma +2 26
	on gamma 'dpkg -r libsodium23'
}

systems() {
	local version for_testing old new
	version=$(dpkg-deb -f "$package" Version)
	for_testing=$(quick_package testing "$(dpkg --print-architecture)")
	install_testing_base
	old=$(codename base) new=$(codename base-testing)
	set_up_systems
	offer_to_systems +1
	upgrade_systems
	runs_with alpha +1 23
	runs_with beta +1 26
	runs_with gamma +1 23
	offer_to_systems +2
	push_to_the_wrong_systems
	upgrade_systems
	change_the_system
	runs_with alpha +2 23
	runs_with beta +2 26
	all_applied
	eventually as_ann 'seedpeer-deploy check'
}
