# shellcheck shell=bash
# Upgrades a fleet of two architectures: alpha is amd64, and beta is i386. Like Raspberry Pi OS,
# beta's dpkg also accepts packages with 64 bits. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016 # the shells in the containers expand them
# shellcheck disable=SC2154 # scripts/systemd.sh sets package

install_board_base() {
	SEEDPEER_ARCH=i386 install_base base-i386
	configure_other_base base-i386
	chroot "$WORK/base-i386" dpkg --add-architecture amd64
}

# quick_package [RELEASE] ARCH: builds one without optimization, and prints its path.
quick_package() {
	local folder=build/cross/quick-$1${2-}
	scripts/cross.sh "$@" env -u SEEDPEER_BIN BUILD="$folder" DEB_BUILD_OPTIONS=noopt \
		packaging/debian/build.sh "$(dpkg-deb -f "$package" Version)" "$folder"
}

# offer_later PACKAGE SUFFIX [FOLDER]: puts a later version of it into ann's folder (`packages`).
offer_later() {
	local tree=$WORK/later folder=$WORK/alpha/home/ann/${3-packages}
	rm -rf "$tree"
	dpkg-deb -R "$1" "$tree"
	sed -i "/^Version/s/\$/$2/" "$tree/DEBIAN/control"
	mkdir -p "$folder"
	dpkg-deb -Zgzip -b "$tree" "$folder"
}

# What an installation would change: dpkg's record, the programs and their processes.
BOARD_STATE='{ dpkg -s seedpeer; sha256sum /usr/bin/seedpeer-*
	systemctl show -P MainPID seedpeer-peer@any seedpeer-deploy; }'

# A rollback installs the saved package, which lacks /etc, and so restarts the daemons.
RESTORED_STATE='{ dpkg -s seedpeer | sed "s/ obsolete$//" | sort
	sha256sum /usr/bin/seedpeer-* /etc/logrotate.d/seedpeer /etc/seedpeer/config.ini; }'

# keeps STATE PATTERN COMMAND...: it fails with this error, and beta's state stays the same.
keeps() {
	on beta "$1 >before"
	fails_with "${@:2}"
	on beta "$1 | diff before -; seedpeer-peer query ping --all --expect 2"
}

# harms_nothing PATTERN SOURCE: a push to beta fails with this error.
harms_nothing() { keeps "$BOARD_STATE" "$1" push upgrade.target "$2" --machine beta; }

# push_wrong_packages PACKAGE_FOR_I386: a single file is refused by its own preinst.
push_wrong_packages() {
	local board=$1 wrong='packages/seedpeer_*_amd64.deb'
	offer_later "$package" +1
	copy_upgrade_target
	harms_nothing 'prepare: .*_i386.deb' packages
	on alpha "scp ~ann/$wrong beta:wrong.deb"
	keeps "$BOARD_STATE" 'cannot run here' as_root 'dpkg -i wrong.deb' beta
	keeps "$RESTORED_STATE" 'reload: .*cannot run here.*; restored' \
		push upgrade.target "$wrong" --machine beta
	offer_later "$board" +1
	offer_later "$board" +2
	harms_nothing 'prepare: .*mv: target' packages
	on alpha 'rm ~ann/packages/*+2_i386.deb'
}

boards() {
	local board version
	[ "$(dpkg --print-architecture)" = amd64 ] || { echo '== boards needs amd64'; return; }
	version=$(dpkg-deb -f "$package" Version)
	board=$(quick_package i386)
	install_board_base
	# shellcheck disable=SC2034 # create reads it
	BASES[beta]=base-i386
	new_machines alpha beta
	unset 'BASES[beta]'
	install_package alpha "$package"
	install_package beta "$board"
	on alpha 'seedpeer-peer init alpha; ssh beta seedpeer-peer join - </etc/seedpeer/join'
	set_up_agents
	push_wrong_packages "$board"
	push upgrade.target packages --batch 1
	eventually has_version alpha "$version+1" deploy peer@any
	eventually has_version beta "$version+1" deploy peer@any
	on beta 'dpkg -s seedpeer | grep -x "Architecture: i386"; ! dpkg -s seedpeer | grep " obsolete$"'
	eventually as_ann 'seedpeer-deploy check'
}
