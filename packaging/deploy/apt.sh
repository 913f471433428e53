#!/bin/bash
# Upgrades the system's packages with apt, and prints apt's output.
#
# usage: seedpeer-deploy run - --all --wait 1800 --sign KEY <apt.sh
#
# `run` kills its command when --wait ends, which would leave packages half installed.
# So apt runs as the service apt-upgrade, which continues, and keeps its output in LOG.
# exit status: 0 upgraded, 100 apt failed, others if the service was stopped or did not start.
LOG=/var/log/apt-upgrade.log

# The daily update may hold the lock of the package lists. apt cannot wait for that
# lock, so this retries for about ten minutes. Any other error is final.
update_lists() {
	local pause output status
	for pause in 5 10 20 40 80 160 320 last; do
		output=$(apt-get -q --error-on=any update 2>&1)
		status=$?
		echo "$output"
		if [[ $status == 0 || $pause == last || $output != *lists/lock* ]]; then
			return $status
		fi
		sleep "$pause"
	done
}

upgrade() {
	# systemd would count an end by SIGTERM as a success.
	trap 'exit 143' TERM
	# Completes an interrupted installation. If this fails, apt may still repair it.
	dpkg --force-confold --configure -a
	update_lists || exit
	# Waits up to ten minutes for dpkg's lock, and keeps edited configuration files.
	apt-get -qy -o DPkg::Lock::Timeout=600 -o DPkg::Options::=--force-confold --with-new-pkgs upgrade
}

# The service gets the two functions as text, because `run` deletes this file.
# Write $name in them without braces, or systemd replaces it.
# The variables keep debconf from asking questions, and needrestart from restarting services.
run_as_service() {
	local status
	systemd-run --quiet --wait --collect --unit apt-upgrade -p StandardOutput=truncate:$LOG \
		-E DEBIAN_FRONTEND=noninteractive -E NEEDRESTART_SUSPEND=1 \
		bash -c "$(declare -f update_lists upgrade); upgrade"
	status=$?
	cat $LOG
	return $status
}

run_as_service
