#!/usr/bin/env bash
# Runs the commands of the manual in containers with systemd and the Debian package.
# While the network changes, every machine publishes, and a hook records messages.
#
# usage: scripts/systemd.sh [SCENARIO...]    all of them by default
#   setup        two commands each, key rotation, a repeated setup, reboot, a late network
#   daily_use    queries, a value rollout, a file, metrics, a machine that is off
#   rollouts     an nginx site with a canary, bad sites, readers, encryption, signatures
#   maintenance  machines and seeds come and go, a message is erased, backup, purge
#   router       a machine behind NAT joins, takes part in rollouts, and reboots
#   upgrade_0_2  a manual setup of 0.2.0, a rolling upgrade, --init and --join, reboot
#   upgrade_0_3  the same after the --init and --join of 0.3.0
#   one_seed     only the first machine is a seed
#
# Needs root, Debian, debootstrap and nft. The machines and their logs stay in
# build/systemd. exit status: 0 passed, 1 failed, 2 usage error.
# shellcheck disable=SC2016 # the shells in the containers expand them
set -Eeuo pipefail
[ "$(uname -s)" = Linux ] || { echo 'Seed and Peer runs on Linux only' >&2; exit 1; }
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
PATH=$PATH:/usr/sbin:/sbin
umask 022
. scripts/containers.sh

# section PAGE HEADING: its text, up to the next heading.
section() {
	awk -v heading="$2" '/^#/ { inside = $0 ~ "^#+ " heading "$" } inside' "docs/$1.md"
}

# documented PAGE HEADING N: the Nth block of commands.
documented() {
	section "$1" "$2" | awk -v n="$3" '
		{ before = command; command = sub(/^ +# /, "") || continued }
		{ continued = command && /&&$/ }
		command && (block += !before) == n' | grep . ||
		echo "echo 'docs/$1.md: no block $3 in $2'; false"
}

# listing TEXT: the indented block after the line of docs/rollouts.md that has this text.
listing() {
	awk -v text="$1" 'found && sub(/^    /, "") { print; begun = 1; next }
		begun { exit }
		index($0, text) { found = 1 }' docs/rollouts.md | grep .
}

guide() { documented operating 'Three machines' "$1"; }

maintain() { documented maintenance "$1" "$2"; }

# install_package HOST FILE [COMMAND]
install_package() {
	rm -f "$WORK/$1"/root/*.deb
	cp "$2" "$WORK/$1/root"
	on "$1" "${3-$(guide 1)}"
}

machines_with() {
	local host
	new_machines alpha beta gamma
	for host in "${HOSTS[@]}"; do
		install_package "$host" "$1"
	done
}

add_hook() {
	on_all 'cd /etc/seedpeer
		printf "#!/bin/sh\ngrep . >>/var/lib/seedpeer/received\n" >on-message
		chmod 755 on-message
		printf "[hooks]\nmessage = /etc/seedpeer/on-message\n" >>config.ini
		systemctl reload seedpeer-peer@any'
}

# start_traffic LABEL: ~/sent lists the acknowledged messages.
start_traffic() {
	on_all 'cat >publish <<-"END"
		while sleep 0.2; do
			message=$HOSTNAME-$1-$((++n))
			seedpeer-peer --send "$message" && echo "$message" >>/root/sent
		done
		END
		touch sent
		systemd-run --quiet --unit traffic bash /root/publish '"$1"
	await_traffic
}

await_traffic() {
	on_all 'wc -l <sent >count'
	eventually on_all '[ "$(wc -l <sent)" -ge $(($(cat count) + 5)) ]'
}

# has_all FILE: prints the acknowledged messages that it lacks.
has_all() { [ -s "$1" ] && ! grep -vxFf "$1" "$WORK"/*/root/sent; }

check_delivery() {
	local host received
	on_all 'seedpeer-peer --receive --wait 3 >stored'
	for host in "${HOSTS[@]}"; do
		received=$WORK/$host/var/lib/seedpeer/received
		eventually has_all "$received"
		has_all "$WORK/$host/root/stored"
		echo "== $host: all $(cat "$WORK"/*/root/sent | wc -l) messages;" \
			"the hook repeated $(grep -vx hello "$received" | sort | uniq -d | wc -l)"
	done
}

check_network() {
	eventually on_all 'seedpeer-peer --query ping --expect 3'
	on_all "$(guide 3); seedpeer-peer --check"
	on alpha 'seedpeer-peer --trace hello'
	on beta 'id ann &>/dev/null || useradd -m -G seedpeer ann'
	on beta "runuser -l ann -c 'set -e; $(guide 3 | grep -vw query); seedpeer-peer --check'"
}

reboot_and_check() {
	shut_down_all
	boot alpha beta gamma
	start_traffic rebooted
	on_all 'systemctl stop traffic'
	check_delivery
	check_network
}

rotate_key() {
	local step
	on alpha "install -m 600 /etc/seedpeer/key old.key
		$(documented security 'Key rotation' 1)
		scp new.key beta:; scp new.key gamma:"
	on alpha 'seedpeer-peer --list --set security.key_file=old.key'
	for step in 2 3 4; do
		on_all "$(documented security 'Key rotation' $step)"
		await_traffic
	done
	on alpha '! seedpeer-peer --list --set security.key_file=old.key'
}

# A repeated setup changes no file. It restarts the services whose files are newer
# than they are, so a second repetition must restart none.
repeat_setup() {
	local files='sha256sum /etc/seedpeer/{key,config.ini}'
	local pids='systemctl show -p MainPID "seedpeer-*" | sort'
	on_all "$files >files"
	on alpha "$(guide 2)"
	on_all "$pids >pids"
	on alpha "$(guide 2)"
	on_all "$files | diff files -; $pids | diff pids -"
}

# At first the peer reaches only the seed of its own machine, over loopback.
start_before_the_network() {
	on gamma 'networkctl down host0; systemctl restart seedpeer-peer@any'
	eventually on gamma 'seedpeer-seed --to list | grep -F 127.0.0.1'
	on gamma 'networkctl up host0'
	eventually on_all 'seedpeer-peer --members | grep -F 192.0.2.3:4000'
	check_network
}

# The first entry of [queries] in the manual, and two of our own.
try_queries() {
	on_all "cd /etc/seedpeer
		printf '#!/bin/sh\\nsleep 600 &\\necho started\\n' >start-server
		chmod 755 start-server
		printf '%s\\n' '[queries]' '$(grep -m1 -A1 '^ *\[queries]$' docs/queries.md | sed '1d; s/^ *//')' \\
			'memory = grep MemTotal /proc/meminfo' 'slow = sleep 300' \\
			'server = /etc/seedpeer/start-server' >>config.ini
		systemctl reload seedpeer-peer@any"
	eventually on_all 'seedpeer-peer --query memory --all --expect 3'
	on alpha 'seedpeer-peer --query load --all | grep -cE " ok +[0-9]+\.[0-9]+ " | grep -x 3'

	on alpha 'systemd-run --quiet --unit asker seedpeer-peer --query slow --all --wait 200'
	eventually on_all 'pgrep -xf "sleep 300"'
	on alpha 'systemctl kill --signal INT --kill-who main asker'
	eventually on_all '! pgrep -xf "sleep 300"'

	on alpha 'seedpeer-peer --query server --all --expect 3; sleep 2'
	on_all 'pgrep -xf "sleep 600"'
}

rollout() { documented operating 'Rolling out a value' "$1"; }

# took VERSION: the command that finds the output of the rollout's hook.
took() { echo "grep -r 'hook value: .*version $1' /var/log/seedpeer"; }

roll_out_a_value() {
	on_all "$(rollout 1)"
	on beta "$(rollout 2)"
	eventually on_all "$(took 42)"
	on_all 'seedpeer-peer --get app.version | grep -x 42'
}

# bob is in the daemon's group, and can read neither the key nor state_dir.
share_a_file() {
	local sum bob='runuser -u bob --'
	on_all "useradd -m -G seedpeer bob
		$bob test ! -r /etc/seedpeer/key; $bob test ! -x /var/lib/seedpeer"
	sum=$(on alpha 'cd /srv; head -c 40M /dev/urandom >app.bin; sha256sum app.bin')
	on alpha "cd /srv; $bob seedpeer-peer upload app.bin --confirm --all --expect 3"
	on_all "cd ~bob; $bob seedpeer-peer files | grep '^app.bin .* 100%'
		$bob seedpeer-peer download app.bin; sha256sum -c <<<'$sum'"
	on beta "cd ~bob; seq 100000 | $bob seedpeer-peer upload - numbers"
	eventually on_all "cd ~bob; $bob seedpeer-peer download numbers - | cmp - <(seq 100000)"
	on alpha "seedpeer-peer delete --matching 'file~>' --confirm --all --expect 3"
	on_all 'ls -A /var/lib/seedpeer/peer-any/files | diff /dev/null -'
}

metric() { echo "curl -fsS http://127.0.0.1:9464/metrics | grep -E '^$1'"; }

serve_metrics() {
	local name names
	on_all "$(documented monitoring Prometheus 1)"
	names=$(section monitoring Prometheus | grep '^|' | grep -oE 'seedpeer_\w+(\{[^}]*\})?')
	for name in $names; do
		eventually on alpha "$(metric "${name//[\{\}]/.}[ {]")"
	done
	on alpha "$(documented monitoring 'See the network' 1)
		curl -fsS http://127.0.0.1:9464/ >page"
	eventually on alpha "$(documented monitoring 'See the network' 2)"
	echo "== all $(wc -w <<<"$names") metrics of the alerts exist"
}

# check_env_file FILE COMMAND...: each command must name a wrong setting in FILE.
check_env_file() {
	local command file=/etc/seedpeer/$1
	on alpha "touch $file; cp $file good.env; echo SEEDPEER_LOG_LEVEL=loud >>$file"
	for command in "${@:2}"; do
		on alpha "if $command &>said; then exit 1; fi; grep SEEDPEER_LOG_LEVEL said"
	done
	on alpha "cp good.env $file; $2"
}

bare_peer() {
	on alpha 'if timeout 10 seedpeer-peer &>said; then exit 1; fi
		cat said; grep -qE "seedpeer-peer (--)?(to|status|send)" said; systemctl is-active seedpeer-peer@any'
}

stop_the_peer() {
	on alpha 'seedpeer-peer --doctor; systemctl stop seedpeer-peer@any
		if seedpeer-peer --doctor >said; then exit 1; fi
		grep "^wrong.*peer@any" said; systemctl start seedpeer-peer@any'
	eventually on_all 'seedpeer-peer --doctor; seedpeer-peer --query ping --all'
}

switch_a_machine_off() {
	local unit
	shut_down gamma
	eventually on_all "$(metric 'seedpeer_machines_absent 1$')"
	on_all 'seedpeer-peer --members --all | grep "gamma.*absent"
		if seedpeer-peer --query ping --all >said; then exit 1; fi
		grep "gamma.*absent" said'
	for unit in seed@node1 peer@any; do
		on alpha "journalctl -u seedpeer-$unit -o cat | grep -E ' leave .*gamma'"
	done
	on alpha "$(documented monitoring 'Why is it gone[?]' 1); $(documented monitoring 'Why is it gone[?]' 2)"
	on alpha 'seedpeer-peer --put app.version 43 --confirm'
	on alpha 'seedpeer-peer --forget gamma'
	eventually on_all "$(metric 'seedpeer_machines_absent 0$'); seedpeer-peer --query ping --all"
	boot gamma
	eventually on gamma "$(took 43)"
	check_network
}

add_a_machine() {
	create delta
	boot delta
	install_package delta "$package"
	on alpha "$(maintain 'Adding a machine' 1)"
	on delta 'seedpeer-peer --get kept | grep -x before
		seedpeer-peer --receive --count 1 --wait 10 | grep -x secret'
}

# delta becomes a seed in the place of gamma, which remains as a peer.
replace_a_seed() {
	local seeds='systemctl list-units --plain --no-legend --all "seedpeer-seed@*"'
	on alpha "$(maintain 'Replacing a seed' 1)"
	on_all 'grep -q delta:5345 /etc/seedpeer/config.ini; ! grep gamma:5345 /etc/seedpeer/config.ini'
	on delta "$seeds | grep -w running"
	on gamma "! $seeds | grep -w running"
	on gamma '! ls /etc/systemd/system/*.wants | grep seedpeer-seed@'
	eventually on_all 'seedpeer-peer --doctor; seedpeer-peer --query ping --all --expect 4'
}

remove_a_machine() {
	on gamma "$(maintain 'Removing a machine' 1)"
	on alpha "$(maintain 'Removing a machine' 2)"
	shut_down gamma
	eventually on_all 'seedpeer-peer --query ping --all --expect 3'
}

remove_a_message() {
	on_all "$(maintain Logs 1); $(maintain Logs 2)"
	on_all "grep -rq secret /var/lib/seedpeer; $(maintain 'Removing a message' 1)"
	on_all "$(maintain 'Removing a message' 2)"
	eventually on_all 'seedpeer-peer --query ping --all --expect 3'
	on_all 'seedpeer-peer --get kept | grep -x before; ! grep -r secret /var/{lib,log}/seedpeer'
}

# purge HOST: apt must name what it leaves, and the manual removes that too.
purge() {
	on "$1" "{ $(maintain Uninstalling 1); } 2>&1 | tee said
		grep -q /etc/seedpeer/key said; grep -q /etc/seedpeer/join said
		! pgrep -u seedpeer"
	on "$1" '! find /etc /run /usr/{bin,share} /var/{lib,log} -name "seedpeer*" | grep .'
}

# alpha is restored while no other machine runs, so its value is from the backup.
back_up_and_restore() {
	on alpha "$(maintain 'Backup and restore' 1); seedpeer-peer --values --json >values.jsonl"
	on beta 'seedpeer-peer --put kept after --confirm --all'
	shut_down beta delta
	purge alpha
	install_package alpha "$package"
	on alpha "$(maintain 'Backup and restore' 2)
		systemctl is-enabled seedpeer-{seed@node1,peer@any}
		seedpeer-peer --get kept | grep -x before"
	boot beta delta
	eventually on_all 'seedpeer-peer --doctor; seedpeer-peer --get kept | grep -x after'
	on alpha "$(maintain 'Backup and restore' 3)"
	eventually on alpha "$(took 42)"
	on alpha 'seedpeer-peer --put --json <values.jsonl'
	eventually on_all 'seedpeer-peer --get kept | grep -x before'
}

recipe() { documented rollouts "$1" "$2"; }

prepare_web_servers() {
	local host file
	for host in "${HOSTS[@]}"; do
		for file in /etc/seedpeer/on-site /etc/systemd/system/site.service \
			/usr/local/sbin/install-site; do
			listing "\`$file\`" >"$WORK/$host$file"
		done
	done
	on_all "$(recipe 'Preparing the web servers' 1)"
	on beta "$(recipe 'Preparing the web servers' 2)"
	on alpha "$(recipe 'Preparing the web servers' 3)"
	on gamma "$(recipe 'Preparing the web servers' 3)"
	on alpha 'openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost \
			-keyout key.pem -out cert.pem 2>/dev/null
		scp cert.pem beta:; scp cert.pem gamma:'
	await_machines
}

await_machines() { eventually on_all 'seedpeer-peer --query ping --all --expect 3'; }

# write_site VERSION [SED-SCRIPT]
write_site() {
	listing 'this `site.conf`' | sed "s/version 1/version $1/; ${2-}" >"$WORK/alpha/root/site.conf"
}

# roll_out [FILE COMMAND]: packs the site, lets COMMAND turn it into FILE, and rolls that out.
# The output is also in $WORK/said.
roll_out() {
	local commands
	commands=$(recipe 'Rolling out a site' 1)
	on alpha "$(head -n 1 <<<"$commands"); ${2-}
		$(sed "1d; s/site.tar/${1-site.tar}/" <<<"$commands")" 2>&1 | tee "$WORK/said"
}

# fails_with PATTERN [FILE COMMAND]: the rollout fails, and prints a matching line.
fails_with() {
	if roll_out "${@:2}"; then
		die "a rollout succeeded instead of reporting: $1"
	fi
	grep -q "$1" "$WORK/said"
}

# serves VERSION: the command that checks the site and its certificate.
serves() { echo "curl -fsS --cacert cert.pem https://localhost/ | grep -x 'version $1'"; }

# nginx -t rejects the first site. It accepts the second, whose port belongs to sshd.
stop_at_the_canary() {
	write_site 2 s/listen/lisen/
	fails_with 'beta.* failed.*unknown directive "lisen"'
	on_all "$(serves 1)"
	write_site 2 s/443/22/
	fails_with 'beta.* failed.*Address already in use'
	on_all "$(serves 1); seedpeer-peer --get web.site >current; tar -xOf current site.conf | grep 443"
	on beta 'systemctl restart nginx'
	on beta "$(serves 1)"
	shut_down beta
	boot beta
	on beta "$(serves 1)"
	eventually on alpha "! $(recipe 'Rolling out a site' 2) >said; grep 'beta.* failed' said"
}

# Root follows neither the links and paths of an archive, nor a link in its place.
unpack_safely() {
	write_site 2
	fails_with 'beta.* failed.*key.pem' site.tar 'mkdir links; ln -s /root/key.pem links
		tar -cf site.tar site.conf cert.pem -C links key.pem
		tar -rPf site.tar --transform "s,.*,../../../escaped," cert.pem
		scp key.pem beta:'
	on beta '[ ! -e /escaped ]; [ ! -e /var/escaped ]'
	on alpha 'tar -cf other.tar site.conf cert.pem key.pem; scp other.tar beta:'
	on beta 'runuser -u seedpeer -- ln -sf /root/other.tar /var/lib/seedpeer/site.tar
		if systemctl --quiet restart site; then exit 1; fi
		grep "symbolic links" /run/site.log; rm /var/lib/seedpeer/site.tar'
	on_all "$(serves 1)"
}

catch_up() {
	local version
	shut_down gamma
	for version in 2 3; do
		write_site $version
		fails_with 'gamma.* absent'
		on_all "$(serves $version)"
	done
	boot gamma
	eventually on alpha "$(recipe 'Rolling out a site' 2)"
	on_all "$(serves 3)"
	on gamma '! grep "version 2" /var/lib/site/[ab]/site.conf'
}

read_as_a_user() {
	local user='runuser -u ann --' get
	get=$(listing 'Any user can now' | sed 's/^\$ //')
	on gamma "useradd ann; $(recipe 'Read-only access' 1)"
	await_machines
	on gamma "cd /; $user $get | grep -x off"
	on alpha 'seedpeer-peer --put flags.dark on --confirm --all'
	on gamma "cd /; $user $get | grep -x on
		$user seedpeer-peer --values | grep -c . | grep -x 1
		$user seedpeer-peer --get web.site || echo \$? | tee /root/status; grep -qx 69 /root/status
		for file in /run/site/key.pem /var/lib/{site,seedpeer}/site.tar; do
			[ -s \$file ]; $user test ! -r \$file
		done"
}

restart_one_by_one() {
	on_all "$(recipe 'A rolling restart' 1); cp /run/nginx.pid before"
	eventually on alpha "$(recipe 'A rolling restart' 2)"
	on_all "$(serves 3); ! cmp -s /run/nginx.pid before"
}

# change_hook TEXT: the listing after this text replaces the third line of the original hook.
change_hook() {
	local host
	listing "$1" >"$WORK/lines"
	for host in "${HOSTS[@]}"; do
		listing '`/etc/seedpeer/on-site`' |
			sed -e "3r $WORK/lines" -e 3d >"$WORK/$host/etc/seedpeer/on-site"
	done
}

encrypt_the_site() {
	on_all "$(recipe Secrets 1)" 2>&1 | grep -o 'age1.*' >"$WORK/alpha/root/recipients"
	change_hook "Replace the hook's third line"
	write_site 4
	roll_out site.age "$(recipe Secrets 2)"
	on_all "$(serves 4)"
}

sign_the_site() {
	on alpha "$(recipe 'Signed data' 1)
		for host in alpha beta gamma; do scp signers \$host:/etc/seedpeer; done"
	change_hook 'Copy `signers`'
	write_site 5
	fails_with 'beta.* failed'
	on_all "$(serves 4)"
	roll_out site.signed "$(recipe 'Signed data' 2)"
	on_all "$(serves 5)"
}

# released_package VERSION: prints its path.
released_package() {
	local source
	source=$(scripts/released.sh "$1")
	SEEDPEER_BIN=$source/bin "$source/packaging/debian/build.sh" "$1" "$WORK"
}

upgrade_one_by_one() {
	local host
	add_hook
	start_traffic first
	for host in "${HOSTS[@]}"; do
		install_package "$host" "$package" "$(maintain Upgrading 1)"
		await_traffic
	done
	check_network
	repeat_setup
	reboot_and_check
}

# --- the scenarios

setup() {
	machines_with "$package"
	on alpha "$(guide 2)"
	on alpha "$(guide 3)"
	on_all 'seedpeer-peer --members | grep -w "$HOSTNAME"'
	add_hook
	start_traffic first
	rotate_key
	repeat_setup
	reboot_and_check
	start_before_the_network
}

daily_use() {
	machines_with "$package"
	on alpha "$(guide 2)"
	try_queries
	roll_out_a_value
	share_a_file
	serve_metrics
	check_env_file peer-any.env 'seedpeer-peer --check' 'seedpeer-peer --doctor'
	check_env_file seed-node1.env 'seedpeer-seed --check node1'
	bare_peer
	stop_the_peer
	switch_a_machine_off
}

rollouts() {
	machines_with "$package"
	on alpha "$(guide 2)"
	prepare_web_servers
	write_site 1
	roll_out
	on_all "$(serves 1)"
	stop_at_the_canary
	unpack_safely
	catch_up
	read_as_a_user
	restart_one_by_one
	encrypt_the_site
	sign_the_site
}

maintenance() {
	machines_with "$package"
	on alpha "$(guide 2)"
	on alpha 'seedpeer-peer --put kept before; seedpeer-peer --send --confirm --all secret'
	add_a_machine
	replace_a_seed
	remove_a_machine
	remove_a_message
	roll_out_a_value
	back_up_and_restore
}

router() {
	machines_with "$package"
	on alpha "$(guide 2)"
	create_behind_router delta
	boot delta
	install_package delta "$package"
	on alpha "$(maintain 'Adding a machine' 1)"
	on_all "$(guide 3); seedpeer-peer query ping --all --expect 4"
	on alpha 'seedpeer-peer members --json | grep delta | grep -F "[febf:"'
	roll_out_a_value
	shut_down delta
	on alpha 'seedpeer-peer put app.version 43'
	boot delta
	eventually on delta "$(took 43)"
	eventually on_all 'seedpeer-peer doctor; seedpeer-peer query ping --all --expect 4'
	on delta 'seedpeer-peer put app.version 44 --applied --all --expect 4'
}

upgrade_0_2() {
	machines_with "$(released_package 0.2.0)"
	on alpha 'seedpeer-peer --genkey >key; scp key beta:; scp key gamma:'
	on_all 'install -o seedpeer -m 600 key /etc/seedpeer/key
		printf "%s\n" "[seeds]" {alpha=alpha,beta=beta,gamma=gamma}:5345 \
			"[peer]" "listen=$(hostname -I | cut -d" " -f1):4000" \
			"[security]" key_file=/etc/seedpeer/key \
			"[control]" directory=/run/seedpeer >/etc/seedpeer/config.ini
		systemctl enable --now "seedpeer-seed@$HOSTNAME" seedpeer-peer@any'
	upgrade_one_by_one
}

upgrade_0_3() {
	machines_with "$(released_package 0.3.0)"
	on alpha "$(guide 2 | sed 's,seedpeer-peer ,&--,')" # it has only the options
	upgrade_one_by_one
	on alpha 'seedpeer-peer --put app.version 42 --confirm --all --expect 3'
}

one_seed() {
	machines_with "$package"
	on alpha "$(guide 2 | sed 's/alpha beta gamma/alpha/')"
	add_hook
	start_traffic first
	reboot_and_check
}

SCENARIOS='setup|daily_use|rollouts|maintenance|router|upgrade_0_2|upgrade_0_3|one_seed'
# shellcheck disable=SC2086 # a list of names
[ $# != 0 ] || set -- ${SCENARIOS//|/ }
for scenario in "$@"; do
	if ! [[ $scenario =~ ^($SCENARIOS)$ ]]; then
		echo "usage: scripts/systemd.sh [$SCENARIOS]..." >&2
		exit 2
	fi
done
if [ "$(id -u)" != 0 ] || ! command -v debootstrap >/dev/null; then
	die 'needs root and debootstrap'
fi
trap shut_down_all EXIT
trap 'die "failed in ${FUNCNAME[*]-}, lines $LINENO ${BASH_LINENO[*]}"' ERR
install -d -m 700 "$WORK"
install_base
configure_base
package=$(make -s deb)
for scenario in "$@"; do
	$scenario
	echo "== $scenario passed after $SECONDS s"
done
