#!/usr/bin/env bash
# Runs the commands of the manual in containers with systemd and the Debian package.
# While the network changes, every machine publishes, and a hook records messages.
#
# usage: scripts/systemd.sh [SCENARIO...]    all of them by default
#   setup        two commands each, key rotation, a repeated setup, reboot, a late network
#   daily_use    queries, a value rollout, readers, a file, metrics, a machine that is off
#   recipes      each recipe fails, is installed, changed and removed, on one machine
#   rollouts     every recipe for deployments, with a machine off and one behind NAT
#   recovery     power cuts, reboots and crashes during deployments
#   maintenance  machines and seeds come and go, a message is erased, backup, purge
#   router       a machine behind NAT joins, takes part in rollouts, and reboots
#   lifeline     releases that would cut that machine off are restored
#   reboots      releases that reboot: good ones, a wrong key, a broken and an older agent
#   boots        a broken first upgrade, settings, boots before the router, dpkg in a shell
#   shops        without a login: upgrade, settings, two exclusions and a new seed
#   edges        invited shops post, install and answer, but change nothing; one is excluded
#   conversion   a fleet of 0.17.0 upgrades itself and converts its shops, while one is off
#   commands     run and check behind routers, across reboots, restarts and new keys
#   repairs      without a login: upgrades that are cut, a hung reload, apt, a stopped seed
#   programs     the examples till and office as services, across restarts and an outage
#   workers      receive --exec handles 1,000 messages across 20 stops and kills
#   posts        a shop behind NAT posts readings and nightly backups, across reboots and a purge
#   names        the latest release upgrades itself; then a namesake joins, and a shop gets a new disk
#   databases    readings, metrics, MQTT and 10,000 journal entries, across outages and reboots
#   owners       a server signs prices, a shop behind NAT cannot, and the secret is replaced
#   arrivals     without a login: a hook installs each upload of a file, and reloads nginx
#   shells       ssh and scp to shops with Debian 12 and 13; a rollback, new keys, the removal, a purge
#   everyday     a fleet of 0.17.0 upgrades itself, and replaces its recipes by the shipped targets
#   folders      a writer behind NAT mirrors a folder to nginx on amd64 and i386
#   restrictive  one shop can reach only port 443, and another only an HTTP proxy
#   boards       amd64 and i386: a package for the wrong one is refused, a folder upgrades both
#   systems      this Debian and Debian testing: a package for each, a wrong one, a change of system
#   images       an overlay in RAM and a read-only root: five boots, pushes, a new key
#   libraries    one push upgrades all packages of the latest release, and back
#   unattended   a push upgrades the latest release while its hooks, worker and handlers are busy
#   upgrade_0_2  a manual setup of 0.2.0, rolling upgrades to 0.16.0 and later, init and join, reboot
#   upgrade_0_3  the same after the --init and --join of 0.3.0
#   one_seed     only the first machine is a seed
#
# The servers are behind 1:1 NAT, except with NETWORK=lan and in upgrade_*.
# Needs root, Debian, debootstrap and nft. DEB_BUILD_OPTIONS=noopt builds faster. The
# machines and their logs stay in build/systemd.
# exit status: 0 passed, 1 failed, 2 usage error.
# shellcheck disable=SC2016 # the shells in the containers expand them
set -Eeuo pipefail
[ "$(uname -s)" = Linux ] || { echo 'Seed and Peer runs on Linux only' >&2; exit 1; }
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
PATH=$PATH:/usr/sbin:/sbin
umask 022
. tests/soak/containers/arrivals.sh
. tests/soak/containers/boards.sh
. tests/soak/containers/boots.sh
. tests/soak/containers/commands.sh
. tests/soak/containers/containers.sh
. tests/soak/containers/conversion.sh
. tests/soak/containers/databases.sh
. tests/soak/containers/edges.sh
. tests/soak/containers/everyday.sh
. tests/soak/containers/folders.sh
. tests/soak/containers/images.sh
. tests/soak/containers/libraries.sh
. tests/soak/containers/lifeline.sh
. tests/soak/containers/manual.sh
. tests/soak/containers/names.sh
. tests/soak/containers/owners.sh
. tests/soak/containers/posts.sh
. tests/soak/containers/programs.sh
. tests/soak/containers/recipes.sh
. tests/soak/containers/repairs.sh
. tests/soak/containers/restrictive.sh
. tests/soak/containers/shells.sh
. tests/soak/containers/shops.sh
. tests/soak/containers/systems.sh
. tests/soak/containers/unattended.sh
. tests/soak/containers/workers.sh

# found WHAT: copies its input, and ends the script if that is empty. It sends a signal, because
# the status of a "$(...)" in an argument is ignored, and an empty command would succeed.
found() {
	grep . && return
	echo "${0##*/}: the manual has no $1" >&2
	kill -USR1 $$
	return 1
}
trap 'die "a block of the manual is missing"' USR1

# section PAGE HEADING: its text, up to the next heading of any level. HEADING is a pattern, and
# may match several. A command that is wrapped with backslashes becomes one line.
section() {
	grep -E "^#+ $2\$" "docs/$1.md" | found "section '$2' in $1.md" >/dev/null
	awk -v heading="$2" '/^#/ { inside = $0 ~ "^#+ " heading "$" } inside' "docs/$1.md" |
		sed -E ':join; /^ +[#$] .*\\$/ { N; s/ *\\\n +/ /; t join }'
}

# documented PAGE HEADING N: the Nth block of commands, without their output.
documented() {
	section "$1" "$2" | awk -v n="$3" '
		/^    +[^# ]/ && !continued { next }
		{ before = command; command = sub(/^ +# /, "") || continued }
		{ continued = command && /(&&|\\)$/ }
		command && (block += !before) == n' | found "block $3 in '$2' of $1.md"
}

# guide 1|2|3: the commands that install the package, set up three machines, or check them.
guide() {
	case $1 in
	1) documented operating '1. Install the package' 1 ;;
	2)
		documented operating '2. Create the network' 1
		documented operating '3. Add the other machines' 1
		;;
	3) documented operating '4. Check the network' 1 ;;
	esac
}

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
		$(documented keys 'Key rotation' 1)
		scp new.key beta:; scp new.key gamma:"
	on alpha 'seedpeer-peer --list --set security.key_file=old.key'
	for step in 2 3 4; do
		on_all "$(documented keys 'Key rotation' $step)"
		await_traffic
	done
	on alpha '! seedpeer-peer --list --set security.key_file=old.key'
}

# reload_with_a_credential: on gamma, the same key or an invalid one restarts nothing.
reload_with_a_credential() {
	on gamma 'systemctl show -p MainPID "seedpeer-*" | sort >pids
		systemctl reload "seedpeer-seed@*" "seedpeer-peer@*"
		cp /etc/seedpeer/key good.key; echo typo >>/etc/seedpeer/key
		systemctl reload "seedpeer-seed@*" "seedpeer-peer@*" || : # the status depends on systemd
		cat good.key >/etc/seedpeer/key; sleep 1
		systemctl show -p MainPID "seedpeer-*" | sort | diff pids -'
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
		printf '%s\\n' '[queries]' '$(grep -m1 -A1 '^ *\[queries]$' docs/queries.md | sed '1d; s/^ *//' | found query)' \\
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
	collect_readings alpha # some series exist only where a post was stored
	on beta 'seedpeer-peer post readings 21.5 --machine alpha --confirm --wait 60'
	names=$(grep -oP 'seedpeer_(?!deploy_|machine_)\w+' docs/examples/alerts.yml | sort -u)
	for name in $names; do
		# A new store has too little traffic for an estimate.
		[ "$name" != seedpeer_store_window_seconds ] || continue
		# Only a failing queue has this series.
		[ "$name" != seedpeer_post_queue_trouble ] || continue
		eventually on alpha "$(metric "${name}[ {]")"
	done
	on alpha "$(documented monitoring 'See the network' 1)
		curl -fsS http://127.0.0.1:9464/ >page"
	eventually on alpha "$(documented monitoring 'In a terminal' 1)"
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
	local finding
	finding=$(section symptoms Symptoms | grep -o 'wrong  .*peer@any.*')
	on alpha "seedpeer-peer --doctor; systemctl stop seedpeer-peer@any
		if $(documented symptoms Symptoms 1) >said; then exit 1; fi
		grep -Fx ${finding@Q} said; systemctl start seedpeer-peer@any"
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
	on alpha "$(documented monitoring 'Why is it gone[?]' 1)"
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

join_behind_router() {
	create_behind_router delta
	boot delta
	install_package delta "$package"
	on alpha "$(maintain 'Adding a machine' 1)"
}

# delta becomes a seed in the place of gamma, which remains as a peer.
replace_a_seed() {
	local host seeds='systemctl list-units --plain --no-legend --all "seedpeer-seed@*"'
	for host in delta alpha beta gamma; do
		on $host "$(maintain 'Replacing a seed' 1)"
	done
	on_all 'grep -q delta:5345 /etc/seedpeer/config.ini; ! grep gamma:5345 /etc/seedpeer/config.ini'
	on delta "$seeds | grep -w running"
	on gamma "! $seeds | grep -w running"
	on gamma '! ls /etc/systemd/system/*.wants | grep seedpeer-seed@'
	eventually on_all 'seedpeer-peer --doctor; seedpeer-peer --query ping --all --expect 4'
}

remove_a_machine() {
	purge gamma
	eventually on alpha "$(maintain 'Removing a machine' 2)"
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
	on "$1" "{ $(maintain 'Removing a machine' 1); } 2>&1 | tee said
		grep -q /etc/seedpeer/key said; grep -q /etc/seedpeer/join said
		[ -e /etc/sudoers.d/operators ]; ! pgrep seedpeer"
	on "$1" '! find /etc /run /usr/{bin,share} /var/{lib,log,spool} -name "seedpeer*" | grep .'
}

# alpha is restored while no other machine runs, so its value is from the backup.
back_up_and_restore() {
	on alpha "$(maintain 'Making a backup' 1)
		systemctl is-active seedpeer-deploy; seedpeer-peer --values --json >values.jsonl"
	on beta 'seedpeer-peer --put kept after --confirm --all'
	shut_down beta delta
	purge alpha
	on alpha 'rm /etc/sudoers.d/operators'
	install_package alpha "$package"
	on alpha "$(maintain 'Restoring a backup' 1)
		systemctl is-enabled seedpeer-{seed@node1,peer@any,deploy}
		seedpeer-peer --get kept | grep -x before"
	boot beta delta
	eventually on_all 'seedpeer-peer --doctor; seedpeer-peer --get kept | grep -x after'
	eventually as_ann '! seedpeer-deploy status >status; grep "alpha *edited" status'
	await_agents
	follow Sudoers
	all_applied
	on alpha "$(maintain 'Restoring a backup' 2)"
	eventually on alpha "$(took 42)"
	on alpha 'seedpeer-peer --put --json <values.jsonl'
	eventually on_all 'seedpeer-peer --get kept | grep -x before'
}

# as_ann SCRIPT [HOST]: runs it as the operator, who is not root. The output is also in $WORK/said.
as_ann() {
	on "${2-alpha}" "cd ~ann; runuser -u ann -- bash -eo pipefail -c ${1@Q}" 2>&1 | tee "$WORK/said"
}

# as_root SCRIPT [HOST]: likewise.
as_root() { on "${2-alpha}" "$1" 2>&1 | tee "$WORK/said"; }

# recipe HEADING [PAGE]: the operator's commands, by default in rollouts. `cat FILE` writes what it shows.
recipe() {
	section "${2-rollouts}" "$1" | awk '
		file && (!/^    / || /^    \$ /) { print "END"; file = 0 }
		/^    \$ cat [^ ]+$/ { print "cat >" $3 " <<\"END\""; file = 1; next }
		sub(/^    \$ /, "") || (file && sub(/^    /, ""))' | found "commands in '$1' of ${2-rollouts}.md"
}

follow() { as_ann "$(recipe "$1")" "${@:2}"; }

copy_upgrade_target() { as_ann "cat >upgrade.target <<<$(printf %q "$(<packaging/deploy/upgrade.target)")"; }

# upgrade_with SOURCE: follows the manual's upgrade with this file or folder.
upgrade_with() {
	copy_upgrade_target
	as_ann "$(recipe 'Upgrading Seed and Peer' | sed "s,packaging/deploy/,,; s,build/packages/bookworm/,$1,")"
}

push() { as_ann "seedpeer-deploy push $* --sign .ssh/id_ed25519"; }

# exits_with STATUS PATTERN COMMAND...: the operator sees a matching line.
exits_with() {
	local status=0
	"${@:3}" || status=$?
	[ $status = "$1" ]
	grep -q "$2" "$WORK/said"
}

fails_with() { exits_with 1 "$@"; }

all_applied() { eventually as_ann 'seedpeer-deploy status --all'; }

await_agents() {
	local host
	for host in "${HOSTS[@]}"; do
		eventually as_ann "seedpeer-peer get seedpeer.deploy.agent.$(on "$host" hostname)"
	done
}

# machines_with_agents: beta and gamma are web servers, and ann works on alpha.
machines_with_agents() {
	machines_with "$package"
	on alpha "$(guide 2 | sed 's/join -/& --tag role=web/')"
	set_up_agents
}

# set_up_agents: creates ann and her keys, which every machine then trusts.
set_up_agents() {
	on_all 'if systemctl is-enabled seedpeer-deploy || pgrep seedpeer-deploy; then exit 1; fi
		useradd -m -G seedpeer ann; echo welcome >/var/www/html/index.html'
	as_ann 'mkdir .ssh site ca
		ssh-keygen -q -t ed25519 -N "" -C ann -f .ssh/id_ed25519
		for key in spare ci; do ssh-keygen -q -t ed25519 -N "" -C $key -f $key; done
		cat .ssh/id_ed25519.pub spare.pub >keys.pub'
	on alpha "for host in ${HOSTS[*]}; do scp ~ann/keys.pub \$host:; done"
	on_all "$(documented rollouts '2. Start the agent' 1)
		timeout 30 sh -c 'until pgrep -u seedpeer-deploy; do sleep 0.2; done'"
	await_agents
}

# serves VERSION: the command that checks the first site.
serves() { echo "curl -fsS http://localhost:8000/ | grep -x 'version $1'"; }

# deploy_a_site: gamma is off afterwards.
deploy_a_site() {
	follow '3. Push a target'
	on_all "$(serves 1); pgrep -nx nginx >worker"
	as_ann 'sed -i s/listen/lisen/ site/site.conf'
	fails_with 'check: .*unknown directive "lisen".*; restored' push site.target site
	on_all "$(serves 1); pgrep -nx nginx | diff worker -; nginx -tq"
	as_ann "sed -i 's/lisen/listen $(interface_address alpha):8001; listen/' site/site.conf"
	push site.target site --machine alpha
	eventually on beta 'curl -fsS http://alpha:8001/'
	shut_down gamma
	as_ann 'sed -i "s/listen [0-9.]*:8001; //; s/version 1/version 2/" site/site.conf'
	push site.target site
	eventually on_all "$(serves 2)"
	as_ann 'seedpeer-deploy status' | grep -C 9 'gamma *behind (absent)'
}

# collect_recipients: in a shell without pipefail, because a machine may be off.
collect_recipients() {
	local host
	for host in "${HOSTS[@]}"; do
		eventually on alpha "set +o pipefail; cd ~ann
			$(documented rollouts 'A certificate with an encrypted key' 1)
			grep -q ' $host\$' recipients"
	done
}

# deploy_a_certificate: the second site passes nginx -t, but its port belongs to sshd.
deploy_a_certificate() {
	collect_recipients
	as_ann 'openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost \
			-keyout key.pem -out site/cert.pem 2>/dev/null; cp site/cert.pem ca/company.crt'
	follow 'A certificate with an encrypted key'
	as_ann 'cp -r site taken; sed -i "s/listen/listen 22; &/" taken/site.conf'
	fails_with 'reload: .*Address already in use.*; restored' push site.target taken
	on_all 'systemctl restart nginx; ! curl -s https://localhost/'
	push site.target site
	follow 'A CA bundle'
}

# change_a_page_quickly: nginx derives the ETag from the size, and from the time in seconds.
change_a_page_quickly() {
	local etag='curl -fsSI http://localhost/page | grep ETag'
	as_ann "echo 'path = /var/www/html/page' >page.target
		for n in 1 2 3 4; do
			echo \$n >page; seedpeer-deploy bundle page.target page --sign spare >page.\$n
		done
		for n in 1 2 3 4; do seedpeer-deploy push - <page.\$n; $etag >>etags; done
		sort -u etags | wc -l | grep -x 4"
	on_all "$etag" | uniq | wc -l | grep -x 1
}

deploy_small_files() {
	on alpha 'cat .ssh/authorized_keys ~ann/keys.pub >~ann/authorized_keys'
	follow 'SSH keys'
	follow Sudoers
	follow 'A setting that differs by machine'
	fails_with 'prepare: .*not a public key' push keys.target locations
	fails_with 'prepare: .*syntax error' push sudoers.target keys.pub
	on_all 'runuser -u ann -- sudo -n systemctl reload nginx; ! ls -d /etc/sudoers.d/.seed*'
	push keys.target authorized_keys
}

# build_releases SIZE: the program is a copy of nginx, with that much data. Version 1.6 crashes.
build_releases() {
	as_ann 'for version in 1.4 1.5 1.6; do
			mkdir ~/app-$version; cd ~/app-$version
			cp /usr/sbin/nginx app; head -c '"$1"' /dev/urandom >data
			echo "daemon off; pid /run/app.pid; events {}
				http { server { listen 8080; return 200 $version; } }" >app.conf
			printf "%s\n" [Unit] StartLimitIntervalSec=1h [Service] Restart=always \
				"ExecStart=/opt/app/app -c /opt/app/app.conf" \
				[Install] WantedBy=multi-user.target >app.service
		done
		cp /bin/false app'
}

# runs VERSION: the command that checks the release.
runs() { echo "curl -fsS http://localhost:8080/ | grep -x $1"; }

deploy_a_release() {
	build_releases 30MB
	follow 'A release'
	fails_with 'health: .*; restored' push app.target app-1.6 --machine beta
	on beta "$(runs 1.5); journalctl -u app | grep 'repeated too quickly'"
	follow 'Going back'
	on beta "$(runs 1.4)"
	on alpha '[ ! -e /opt/app ]'
}

# deploy_from_outside: the laptop is gamma, without its services and its configuration.
deploy_from_outside() {
	follow 'Changing signers'
	as_ann 'cp keys.pub .ssh/authorized_keys'
	on alpha 'cp .ssh/known_hosts ~ann/.ssh; tar -C /home -c ann | ssh gamma tar -C /home -x'
	on gamma 'systemctl stop "seedpeer-*"; mv /etc/seedpeer .'
	follow 'From a laptop or CI' gamma
	on gamma 'mv seedpeer /etc; systemctl start --all "seedpeer-*"'
	all_applied
	on gamma "$(runs 1.5)"
	fails_with signature: as_ann 'seedpeer-deploy push keys.target ci.pub --sign ci'
	push keys.target authorized_keys
}

# repack SUFFIX [COMMAND]: gives ann a later version of the package, changed by the command.
repack() {
	as_ann "rm -rf unpacked; dpkg-deb -R \$(find /opt/seedpeer* -name '*.deb') unpacked
		sed -i '/^Version/s/\$/$1/' unpacked/DEBIAN/control; ${2-}
		dpkg-deb --root-owner-group -Zgzip -b unpacked seedpeer.deb"
}

upgrade_ourselves() {
	local upgraded='dpkg -l seedpeer | grep "^ii.*+good "
		for unit in deploy peer@any; do
			readlink /proc/$(systemctl show -P MainPID seedpeer-$unit)/exe | grep -v deleted
		done'
	on alpha 'install -o ann seedpeer_*.deb ~ann/seedpeer.deb'
	upgrade_with seedpeer.deb
	all_applied
	repack +good
	upgrade_with seedpeer.deb
	eventually on_all "$upgraded"
	all_applied
	repack +bad 'cp /bin/false unpacked/usr/bin/seedpeer-peer'
	as_ann 'echo "timeout = 15" >>upgrade.target'
	fails_with 'health: .*; restored' push upgrade.target seedpeer.deb
	eventually on_all "$upgraded"
}

check_recipes() {
	all_applied
	on_all 'curl -fsS https://localhost/ | grep -x welcome
		stat -c %a /etc/nginx/conf.d/key.pem | grep -x 600
		grep -q " spare$" .ssh/authorized_keys; [ ! -e /etc/sudoers.d/operators ]
		! grep -rl "PRIVATE KEY" /var/lib/seedpeer*'
	on gamma "$(runs 1.4); grep -x LOCATION=23 /etc/default/location"
	on delta "$(runs 1.4); sha256sum </opt/app/data | grep '$(as_ann 'sha256sum <app-1.4/data')'"
}

# interrupt HOW STEP TARGET SOURCE: beta goes down during this step of a push, and boots again.
interrupt() {
	local pusher
	on beta 'touch /run/pause'
	as_ann "mkdir -p paused; sed 's,^$2 =,& rm /run/pause 2>/dev/null \&\& sleep 8;,' $3 >paused/$3"
	push "paused/$3" "$4" --machine beta &
	pusher=$!
	eventually on beta '[ ! -e /run/pause ]'
	"$1" beta
	boot beta
	wait $pusher
}

# started_cleanly UNIT: on beta, it started after the agent was ready, and never failed.
started_cleanly() {
	on beta "systemctl is-active $1
		[ \$(systemctl show -P ActiveEnterTimestampMonotonic seedpeer-deploy) -le \\
			\$(systemctl show -P InactiveExitTimestampMonotonic $1) ]
		! journalctl -b -u $1 | grep 'Failed with result'"
}

lose_power_with_bad_files() {
	follow '3. Push a target'
	as_ann 'sed -i s/listen/lisen/ site/site.conf'
	fails_with 'check: .*; restored' interrupt cut_power check site.target site
	started_cleanly nginx
	on beta "$(serves 1)"
	on beta 'sed "s,^key_file.*,&.lost," /etc/seedpeer/config.ini | ssh alpha "cat >~ann/bad.ini"'
	as_ann 'printf "%s\n" "path = /etc/seedpeer/config.ini" "check = seedpeer-peer check" >ini.target'
	fails_with 'check: .*; restored' interrupt cut_power check ini.target bad.ini
	started_cleanly seedpeer-peer@any
}

leave_a_daemon_running() {
	as_ann 'printf "%s\n" "path = /opt/daemon" "reload = sleep 600 &" >daemon.target'
	push daemon.target keys.pub
	on_all 'systemctl restart seedpeer-deploy; systemctl kill -s KILL --kill-who main seedpeer-deploy'
	eventually on_all 'systemctl show -P NRestarts seedpeer-deploy | grep -x 1'
	eventually on_all 'pgrep -cx seedpeer-deploy | grep -x 5; pgrep -xf "sleep 600"'
}

# reboot_during_a_release: steps that fail because the machine shuts down are not final.
reboot_during_a_release() {
	build_releases 30MB
	follow 'A release'
	interrupt shut_down reload app.target app-1.4
	on beta "$(runs 1.4)"
	interrupt shut_down health app.target app-1.5
	on beta "$(runs 1.5)"
}

# reach_the_start_limit: without reset-failed, the operator learns that the service is down.
reach_the_start_limit() {
	as_ann 'sed -i "/^reload/s/=.*/= systemctl restart app/; /^timeout/s/20/5/" app.target'
	push app.target app-1.5 --machine gamma
	fails_with 'NOT restored' push app.target app-1.6 --machine gamma
}

# remove_from_a_step: dpkg must not wait for the agent that runs it.
remove_from_a_step() {
	as_ann 'printf "%s\n" "path = /opt/end" "reload = dpkg -r seedpeer" "stay_connected = no" >end.target'
	fails_with no-answer push end.target keys.pub --machine gamma --wait 10
	eventually on gamma 'dpkg -l seedpeer | grep ^rc; ! pgrep seedpeer'
}

await_machines() { eventually on_all 'seedpeer-peer --query ping --all --expect 3'; }

read_as_a_user() {
	local peer='runuser -u nobody -- seedpeer-peer'
	on gamma 'printf "[control]\nreadable_keys = flags.>\n" >>/etc/seedpeer/config.ini
		systemctl restart seedpeer-peer@any'
	await_machines
	on alpha 'seedpeer-peer --put flags.dark on --confirm --all'
	on gamma "cd /; $peer get flags.dark | grep -x on
		$peer values | grep -c . | grep -x 1
		{ $peer get app.version || echo \$?; } | grep -x 69"
}

restart_one_by_one() {
	on_all "$(documented queries 'A rolling restart' 1); cp /run/nginx.pid before"
	on_all "$(merged queries 'A rolling restart' 1)"
	on_all "$(documented queries 'A rolling restart' 2)"
	eventually on alpha "$(documented queries 'A rolling restart' 3)"
	on_all 'systemctl is-active nginx; ! cmp -s /run/nginx.pid before'
}

# The recipe of docs/files.md, with its reload. It replaces the value hook and the polkit rule.
install_a_file() {
	local recipe=(files 'Installing a file with a hook')
	on_all "$(documented hooks 'Hook sandbox' 1)
		$(saved "${recipe[@]}" 1 '>/etc/seedpeer/on-value')
		sed -i '\$s/\$/ \\&\\& systemctl reload nginx/' /etc/seedpeer/on-value
		$(merged "${recipe[@]}" 2)
		$(documented hooks 'Reloading a service' 1)
		$(documented "${recipe[@]}" 1)"
	eventually on alpha "seq 100000 >app.tar.zst; $(documented "${recipe[@]}" 2)"
	on_all 'runuser -u www-data cat /srv/app/app.tar.zst | cmp - <(seq 100000)'
}

# released_package VERSION: prints its path.
released_package() {
	local source
	source=$(scripts/released.sh "$1")
	SEEDPEER_BIN=$source/bin "$source/packaging/debian/build.sh" "$1" "$WORK"
}

# upgrade_one_by_one: 0.16.0 is the last release that talks to all earlier ones, so none is
# skipped from there on.
upgrade_one_by_one() {
	local version deb host debs=()
	for version in $(scripts/released.sh --list | sed -n '/^0\.16\.0$/,$p'); do
		debs+=("$(released_package "$version")")
	done
	add_hook
	start_traffic first
	for deb in "${debs[@]}" "$package"; do
		for host in "${HOSTS[@]}"; do
			install_package "$host" "$deb" "$(maintain Upgrading 1)"
			await_traffic
		done
	done
	check_network
	repeat_setup
	reboot_and_check
}

# --- the scenarios

setup() {
	machines_with "$package"
	use_credential gamma 3
	on gamma 'systemctl daemon-reload'
	on alpha "$(guide 2)"
	on alpha "$(guide 3)"
	on_all 'seedpeer-peer --members | grep -w "$HOSTNAME"'
	add_hook
	start_traffic first
	rotate_key
	reload_with_a_credential
	repeat_setup
	reboot_and_check
	start_before_the_network
}

daily_use() {
	machines_with "$package"
	on alpha "$(guide 2)"
	try_queries
	roll_out_a_value
	read_as_a_user
	restart_one_by_one
	share_a_file
	serve_metrics
	check_env_file peer-any.env 'seedpeer-peer --check' 'seedpeer-peer --doctor'
	check_env_file seed-node1.env 'seedpeer-seed --check node1'
	bare_peer
	stop_the_peer
	switch_a_machine_off
	install_a_file
}

rollouts() {
	machines_with_agents
	deploy_a_site
	join_behind_router
	on delta 'useradd ann; echo welcome >/var/www/html/index.html'
	eventually on delta "$(serves 2)"
	deploy_a_certificate
	change_a_page_quickly
	deploy_small_files
	deploy_a_release
	boot gamma
	check_recipes
	deploy_from_outside
	upgrade_ourselves
}

recovery() {
	machines_with_agents
	leave_a_daemon_running
	lose_power_with_bad_files
	reboot_during_a_release
	reach_the_start_limit
	remove_from_a_step
}

maintenance() {
	machines_with_agents
	follow Sudoers
	on alpha 'seedpeer-peer --put kept before; seedpeer-peer --send --confirm --all secret'
	add_a_machine
	replace_a_seed
	remove_a_machine
	remove_a_message
	roll_out_a_value
	back_up_and_restore
}

router() {
	machines_with_agents
	join_behind_router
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
	local NETWORK=lan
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
	local NETWORK=lan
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

SCENARIOS='setup|daily_use|recipes|rollouts|recovery|maintenance|router|lifeline|reboots|boots|shops|edges|conversion|commands|repairs|programs|workers|posts|databases|names|owners|arrivals|shells|everyday|folders|restrictive|boards|systems|images|libraries|unattended|upgrade_0_2|upgrade_0_3|one_seed'
# shellcheck disable=SC2086 # a list of names
[ $# != 0 ] || set -- ${SCENARIOS//|/ }
for scenario in "$@"; do
	if ! [[ $scenario =~ ^($SCENARIOS)$ && $NETWORK =~ ^(cloud|lan)$ ]]; then
		echo "usage: [NETWORK=cloud|lan] scripts/systemd.sh [$SCENARIOS]..." >&2
		exit 2
	fi
done
if [ "$(id -u)" != 0 ] || ! command -v debootstrap >/dev/null; then
	die 'needs root and debootstrap'
fi
trap shut_down_all EXIT
trap 'die "failed in ${FUNCNAME[*]-}, lines $LINENO ${BASH_LINENO[*]}"' ERR
install -d -m 700 "$WORK"
install_base base
configure_base base
package=$(scripts/cross.sh "$(dpkg --print-architecture)")
latest=$(scripts/released.sh --list | tail -n 1)
for scenario in "$@"; do
	$scenario
	echo "== $scenario passed after $SECONDS s"
done
