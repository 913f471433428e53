#!/usr/bin/env bash
# Builds for ARM on a Debian machine of another architecture. It installs the cross
# compiler and qemu if they are missing, and unpacks the foreign libraries in
# build/cross/ARCH/root. It changes neither dpkg's architectures nor binfmt.
#
# usage: scripts/cross.sh                  the packages for arm64 and armhf, into build/packages
#        scripts/cross.sh ARCH COMMAND...  runs COMMAND with the variables for arm64, armhf or i386:
#                                          CC, AR, those of pkg-config, and QEMU_LD_PREFIX
#   scripts/cross.sh arm64 make BUILD=build/arm64 BIN=build/arm64/bin
#   scripts/cross.sh arm64 qemu-aarch64 build/arm64/bin/peer --version
# environment: BUILD (build)
#
# exit status: 0 done, 1 failed, 2 wrong usage; or that of COMMAND.
set -euo pipefail
[ "$(uname -s)" = Linux ] || { echo 'Seed and Peer runs on Linux only' >&2; exit 1; }
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin # dpkg insists on them
script=$(readlink -f "${BASH_SOURCE[0]}")
top=${script%/*/*}
build=${BUILD:-build}
declare -A TRIPLETS=([arm64]=aarch64-linux-gnu [armhf]=arm-linux-gnueabihf [i386]=i686-linux-gnu)
LIBRARIES=(libc6-dev libatomic1 libssl-dev uthash-dev
	lib{cjson,inih,sodium,microhttpd,sqlite3,zstd,xxhash,edit,cmocka}-dev)

say() { printf 'cross: %s\n' "$*" >&2; }

die() {
	say "$@"
	exit 1
}

# install_tools TRIPLET. Without recommended packages, which would register binfmt handlers.
install_tools() {
	local pair names=() apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o DPkg::Lock::Timeout=300)
	for pair in "$1-gcc:gcc-$1" qemu-arm:qemu-user make:make pkg-config:pkg-config dpkg-shlibdeps:dpkg-dev; do
		command -v "${pair%:*}" >/dev/null || names+=("${pair#*:}")
	done
	[ ${#names[@]} != 0 ] || return 0
	if [ "$(id -u)" != 0 ]; then
		command -v sudo >/dev/null || die "please install as root: ${names[*]}"
		[ -t 0 ] || apt=(-n "${apt[@]}") # nobody is there to type a password
		apt=(sudo "${apt[@]}")
	fi
	say "installing ${names[*]}"
	"${apt[@]}" update >&2 || say 'apt-get update failed, going on'
	"${apt[@]}" install --no-install-recommends "${names[@]}" >/dev/null ||
		die "could not install: ${names[*]}"
}

# download ARCH DIRECTORY: the libraries, from the host's sources, into DIRECTORY/archives
download() {
	local apt=(apt-get -qq -y -o "APT::Architecture=$1" -o "APT::Architectures=$1" -o "Dir::State=$2"
		-o "Dir::State::status=$2/status" -o "Dir::Cache=$2" -o Acquire::Languages=none
		-o "APT::Sandbox::User=$(id -un)" -o Debug::NoLocking=1)
	mkdir -p "$2"/{lists,archives}/partial
	: >"$2/status"
	"${apt[@]}" update || say 'apt-get update failed, going on' # a source may lack the architecture
	"${apt[@]}" install --download-only --no-install-recommends "${LIBRARIES[@]}"
}

# make_sysroot ARCH ROOT: it exists only once it is complete.
make_sysroot() {
	local new=$2.new deb link file
	say "unpacking the libraries for $1"
	rm -rf "$new"
	mkdir -p "$new/DEBIAN"
	download "$1" "$new/apt" >&2 || die "cannot download the libraries for $1"
	for deb in "$new"/apt/archives/*.deb; do
		dpkg-deb -x "$deb" "$new"
		for file in symbols shlibs; do # for dpkg-shlibdeps
			dpkg-deb -I "$deb" $file >>"$new/DEBIAN/$file" 2>/dev/null || :
		done
	done
	rm -r "$new/apt"
	find "$new" -type l -lname '/*' | while read -r link; do
		ln -sfnr "$new$(readlink "$link")" "$link"
	done
	# Where /usr is merged, the packages leave this link to another one.
	[ -e "$new/lib" ] || ln -s usr/lib "$new/lib"
	mv "$new" "$2"
}

# run ARCH COMMAND...
run() {
	local triplet=${TRIPLETS[$1]} root
	local multiarch=${triplet/i686/i386}
	root=$(cd "$top" && realpath -m "$build/cross/$1/root")
	[[ $root != *[[:space:]]* ]] || die "CC cannot name a path with spaces; set BUILD to another directory"
	install_tools "$triplet"
	mkdir -p "${root%/*}"
	{
		flock 9
		[ -d "$root" ] || make_sysroot "$1" "$root"
	} 9>"$root.lock"
	CC="$triplet-gcc --sysroot=$root" AR=$triplet-ar QEMU_LD_PREFIX=$root PKG_CONFIG_SYSROOT_DIR=$root \
		PKG_CONFIG_PATH='' PKG_CONFIG_LIBDIR=$root/usr/lib/$multiarch/pkgconfig:$root/usr/share/pkgconfig \
		exec "${@:2}"
}

build_packages() {
	local arch version
	cd "$top"
	version=$(sed -n 's/^VERSION *:= *//p' Makefile)
	packaging/debian/set-aside.sh "$build" "$version"
	for arch in arm64 armhf; do
		BUILD=$build "$script" $arch env -u SEEDPEER_BIN BUILD="$build/cross/$arch" \
			packaging/debian/build.sh "$version" "$build/packages" "$build/symbols"
	done
}

if [ $# = 1 ] || [[ $# != 0 && $1 != arm64 && $1 != armhf && $1 != i386 ]]; then
	echo 'usage: scripts/cross.sh [arm64|armhf|i386 COMMAND...]' >&2
	exit 2
fi
command -v apt-get >/dev/null || die 'this needs Debian and its apt-get'
if [ $# = 0 ]; then
	build_packages
else
	run "$@"
fi
