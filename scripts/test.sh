#!/usr/bin/env bash
# Installs what is missing, builds, and passes all tests.
#
# usage: scripts/test.sh [--full]
#   (quick)  a build with gcc; the unit tests, the kept fuzz inputs, simulated
#            networks, and the process tests that are not marked slow, also with
#            the latest release; at most 4 minutes on 2 cores
#   --full   every test that is not a soak test: also the slow ones, all releases,
#            the linters, the page in a browser, the address and undefined-behavior
#            sanitizers of gcc and the thread sanitizer of clang; as root, the quick
#            tests again as the user nobody; at most 30 minutes. If CI is set and
#            the user is root, a skipped test fails.
#
# The soak tests are in scripts/soak.sh. Warnings are errors only with --full.
# Every build has its own place, build/NAME, so bin/ and whatever runs from it
# stay as they are.
# The first failure is printed and ends it. Whatever it started is stopped by
# process id, also at Ctrl-C.
# exit status: 0 all passed, 1 something failed, 2 wrong usage.
set -euo pipefail
[ "$(uname -s)" = Linux ] || { echo 'Seed and Peer runs on Linux only' >&2; exit 1; }
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."

case $#${1-} in
0) tier=--test ;;
1--full) tier=--full ;;
*)
	echo 'usage: scripts/test.sh [--full]' >&2
	exit 2
	;;
esac
. scripts/stages.sh

strict=()
[ $tier != --full ] || [ -z "${CI-}" ] || [ $EUID != 0 ] || strict=(--no-skips)

# The core is pure, modules and files depend one way; and the checks find a breach.
checks() {
	local check pids=()
	for check in 'core.sh build/gcc' 'core.sh --self-test' \
		'layers.sh' 'layers.sh --self-test' \
		'cycles.py build/gcc' 'cycles.py --self-test'; do
		# shellcheck disable=SC2086 # a name and its argument
		scripts/check-$check </dev/null &
		pids+=($!)
	done
	for check in "${pids[@]}"; do
		wait "$check" || return 1
	done
}

# process_tests NAME MARKERS ARGUMENT...: the tests that the marker expression
# selects; those that create network namespaces get a stage of their own.
process_tests() {
	stage "$1" processes gcc -m "$2 and not hosts" "${@:3}"
	stage "$1, several hosts" with_hosts processes gcc -m "$2 and hosts" "${@:3}"
}

# build_releases VERSION...: without the git history (status 3), the tests that
# need a release are skipped.
build_releases() {
	local version
	for version; do
		scripts/released.sh "$version" || [ $? = 3 ] || return 1
	done
}

# Saves the bytecode of the tests, which every worker would otherwise compile.
compile_tests() {
	SEEDPEER_BIN=build/gcc/bin env -u PYTHONDONTWRITEBYTECODE "$python" -m pytest \
		--collect-only -qq -p no:cacheprovider tests/{hostile,system,compat} >/dev/null ||
		echo 'failed; the process tests will say why'
}

# Unpacks Debian's nginx for the test of the documented proxy. Installing the
# package would start a web server.
unpack_nginx() {
	[ ! -x /usr/sbin/nginx ] && [ ! -e build/nginx/usr/sbin/nginx ] || return 0
	command -v apt-get >/dev/null || return 0
	(cd "$logs" && apt-get -qq download nginx) &&
		dpkg-deb -x "$logs"/nginx_*.deb build/nginx || echo 'nginx is not available'
}

# Sets threaded to the unit test programs that start threads.
find_threaded() {
	mapfile -t threaded < <(unit_programs gcc | xargs nm -AD |
		sed -n 's/:.* pthread_create.*//p')
}

# These stages only compute, and fill the time in which the others wait.
queue_background() {
	mapfile -t releases < <(scripts/released.sh --list)
	background 'compile the process tests' compile_tests
	background 'build the latest release' build_releases "${releases[-1]}"
	background 'structure' checks
	background 'simulated networks' simulated gcc --fixed
	background 'simulated values' simulated gcc --values --fixed
	[ $tier = --full ] || return 0
	find_threaded
	background 'build all releases' build_releases "${releases[@]}"
	background 'build with gcc (asan)' \
		build asan gcc address,undefined all unit replays
	background 'build with clang (tsan)' build tsan clang thread \
		all library-tests "${threaded[@]/gcc/tsan}"
	background 'linters' scripts/lint.sh
}

quick() {
	stage 'unit tests' unit gcc
	stage 'kept fuzz inputs' replay gcc
	await 'build the latest release'
	process_tests 'process tests' 'not slow' tests/{hostile,system,compat} \
		-n $WORKERS "${strict[@]}"
}

slow() {
	stage 'nginx' unpack_nginx
	await 'build all releases'
	PATH=$PATH:$PWD/build/nginx/usr/sbin process_tests 'slow process tests' slow \
		tests/{hostile,system,compat} -n $WORKERS "${strict[@]}"
}

# Root passes every permission check, and so hides what fails for other users.
unprivileged() {
	stage 'unit tests (unprivileged)' unit gcc
	process_tests 'process tests (unprivileged)' 'not slow' tests/{hostile,system} \
		-n $WORKERS
}

# sanitized NAME: those process tests that make many threads meet.
sanitized() {
	stage "processes ($1)" with_hosts processes "$1" tests/{hostile,system,compat} \
		-m sanitize -n $WORKERS "${strict[@]}"
}

sanitizers() {
	settle_addresses
	export SEEDPEER_SLOW=$SLOW
	await 'build with gcc (asan)'
	stage 'unit tests (asan)' unit asan
	stage 'kept fuzz inputs (asan)' replay asan
	sanitized asan

	await 'build with clang (tsan)'
	stage 'unit tests (tsan)' unit tsan "${threaded[@]}"
	sanitized tsan
}

prepare $tier
stage 'build with gcc' build gcc gcc '' all unit sim replays benchmarks
queue_background
quick
[ $tier = --test ] || {
	slow
	[ $EUID != 0 ] || as_nobody gcc unprivileged
	stage 'the page in a browser' with_hosts processes gcc tests/browser "${strict[@]}"
	sanitizers
}
await
summary
