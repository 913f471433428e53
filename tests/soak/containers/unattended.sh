# shellcheck shell=bash
# One push upgrades four busy machines from the latest release. They run the hooks, the worker
# and the handlers of that release's manual. delta is behind a router. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets the others

RECORDS=/var/lib/seedpeer # where the hooks and the command of the handler note what they get

# with_released_manual COMMAND...
with_released_manual() { (cd "$(scripts/released.sh "$latest")" && "$@"); }

# install_hooks_and_handlers: guest.ini is the configuration without them.
install_hooks_and_handlers() {
	local handler
	handler=$(sed -n '/^### A command as handler/,/^done/p' docs/posts.md | sed -n '/^#!/,$p' | found handler)
	on alpha 'cp /etc/seedpeer/key .; sed s,/etc/seedpeer,/root, /etc/seedpeer/config.ini >guest.ini'
	on_all "cd /etc/seedpeer
		$(saved hooks 'Message hooks' 1 '>on-message'); $(merged hooks 'Message hooks' 2)
		$(saved hooks 'Rolling out a value' 1 '>on-value'); $(merged hooks 'Rolling out a value' 2)
		$(merged hooks 'Member hooks' 1); $(merged posts Sending 1)
		sed -i 's/^value_keys.*/value_keys = app.>/' config.ini
		printf '[queries]\npost/sales = /etc/seedpeer/on-post\n' >>config.ini
		echo ${handler@Q} >on-post
		sed -i '1a exec >>$RECORDS/\${0##*/}' on-*"'
		cd /usr/local/bin
		printf "#!/bin/sh\ncat\n" >store-reading
		printf "#!/bin/sh\necho \"\$SEEDPEER_MEMBER_TAGS\" >>%s/\${0##*/}\n" '$RECORDS' |
			tee add-backend >remove-backend
		chmod 755 ./* /etc/seedpeer/on-*
		systemctl reload seedpeer-peer@any'
}

# start_all_traffic: ~/sent.KIND lists the acknowledged items. On alpha, programs join
# as members, and stay. They have no name, or a push would expect agents there.
start_all_traffic() {
	on_all 'cat >traffic <<-"END"
		message() { seedpeer-peer send "$1"; }
		value() { seedpeer-peer put "app.$1" "$1"; }
		reading() { seedpeer-peer post readings "$1" --machine alpha; }
		sale() { seedpeer-peer post sales "$1" --machine delta; }
		guest() {
			seedpeer-peer -c guest.ini receive --listen "0.0.0.0:$((4100 + n))" \
				--set peer.name= --set "peer.tags=item=$1" >/dev/null &
			sleep 5
			seedpeer-peer members | grep -w "$1"
		}
		cd /root
		while sleep 0.5; do
			item=$1-$HOSTNAME-$((++n))
			"$1" "$item" && echo "$item" >>"sent.$1"
		done
		END
		for kind in message value reading sale $([ $HOSTNAME != alpha ] || echo guest); do
			touch sent.$kind; systemd-run --quiet --unit traffic-$kind bash /root/traffic $kind
		done'
}

sent() { cat "$WORK"/*/root/sent."$1"; }

# recorded HOST FILE: the items in that file.
recorded() { grep -oE '[a-z]+-[a-z0-9]+-[0-9]+' "$WORK/$1$2"; }

# handled_once KIND HOST FILE: all acknowledged items arrive there, and no item does so twice.
handled_once() {
	sent "$1" >"$WORK/expected"
	eventually lacks_nothing "${@:2}"
	if recorded "${@:2}" | sort | uniq -d | grep .; then die "$2 has repeated these in $3"; fi
	echo "== $2 has each of $(wc -l <"$WORK/expected") items once in $3"
}

lacks_nothing() { ! grep -vxFf <(recorded "$@") "$WORK/expected"; }

# all_flows: each source goes on, and everything that it has sent is handled.
all_flows() {
	local file host
	for file in "$WORK"/*/root/sent.*; do
		eventually awk -v before="$(wc -l <"$file")" 'END { exit NR <= before }' "$file"
	done
	for host in "${HOSTS[@]}"; do
		handled_once message "$host" $RECORDS/on-message
		handled_once value "$host" $RECORDS/on-value
		handled_once guest "$host" $RECORDS/add-backend
	done
	handled_once message beta /var/lib/private/worker/handled
	handled_once reading alpha "$READINGS"
	handled_once sale delta $RECORDS/on-post
}

set_up_the_latest_release() {
	local package
	package=$(released_package "$latest")
	machines_with_agents
	join_behind_router
	await_agents
	offer_release old "$package"
	upgrade_with old
	all_applied
	with_released_manual install_hooks_and_handlers
	with_released_manual install_worker mixed
	eventually test -s "$WORK/beta/var/lib/private/worker/printed"
}

unattended() {
	local host
	set_up_the_latest_release
	start_all_traffic
	all_flows
	offer_release new "$package"
	timed 'the upgrade' upgrade_with new
	for host in "${HOSTS[@]}"; do
		eventually has_version "$host" "$(dpkg-deb -f "$package" Version)" deploy peer@any
	done
	all_flows
	# Only now does the worker run the new program, with the checkpoint of the old one.
	on beta 'systemctl show -P NRestarts worker | grep -x 0; systemctl restart worker'
	all_flows
	on_all 'systemctl stop "traffic-*"'
	for host in "${HOSTS[@]}"; do
		handled_once guest "$host" $RECORDS/remove-backend
	done
	eventually on_all 'seedpeer-peer check; seedpeer-peer doctor'
	eventually as_ann 'seedpeer-deploy check'
}
