# shellcheck shell=bash
# Follows "Logging in with ssh" in docs/remote.md, as ann on the server alpha, with two shops behind
# routers. shop17 lacks openssh-server, and shop18 has Debian 13 and runs an sshd of its own.
# Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

SSH_TARGET=/usr/share/seedpeer/ssh.target

# ssh_recipe SELECTION: those lines of the recipe that this script of sed prints.
ssh_recipe() { recipe 'Logging in with ssh' remote | sed -n "s/shop7/shop17/; $1" | found 'ssh recipe'; }

deploy_the_sshd() { as_ann "$(ssh_recipe '/^seedpeer-deploy push/p')"; }

# listening HOST: its TCP ports, in hex.
listening() {
	on "$1" 'cat /proc/net/tcp*' | awk '$4 == "0A" { sub(/.*:/, "", $2); print $2 }' | sort -u
}

opened_no_port() {
	listening shop17 | diff "$WORK/ports" -
	on shop17 '! journalctl -b | grep -F "Server listening on"'
}

ssh_reaches() { as_ann "ssh $1 hostname" | grep -x "$1"; }

# ssh_fails PATTERN COMMAND: ann's ssh or scp gives up, and says this.
ssh_fails() { ! as_ann "$2" && grep -q "$1" "$WORK/said"; }

# remove_openssh_server HOST: apt can install it again, from a local repository.
remove_openssh_server() {
	mkdir "$WORK/$1/opt/apt"
	(cd "$WORK/$1/opt/apt" && apt-get -qq download openssh-{server,sftp-server,client})
	on "$1" 'dpkg --purge openssh-server openssh-sftp-server
		cd /opt/apt
		for deb in *.deb; do
			mv "$deb" "${deb%%_*}.deb"; deb=${deb%%_*}.deb
			dpkg-deb -f $deb
			printf "%s\n" "Filename: ./$deb" "Size: $(stat -c %s $deb)" \
				"SHA256: $(sha256sum <$deb | cut -c 1-64)" ""
		done >Packages
		echo "deb [trusted=yes] file:/opt/apt ./" >/etc/apt/sources.list
		journalctl --rotate --vacuum-time=1us --quiet'
}

configure_ssh() {
	as_ann "$(saved remote 'Logging in with ssh' 1 '>.ssh/config')
		printf '%s\n' 'Host *' 'BatchMode yes' 'StrictHostKeyChecking accept-new' >>.ssh/config"
}

install_trixie_base() {
	local base=$WORK/base-trixie packages=systemd,systemd-sysv,dbus,openssh-server,openssh-client,procps
	packages+=,libpam-systemd,libcjson1,libinih1,libsodium23,libmicrohttpd12t64,libedit2,libsqlite3-0,libzstd1
	[ -d "$base" ] || scripts/debootstrap.sh trixie "$packages" "$base"
	configure_other_base base-trixie
}

# open_shops_with PACKAGE: shop18 has Debian 13 if the host has 12, whose package runs on both.
open_shops_with() {
	local host
	local -A BASES=()
	if grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
		install_trixie_base
		# shellcheck disable=SC2034 # create reads it
		BASES[shop18]='base-trixie'
	fi
	new_machines alpha
	install_package alpha "$1"
	on alpha "$(guide 2 | sed -n '1s/alpha beta gamma/alpha/p')"
	set_up_agents
	for host in shop17 shop18; do
		create_behind_router $host
		join_with $host "$1"
	done
	await_agents
	configure_ssh
}

open_shops_for_ssh() {
	open_shops_with "$package"
	remove_openssh_server shop17
	listening shop17 >"$WORK/ports"
	on_all '[ "$(systemctl is-enabled seedpeer-ssh.socket)" = disabled ]; [ ! -e /run/seedpeer-ssh ]'
}

# start_following HOST: ann's last command of the recipe, which ends with the file ~ann/ended.HOST.
start_following() {
	local command
	command=$(ssh_recipe '/ journalctl /p' | sed "s/shop17/$1/")
	as_ann "rm -f {ended,followed}.$1; { $command || touch ended.$1; } &>followed.$1 &"
	eventually on alpha "test -s ~ann/followed.$1"
	is_following "$1"
}

is_following() {
	local line=line-$EPOCHREALTIME
	on "$1" "logger $line"
	eventually on alpha "grep -q $line ~ann/followed.$1"
}

stops_following() { eventually test -e "$WORK/alpha/home/ann/ended.$1"; }

# fail_to_deploy: without a public key, and without a source of the package.
fail_to_deploy() {
	fails_with 'prepare: .*has no public key' push $SSH_TARGET /etc/hostname
	on shop17 'mv /etc/apt/sources.list .; : >/etc/apt/sources.list'
	fails_with 'shop17 .*prepare: .*openssh-server' deploy_the_sshd
	on shop17 '[ ! -e /etc/ssh/sshd_not_to_be_run ]; [ ! -e /run/seedpeer-ssh ]; mv sources.list /etc/apt'
}

use_ssh_and_scp() {
	eventually ssh_reaches shop17
	timed scp as_ann "$(ssh_recipe '/^scp /p')"
	cmp "$WORK"/{alpha/home/ann,shop17/usr/lib}/os-release
	as_ann 'head -c 20M /dev/urandom >big; scp big shop17:; scp shop17:big back; cmp big back
		ssh -tt shop17 tty | grep /dev/pts/'
	as_ann 'LANG=C.UTF-8 ssh shop18 locale charmap' | grep -x UTF-8
	fails_with '^root' as_ann 'ssh shop17 "id -un; exit 1"'
	opened_no_port
}

admit_only_the_keys() {
	ssh_fails 'denied (publickey)\.' 'ssh -o IdentitiesOnly=yes -i ci shop17 true'
	on shop17 'useradd -m bob'
	ssh_fails 'denied (publickey)\.' 'ssh bob@shop17 true'
	on shop17 'runuser -u bob -- test ! -w /run/seedpeer-ssh'
	on shop17 'usermod -aG seedpeer bob
		! runuser -u bob -- seedpeer-peer connect ssh --machine shop18 &>said; grep "queries = group" said'
}

# log_in_from_a_laptop: shop18 stands in for it, and reaches alpha with ordinary ssh.
log_in_from_a_laptop() {
	cp "$WORK/alpha/home/ann/.ssh/id_ed25519" "$WORK/shop18/root/ann.key"
	sed 's/seedpeer-peer/ssh alpha &/' "$WORK/alpha/home/ann/.ssh/config" >"$WORK/shop18/root/laptop"
	on shop18 'ssh -F laptop -o UserKnownHostsFile=known -i ann.key shop17 hostname | grep -x shop17'
}

# keep_the_own_sshd: stopping that one removes /run/sshd, which ours needs too.
keep_the_own_sshd() {
	ssh_reaches shop18
	on shop18 '[ ! -e /etc/ssh/sshd_not_to_be_run ]'
	on alpha 'ssh shop18 true'
	on shop18 'systemctl stop ssh; [ ! -e /run/sshd ]'
	ssh_reaches shop18
}

survive_a_burst() {
	on shop17 'for i in {1..250}; do socat -u /dev/null UNIX:/run/seedpeer-ssh || :; done 2>/dev/null'
	eventually ssh_reaches shop17
}

survive_a_reboot() {
	shut_down shop17
	boot shop17
	eventually ssh_reaches shop17
	opened_no_port
}

finish_an_interrupted_installation() {
	on shop17 'cp /etc/ssh/sshd_not_to_be_run .; dpkg --purge openssh-server; mv sshd_not_to_be_run /etc/ssh
		dpkg --unpack /opt/apt/openssh-server.deb'
	deploy_the_sshd
	as_ann 'ssh-keygen -R shop17'
	ssh_reaches shop17
}

# roll_back_from_a_shell: the terminal hangs up on dpkg when the daemon restarts, and must not do so
# earlier. Like sudo, `su -` hides from the package's scripts that they run in such a shell.
roll_back_from_a_shell() {
	install_package shop17 "$(released_package "$latest")" :
	start_following shop17
	as_ann 'ssh -tt shop17 "su - -c \"dpkg -i seedpeer_*.deb\""' || :
	stops_following shop17
	eventually on shop17 'dpkg --configure -a'
	on shop17 "seedpeer-peer --version | grep -F $latest"
	eventually on alpha 'seedpeer-peer query ping --machine shop17'
}

# go_back_and_upgrade: 0.17.0 offers no sshd without an entry in [queries].
go_back_and_upgrade() {
	roll_back_from_a_shell
	if [ "$latest" = 0.17.0 ]; then
		ssh_fails no-handler 'ssh shop17 true'
	else
		eventually ssh_reaches shop17
	fi
	install_package shop17 "$package" 'dpkg -i seedpeer_*.deb'
	eventually ssh_reaches shop17
	opened_no_port
	on shop17 'systemctl --failed; systemctl is-system-running'
}

# upgrade_beside_a_shell: the shell ends, but what it has detached goes on.
upgrade_beside_a_shell() {
	as_ann 'ssh shop17 "setsid sleep 601 &>/dev/null </dev/null &"'
	start_following shop17
	install_package shop17 "$package" 'dpkg -i seedpeer_*.deb'
	stops_following shop17
	eventually ssh_reaches shop17
	on shop17 'pgrep -xf "sleep 601"; systemctl is-system-running'
}

# change_keys_and_end_the_access: ann is logged in to both shops, and no daemon may restart.
change_keys_and_end_the_access() {
	local host pids='systemctl show -p MainPID "seedpeer-peer@*" "seedpeer-seed@*" | sort'
	on_all "$pids >pids"
	for host in shop17 shop18; do
		start_following $host
		as_ann "ssh -o IdentitiesOnly=yes -i spare $host true"
	done
	push $SSH_TARGET .ssh/id_ed25519.pub
	for host in shop17 shop18; do
		ssh_fails 'denied (publickey)\.' "ssh -o IdentitiesOnly=yes -i spare $host true"
		ssh_reaches $host
		is_following $host
	done
	push $SSH_TARGET --remove
	for host in shop17 shop18; do
		stops_following $host
		# Root may always connect, so the shop itself must refuse.
		on alpha "! seedpeer-peer connect ssh --machine $host &>said; grep no-handler said"
	done
	on_all "$pids | diff pids -; [ ! -e /etc/seedpeer/ssh-keys ]"
}

purge_the_sshd() {
	on shop17 'dpkg --remove seedpeer; [ ! -e /run/seedpeer-ssh ]; systemctl is-system-running
		dpkg --purge seedpeer; ! find /etc/ssh /etc/systemd -name "seedpeer*" | grep .'
}

shells() {
	open_shops_for_ssh
	fail_to_deploy
	timed 'the deployment of the sshd' deploy_the_sshd
	use_ssh_and_scp
	admit_only_the_keys
	log_in_from_a_laptop
	keep_the_own_sshd
	survive_a_burst
	finish_an_interrupted_installation
	survive_a_reboot
	go_back_and_upgrade
	upgrade_beside_a_shell
	change_keys_and_end_the_access
	purge_the_sshd
}
