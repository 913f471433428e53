#!/usr/bin/env bash
# The soak tests, for a change to that part, or before a release.
#
# usage: scripts/soak.sh [PART...]      all of them without one: some three hours
#   clients     a daemon and its clients start in every order, and it stays away
#   journal     kills, power loss, a stalled disk, old and full journals
#   senders     500 kills and 50 power losses around numbered messages
#   sales       the manual's till and office under faults; 30 shops return (MINUTES=10)
#   posts       200 kills and 30 power cuts, also in distant backlogs (SEED=N); 100 machines return;
#               30 shops post files under kills and power cuts; needs root
#   shippers    rsyslog, Prometheus 3, vmagent and OpenTelemetry's SDK post across a stopped
#               daemon and a cut line; large bodies
#   values      kills, power loss and disk faults during writes of values
#   files       200 uploads under faults (SEED=N repeats a plan); slow and long lines
#   folders     200 changes of a folder, with kills and power cuts (SEED=N); needs root
#   disks       ext4, XFS and btrfs on devices that fail and fill; needs root
#   queries     100 members; 300 tills ask one office; 200 calls while a daemon restarts
#   machines    --all with 100 machines and without seeds; distant receipts
#   rollouts    --applied under faults, and with 100 machines
#   deploy      200 pushes under faults; a kill and a power loss at each step; needs root
#   commands    deploy run and deploy check with 100 machines behind NAT
#   exclusion   a kill and a power loss at each step; 100 machines; slow lines; needs root
#   bad-days    every task under every bad condition: slow links, restarts and more
#   lines       routers that answer while their line is down; a NAT that forgets
#   distance    the README's commands from a shop at 80, 300 and 650 ms, also by proxy (ROUNDS=10)
#   years       a network that is five years old, compared with a new one
#   memory      a daemon with a full store and full values, under a limit; needs root
#   routers     300 machines behind NAT, also with a third off; 400 edges, also with a server down
#   http        the HTTP API: npm's eventsource across kills, 300 streams
#   web-servers gunicorn, uvicorn, Node and nginx answer queries, and die meanwhile
#   late        all process tests and the demo, with programs that are late on purpose
#   released    the latest release's tests of its manual and examples, with today's programs
#   stored      builds every release; saves what a new one stores; upgrades from each, and goes back
#   pip         pip install from a git URL and from a wheel
#   asan tsan   all quick process tests on a build with these sanitizers
#   torture     every fault at once, for 30 minutes on each of these builds
#   storm       all features under overlapping faults, then back to rest (SEEDS="1 2"); needs root
#   faults      every system call and allocation fails once
#   fuzzing     ten minutes for each target
#   networks    a thousand simulated networks, and as many with values
#   figures     the simulator's figures in docs/results.md, measured again
#   coverage    which lines and branches the quick tests reach
#   systemd     the manual's setup, rollouts, monitoring and maintenance, in containers
#   podman      the Containerfile, the compose file and their manual; needs root
#   platforms   i386; arm64 and armhf under qemu; musl; needs root and x86-64
#   fresh       the two commands and the package on fresh Debian machines; the demo without sudo
#
# The first failure is printed and ends it; what the parts print says how to
# repeat it. exit status: 0 all passed, 1 something failed, 2 wrong usage.
set -euo pipefail
[ "$(uname -s)" = Linux ] || { echo 'Seed and Peer runs on Linux only' >&2; exit 1; }
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."

PARTS=(clients journal bad-days lines distance years memory late released stored pip asan tsan torture storm faults fuzzing
	senders sales posts shippers values files folders disks queries machines rollouts deploy commands exclusion routers http web-servers networks figures coverage systemd podman platforms fresh)
usage() { sed -n '/^# usage/,/^#$/p' scripts/soak.sh | sed '$d; s/^# //'; }
for part in "$@"; do
	case " --help ${PARTS[*]} " in
	*" $part "*) ;;
	*)
		usage >&2
		exit 2
		;;
	esac
done
if [ "${1-}" = --help ]; then
	usage
	exit
fi
. scripts/stages.sh
prepare --soak

plain() { stage 'build with gcc' build gcc gcc '' all sim; }
asan_build() {
	stage 'build with gcc (asan)' build asan gcc address,undefined all library-tests
}
tsan_build() {
	stage 'build with clang (tsan)' build tsan clang thread all library-tests
}

# These tests sleep most of the time, so many run at once.
clients() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'every start order' with_hosts \
		processes gcc tests/soak/soak_start_order.py -n 16
}

senders() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'numbered messages' processes gcc tests/soak/soak_senders.py -n 6
}

sales() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'tills and their office' with_hosts processes gcc tests/soak/soak_shop.py
}

posts() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'posts under faults' processes gcc tests/soak/soak_posts.py -n 2
	stage 'posted files under faults' processes gcc tests/soak/soak_posted_files.py
	stage 'a fleet returns with posts' with_hosts processes gcc tests/soak/soak_posts_scale.py
	stage 'posts into databases' processes gcc tests/soak/soak_databases.py
}

shippers() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'rsyslog, Prometheus and VictoriaMetrics' unpack_shippers
	stage 'real shippers, and large bodies' with_hosts \
		processes gcc tests/soak/soak_shippers.py -rfEsP
}

values() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'values.db' \
		processes gcc tests/soak/soak_values.py -n $WORKERS
}

# One at a time, because some of them measure.
journal() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'the journal' \
		processes gcc tests/soak/soak_journal.py
	stage 'kills among lone messages' \
		processes gcc tests/soak/soak_lone_messages.py -n 3
}

files() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'files' with_hosts processes gcc tests/soak/soak_files.py -n 2
}

folders() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'folders' processes gcc tests/soak/soak_folders.py
}

disks() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'real file systems' processes gcc tests/soak/soak_disks.py
}

queries() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'receipts and queries' processes gcc tests/soak/soak_queries.py
	stage 'calls to one machine' with_hosts processes gcc tests/soak/soak_calls.py
	stage 'concurrent calls' processes gcc tests/soak/soak_concurrent_calls.py
}

machines() {
	plain
	stage '1,000 simulated machines' run build/gcc/sim --machines --peers 1000 --messages 2 --warm 1
	stage 'known machines' with_hosts \
		processes gcc tests/soak/soak_machines.py
}

rollouts() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'rollouts' with_hosts processes gcc tests/soak/soak_rollouts.py
}

deploy() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'pushes under faults' with_hosts processes gcc tests/soak/soak_deploy.py
	stage 'crashes of the agent' processes gcc tests/soak/soak_deploy_crashes.py -n 4
	stage 'crashes during deploy run' with_hosts \
		processes gcc tests/soak/soak_deploy_run_crashes.py -n 8
}

commands() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'run and check at scale' with_hosts processes gcc tests/soak/soak_commands.py
}

exclusion() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'exclusions under faults' \
		processes gcc tests/soak/soak_exclusion.py tests/soak/soak_exclusion_crashes.py -n 4
	stage 'exclusions at scale' with_hosts processes gcc tests/soak/soak_exclusion_scale.py -n 2
}

bad-days() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'the table of bad days' with_hosts \
		processes gcc tests/soak/soak_bad_days.py -n 8
}

lines() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'bad and restrictive lines' with_hosts \
		processes gcc tests/soak/soak_lines.py tests/soak/soak_restrictive.py -n 8
}

distance() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'commands from a distant shop' with_hosts \
		processes gcc tests/soak/soak_distance.py -n 21
}

years() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'an old network' with_hosts processes gcc tests/soak/soak_years.py \
		tests/soak/soak_runs.py
	stage 'readings of status' with_hosts processes gcc tests/soak/soak_status.py
}

memory() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'a full daemon' processes gcc tests/soak/soak_memory.py
}

routers() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'machines behind routers' with_hosts processes gcc tests/soak/soak_routers.py
}

http() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'the HTTP API' processes gcc tests/soak/soak_http.py -rfEsP
}

web-servers() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'nginx' unpack_nginx
	PATH=$PATH:$PWD/build/nginx/usr/sbin \
		stage 'real web servers' processes gcc tests/soak/soak_web_servers.py -rfEsP
}

# Late programs mostly sleep, so many run at once. The marker `timed` skips a test.
late() {
	local version SYSTEM_SECONDS=7200
	stage 'build with gcc' build gcc gcc '' all library-tests benchmarks
	for version in $(scripts/released.sh --tested); do
		stage "build $version" run scripts/released.sh "$version"
	done
	stage 'nginx' unpack_nginx
	stage 'promtool' unpack_promtool
	PATH=$PATH:$PWD/build/nginx/usr/sbin stage 'process tests with late programs' with_hosts \
		processes gcc --late tests/{system,hostile,compat} -n $((WORKERS * 3))
	stage 'the page with late programs' with_hosts \
		processes gcc --late tests/browser -n "$(nproc)"
}

# The tests run unchanged, in the source tree of the release. Its plugin chooses
# those of the manual and the examples.
released() {
	local version source
	version=$(scripts/released.sh --list | tail -n 1)
	source=build/released/$version
	stage 'build with gcc' build gcc gcc '' all
	stage "build $version" run scripts/released.sh "$version"
	stage 'nginx' unpack_nginx
	stage 'promtool' unpack_promtool
	PATH=$PATH:$PWD/build/nginx/usr/sbin:$PWD/build/promtool/usr/bin \
		PYTHONPATH=$PWD/tests/compat \
		stage "the manual of $version" \
		processes gcc "$source/tests/system" -p expected_differences -rfEx -n $WORKERS
}

# This makes the archives that tests/compat/saved lacks. Commit them.
stored() {
	local version
	stage 'build with gcc' build gcc gcc '' all
	for version in $(scripts/released.sh --list); do
		stage "build $version" run scripts/released.sh "$version"
	done
	SEEDPEER_EVERY_RELEASE=yes stage 'what each release stores' with_hosts \
		processes gcc tests/compat/test_stored_*.py -n $WORKERS
}

pip() {
	stage 'build with gcc' build gcc gcc '' all
	SEEDPEER_SLOW=$SLOW stage 'pip install' \
		processes gcc tests/soak/soak_pip.py
}

asan() {
	asan_build
	SEEDPEER_SLOW=$SLOW stage 'process tests (asan)' \
		processes asan tests/system tests/hostile -m 'not slow' -n $WORKERS
}

tsan() {
	tsan_build
	SEEDPEER_SLOW=$SLOW stage 'process tests (tsan)' \
		processes tsan tests/system tests/hostile -m 'not slow' -n $WORKERS
}

# tortured NAME SETUP: 15 minutes, with the programs of that build.
tortured() {
	SEEDPEER_BIN=build/$1/bin run "${wrap[@]}" "$python" \
		tests/torture/torture.py --minutes 15 --slow $SLOW --setup "$2" &&
		nothing_left
}

torture() {
	asan_build
	stage 'torture, daemons (asan)' tortured asan daemons
	stage 'torture, members (asan)' tortured asan members
	stage 'torture, consumers (asan)' tortured asan consumers
	tsan_build
	stage 'torture, daemons (tsan)' tortured tsan daemons
	stage 'torture, members (tsan)' tortured tsan members
}

storm() {
	stage 'build with gcc' build gcc gcc '' all
	stage 'promtool' unpack_promtool
	# Each plan has a time limit of its own.
	SYSTEM_SECONDS=0 stage 'all features under faults' \
		processes gcc tests/soak/soak_storm.py --no-skips -n $(($(nproc) * 5 / 2))
}

faults() {
	stage 'fault injection' run scripts/inject.sh --noise 200
}

fuzzing() { stage 'fuzzing' run scripts/fuzz.sh 600; }

networks() {
	plain
	stage 'simulated networks' simulated gcc --from 1000 1000
	stage 'simulated values' simulated gcc --values --from 1000 1000
}

# Shows the figures that differ from the page; a difference is not a failure.
figures() {
	plain
	mkdir -p build/measured
	cp docs/results.md build/measured/
	stage 'the figures of the simulator' run scripts/measure.py \
		--sim build/gcc/sim --out build/measured
	diff -U0 docs/results.md build/measured/results.md || :
}

coverage() { stage 'coverage' run scripts/coverage.sh; }
systemd() { stage 'machines with systemd' run scripts/systemd.sh; }
fresh() {
	stage 'a fresh machine' run scripts/fresh.sh
	stage 'a user without sudo' run scripts/fresh.sh --no-sudo
}

podman() {
	stage 'what Podman needs' run scripts/deps.sh --podman
	stage 'containers from the shipped files' run scripts/podman.sh
}

platforms() {
	local arch make=(make -s -j"$(nproc)" 'CFLAGS=-O0 -pipe' PURE_CFLAGS=-O1 WERROR=1)
	stage 'build with musl' run scripts/musl.sh "${make[@]}" BUILD=build/musl BIN=build/musl/bin
	# As with sanitizers, the factor also skips the tests in which Python loads the library.
	SEEDPEER_SLOW=2 stage 'the command line with musl' processes musl -n $WORKERS \
		tests/system/{setup/test_command_line,deploy/test_deploy_command_line,files/test_files}.py
	for arch in arm64 armhf; do
		stage "build for $arch" run scripts/cross.sh $arch \
			"${make[@]}" BUILD=build/$arch BIN=build/$arch/bin all unit
	done
	stage 'build with gcc' build gcc gcc '' all
	stage 'ARM under qemu' processes gcc tests/soak/soak_platforms.py -n $((WORKERS / 2))
	stage 'the two commands on i386' run scripts/fresh.sh --release testing --i386 \
		'./scripts/demo.sh && ./scripts/test.sh'
	stage 'the packages of each system' processes gcc tests/soak/soak_cross_packages.py
}

[ $# != 0 ] || set -- "${PARTS[@]}"
for part in "$@"; do
	$part
done
summary
