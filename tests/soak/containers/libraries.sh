# shellcheck shell=bash
# Upgrades machines that have the latest release. alpha has only the programs, and beta has
# all four packages. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

# offer_release FOLDER PACKAGE: ann gets that package, and the three that were built with it.
offer_release() {
	mkdir "$WORK/alpha/home/ann/$1"
	cp "${2%/*}"/*seedpeer*_"$(dpkg-deb -f "$2" Version)"_*.deb "$WORK/alpha/home/ann/$1"
}

# has_packages HOST VERSION PACKAGE...: it has exactly these, and they are configured.
has_packages() {
	on "$1" 'dpkg -l | awk "/^.[^n] +[^ ]*seedpeer/ { print \$1, \$2, \$3 }"' |
		diff - <(printf "ii %s $2\n" "${@:3}")
}

# all_have VERSION: so do the running programs, and the library that Python loads.
all_have() {
	has_packages alpha "$1" seedpeer
	has_packages beta "$1" libseedpeer-dev libseedpeer0 python3-seedpeer seedpeer
	eventually has_version alpha "$1" deploy peer@any
	eventually has_version beta "$1" deploy peer@any
	on beta "python3 - $1 <<-'END'
		import ctypes, seedpeer, sys
		major, minor, patch = map(int, sys.argv[1].split('.'))
		loaded = ctypes.CDLL('libseedpeer.so.0').seedpeer_version()
		assert loaded == major * 10000 + minor * 100 + patch, loaded
		with seedpeer.Peer() as peer:
		    peer.put('release', sys.argv[1])
		END"
	eventually on alpha "seedpeer-peer get release | grep -x $1"
}

# provide_headers HOST: an empty package stands in for those that libseedpeer-dev depends on.
provide_headers() {
	on "$1" 'mkdir -p headers/DEBIAN
		printf "%s\n" "Package: headers" "Version: 1" "Architecture: all" "Maintainer: nobody" \
			"Provides: libcjson-dev, libinih-dev, libsodium-dev" \
			"Description: empty" >headers/DEBIAN/control
		dpkg-deb -b headers; dpkg -i headers.deb'
}

set_up_libraries() {
	local old
	old=$(released_package "$latest")
	new_machines alpha beta
	install_package alpha "$old"
	install_package beta "$old"
	cp "$WORK"/{libseedpeer0,libseedpeer-dev,python3-seedpeer}_"$latest"_*.deb "$WORK/beta/root"
	provide_headers beta
	on beta 'dpkg -i ./?*seedpeer*.deb'
	on alpha 'seedpeer-peer init alpha; ssh beta seedpeer-peer join - </etc/seedpeer/join'
	set_up_agents
	offer_release old "$old"
	offer_release new "$package"
	all_have "$latest"
}

up_and_back() {
	timed 'the upgrade' upgrade_with new
	all_have "$version"
	timed 'going back' upgrade_with old
	all_have "$latest"
}

# push_a_lone_package: it suits only the machine without the library.
push_a_lone_package() {
	fails_with 'prepare: .*libseedpeer0_' push upgrade.target 'new/seedpeer_*' --machine beta
	push upgrade.target 'new/seedpeer_*' --machine alpha
	eventually has_version alpha "$version" deploy peer@any
	push upgrade.target 'old/seedpeer_*' --machine alpha
	all_have "$latest"
}

# offer_a_bad_release: its daemon fails. A short timeout saves waiting for it.
offer_a_bad_release() {
	as_ann 'cp -r new bad; deb=$(echo bad/seedpeer_*); dpkg-deb -R $deb unpacked
		cp /bin/false unpacked/usr/bin/seedpeer-peer
		dpkg-deb --root-owner-group -Zgzip -b unpacked $deb
		mkdir short; { cat upgrade.target; echo "timeout = 20"; } >short/upgrade.target'
}

restore_all_packages() {
	on beta ': >/var/log/dpkg.log'
	rejected 'health: .*; restored' short/upgrade.target bad --machine beta
	on beta "grep ' installed libseedpeer0.* $version' /var/log/dpkg.log"
	all_have "$latest"
}

libraries() {
	local version
	version=$(dpkg-deb -f "$package" Version)
	set_up_libraries
	up_and_back
	offer_a_bad_release
	restore_all_packages
	push_a_lone_package
	timed 'the last upgrade' upgrade_with new
	all_have "$version"
	eventually as_ann 'seedpeer-deploy check'
}
