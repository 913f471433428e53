# A queue of stages that run one at a time, at a low priority, while other
# stages run in the foreground. Sourced by stages.sh.
#
# Stage N writes its output to $logs/background.N and then its exit status to
# $logs/background.N.status. Its processes carry a mark of their own, so that
# nothing_left does not report them.
# shellcheck shell=bash disable=SC2154 # stages.sh sets logs

background_names=()
background_pids=() # each leads a process group
awaited=0          # the number of stages already reported

background_done() { [ -s "$logs/background.$1.status" ]; }
background_passed() { grep -qsx 0 "$logs/background.$1.status"; }

# background_job N COMMAND...: the subshell of stage N.
background_job() {
	local index=$1 code=0
	shift
	set +m
	until [ "$index" = 0 ] || background_done $((index - 1)); do
		kill -0 $$ || return
		# It leaves no status if it is killed, or if the disk is full.
		! has_ended "${background_pids[index - 1]}" || break
		sleep 0.5
	done
	("$@") || code=$?
	echo $code >"$logs/background.$index.status"
}

# background NAME COMMAND...: queues a stage. It must not depend on timing, and
# the variables that it sets are lost.
background() {
	local index=${#background_pids[@]}
	background_names+=("$1")
	SPTEST_MARK=$SPTEST_MARK-background background_job "$index" "${@:2}" \
		</dev/null >"$logs/background.$index" 2>&1 &
	background_pids+=($!)
	renice 10 -g $! >/dev/null 2>&1 || :
}

# background_result N: waits for stage N and prints its output.
background_result() {
	if ! background_done "$1"; then
		# Only a privileged user can restore the priority.
		renice "$(nice)" -g "${background_pids[$1]}" >/dev/null 2>&1 || :
		wait "${background_pids[$1]}" || :
	fi
	cat "$logs/background.$1"
	background_passed "$1"
}

# await [NAME]: reports the queued stages up to NAME, or all of them.
await() {
	local name
	for name in "${background_names[@]:awaited}"; do
		stage "$name (background)" background_result $awaited
		awaited=$((awaited + 1))
		[ "$name" != "${1-}" ] || break
	done
}

# after NAME COMMAND...: awaits that stage, and runs the command if it has passed.
after() {
	await "$1"
	if background_passed $((awaited - 1)); then "${@:2}"; fi
}

# Ends the run if a queued stage has failed.
check_background() {
	local index
	for index in "${!background_pids[@]}"; do
		if background_done "$index" && ! background_passed "$index"; then
			stage "${background_names[index]} (background)" \
				background_result "$index"
		fi
	done
}

# SIGTERM comes first, so that make deletes incomplete files.
stop_background() {
	local index SPTEST_MARK=$SPTEST_MARK-background
	export -n SPTEST_MARK
	for index in "${!background_pids[@]}"; do
		! background_done "$index" || continue
		disown "${background_pids[index]}" # no "Terminated" notice
		kill -TERM -- "-${background_pids[index]}"
	done
	wait_for 3 none_marked || marked | xargs -r kill -KILL
} 2>/dev/null
