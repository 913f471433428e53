#!/usr/bin/env bash
# Installs what is missing, builds, and passes all tests.
#
# usage: scripts/test.sh [--full]
#   (quick)  a build with gcc; the unit tests, the kept fuzz inputs, simulated
#            networks, and tests with real processes, also of the release that
#            this one has to get along with; at most 4 minutes on 2 cores
#   --full   also the linters, the page in a browser, the address and
#            undefined-behavior sanitizers of gcc and the thread sanitizer of
#            clang; as root, the unit and process tests again as the user
#            nobody; at most 15 minutes
#
# Longer tests are in scripts/soak.sh. Warnings are errors only with --full.
# Every build has its own place, build/NAME, so bin/ and whatever runs from it
# stay as they are.
# The first failure is printed and ends it. Whatever it started is stopped by
# process id, also at Ctrl-C.
# exit status: 0 all passed, 1 something failed, 2 wrong usage.
set -euo pipefail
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

# process_tests [SUFFIX]: the suffix is added to the name of each stage.
process_tests() {
	stage "a hostile world${1-}" processes gcc tests/hostile -m 'not hosts' -n 3
	stage "system tests${1-}" processes gcc tests/system -m 'not hosts' -n $WORKERS
	stage "several hosts${1-}" with_hosts processes gcc tests/system tests/hostile \
		-m hosts -n $WORKERS
}

# Without the git history (status 3), the tests that need a release are skipped.
build_releases() {
	local version
	for version in $(scripts/released.sh --list); do
		scripts/released.sh "$version" || [ $? = 3 ] || return 1
	done
}

# Sets threaded to the unit test programs that start threads.
find_threaded() {
	mapfile -t threaded < <(nm -AD build/gcc/unit/test_*[!.]? |
		sed -n 's/:.* pthread_create.*//p')
}

# These stages only compute, and fill the time in which the others wait.
queue_background() {
	background 'build the releases' build_releases
	background 'structure' checks
	background 'simulated networks' simulated gcc --fixed
	background 'simulated values' simulated gcc --values --fixed
	[ $tier = --full ] || return 0
	find_threaded
	background 'build with gcc (asan)' \
		build asan gcc address,undefined all unit replays
	background 'build with clang (tsan)' build tsan clang thread \
		all library-tests "${threaded[@]/gcc/tsan}"
	background 'linters' scripts/lint.sh
}

quick() {
	stage 'unit tests' unit gcc
	stage 'kept fuzz inputs' replay gcc
	process_tests
	await 'build the releases'
	stage 'old and new versions' processes gcc tests/compat -n $WORKERS
}

# Root passes every permission check, and so hides what fails for other users.
unprivileged() {
	stage 'unit tests (unprivileged)' unit gcc
	process_tests ' (unprivileged)'
}

# sanitized NAME: those process tests that make many threads meet.
sanitized() {
	stage "processes ($1)" with_hosts processes "$1" tests/system tests/hostile \
		-m sanitize -n $WORKERS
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
	[ $EUID != 0 ] || as_nobody gcc unprivileged
	stage 'the page in a browser' with_hosts processes gcc tests/browser
	sanitizers
}
await
summary
