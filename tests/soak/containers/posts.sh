# shellcheck shell=bash
# Follows docs/posts.md. The server alpha is the collector, shop17 is behind a router, and
# ann is in the group seedpeer on both. shop18 joins for the backups. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

SPOOL=/var/spool/seedpeer
READINGS=$SPOOL/readings.jsonl

# collected DATA...: ann finds exactly these posts in the file.
collected() { as_ann "jq -r .data $READINGS | xargs | grep -Fx '$*'"; }

post_as_ann() { as_ann "seedpeer-peer post $* --machine office" shop17; }

name_the_collector() {
	on alpha 'echo SEEDPEER_PEER_NAME=office >>/etc/seedpeer/peer-any.env
		systemctl restart seedpeer-peer@any'
	eventually on shop17 'seedpeer-peer query ping --machine office'
}

set_up_the_collector() {
	name_the_collector
	on alpha "$(merged posts Sending 1); $(documented posts Sending 1)"
}

# The page's line of output differs only in the id, the sender and the time.
follow_the_page_of_posts() {
	local mask='s/^ *//; s/[0-9a-f]{32}/ID/; s/shop[0-9]+/SHOP/; s/[0-9]{13}/TIME/'
	as_ann "$(recipe 'From a script or program' posts)
		$(recipe Sending posts | grep -w post)" shop17
	[ ! -s "$WORK/said" ]
	as_ann "$(recipe Sending posts | grep -vw post)"
	section posts Sending | grep '"id"' | sed -E "$mask" | diff - <(sed -E "$mask" "$WORK/said")
	collected 1 2 3 21.5
	as_ann "$(recipe Queues posts) | grep 'readings.*office'" shop17
}

check_who_may_post_and_read() {
	as_ann "test ! -w $READINGS"
	on alpha "runuser -u nobody -- test ! -r $READINGS"
	on shop17 'cd /; { runuser -u nobody -- seedpeer-peer post readings 0 --machine office ||
		echo $?; } | grep -x 1'
}

# The posts wait for a file that the sandbox forbids, until they are moved.
post_outside_the_sandbox() {
	on alpha 'install -d -o seedpeer /srv/posts
		printf "[queries]\npost/outside = file:/srv/posts/file\n" >>/etc/seedpeer/config.ini
		systemctl reload seedpeer-peer@any'
	post_as_ann outside moved
	eventually as_ann 'seedpeer-peer to posts | grep -i "read-only file system"' shop17
	on shop17 'seedpeer-peer to posts move outside office readings office'
}

# Posts to a private /tmp wait, because systemd erases it. They arrive once the path is corrected.
posts_to_a_private_tmp_wait() {
	on alpha 'printf "%s\n" [queries] "post/private = file:/var/tmp/private" \
		"post/parcels = folder:/tmp" >>/etc/seedpeer/config.ini
		systemctl reload seedpeer-peer@any'
	post_as_ann private waited
	post_as_ann parcels --file /etc/passwd
	eventually as_ann 'seedpeer-peer to posts | grep -c "systemd erases" | grep -x 2' shop17
	on alpha 'install -d -o seedpeer -g seedpeer /var/lib/seedpeer/parcels
		sed -i -e s,file:/var/tmp/,file:/var/log/seedpeer/, \
			-e s,folder:/tmp,folder:/var/lib/seedpeer/parcels, /etc/seedpeer/config.ini
		systemctl restart seedpeer-peer@any'
	eventually has_the_posts_that_waited
}

has_the_posts_that_waited() {
	on alpha 'jq -r .data /var/log/seedpeer/private | xargs | grep -x waited
		grep ^ann: /var/lib/seedpeer/parcels/shop17/passwd'
}

post_across_reboots() {
	shut_down alpha
	post_as_ann readings queued
	cut_power shop17
	boot shop17 alpha
	post_as_ann readings last --confirm --wait 100
}

# ann may replace the file, but her link must not lead the posts into the daemon's state.
post_beside_a_link() {
	local own=/var/lib/seedpeer/peer-any/identity
	on alpha "sha256sum $own >own"
	as_ann "rm $READINGS; ln -s $own $READINGS"
	post_as_ann readings linked
	eventually as_ann 'seedpeer-peer to posts | grep "links are not allowed"' shop17
	as_ann "rm $READINGS"
	post_as_ann readings unlinked --confirm --wait 100
	collected linked unlinked
	on alpha 'sha256sum -c own'
}

post_a_file() {
	as_ann "$(recipe Files posts | grep mkdir)"
	on alpha "$(merged posts Files 1); $(documented posts Sending 1)"
	as_ann "seq 100000 >till-2027-01-04.tar.gz; $(recipe Files posts | grep -w post)" shop17
	as_ann "$(recipe Files posts | sed -n '/^ls/s/shop7/shop17/p') | grep -x till-2027-01-04.tar.gz"
	as_ann "seq 100000 | cmp - $SPOOL/backups/shop17/till-*; rm $SPOOL/backups/shop17/till-*"
	on alpha "runuser -u nobody -- test ! -x $SPOOL"
}

BACKUP_JOB=(posts 'A nightly backup')

# open_a_till HOST JOURNAL_MODE: it sells 20 times a second, and ends at its first failed write.
open_a_till() {
	on "$1" 'useradd -r till; install -d -o till -m 700 /srv/till; cd /srv/till
		runuser -u till -- sqlite3 till.db "PRAGMA journal_mode = '"$2"'" \
			"CREATE TABLE sales AS SELECT randomblob(1000) FROM generate_series(1, 20000)"
		systemd-run --quiet --unit till --uid till sh -c "
			while sleep 0.05; do echo \"INSERT INTO sales VALUES (1);\"; done |
			sqlite3 -bail -cmd \".timeout 30000\" /srv/till/till.db"'
}

# Both shops get a tag and an agent, and then nobody can log in.
open_two_shops() {
	local host
	create_behind_router shop18
	boot shop18
	install_package shop18 "$package"
	on alpha "$(guide 2 | sed -n s/beta/shop18/p | grep -w join)"
	as_ann 'mkdir .ssh; ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519'
	for host in shop17 shop18; do
		cp "$WORK/alpha/home/ann/.ssh/id_ed25519.pub" "$WORK/$host/root/keys.pub"
		on $host "printf '[peer]\\ntags = role=shop\\n' >>/etc/seedpeer/config.ini
			systemctl restart seedpeer-peer@any; systemctl disable --now ssh
			$(documented rollouts '2. Start the agent' 1)"
		eventually as_ann "seedpeer-peer get seedpeer.deploy.agent.$host"
	done
	eventually on alpha 'seedpeer-peer query ping --tag role=shop --expect 2'
	open_a_till shop17 wal
	open_a_till shop18 delete
}

# A job with a wrong path is not installed.
deploy_the_backup_job() {
	as_ann "mkdir backups; $(saved "${BACKUP_JOB[@]}" 1 '>backups/job')
		sed -i s/till.db/typo.db/ backups/job"
	fails_with 'failed .* reload: ' as_ann "$(recipe 'A nightly backup' posts)"
	as_ann "$(saved "${BACKUP_JOB[@]}" 1 '>backups/job')
		$(recipe 'A nightly backup' posts)"
	eventually as_ann "ls $SPOOL/backups/shop17/till-* $SPOOL/backups/shop18/till-*"
}

import_the_backups() {
	local host
	on alpha "cp -r ~ann/backups /opt; $(saved "${BACKUP_JOB[@]}" 2 '>/opt/backups/job')
		sed -i s/=till/=ann/\;s/03:00/hourly/ /opt/backups/backups.*
		$(documented "${BACKUP_JOB[@]}" 1); systemctl stop backups.timer"
	for host in shop17 shop18; do
		as_ann "! ls -A $SPOOL/backups/$host | grep ."
		as_ann "gzip -dc shop-backups/$host/till-????-??-??.db.gz >till.db
			sqlite3 till.db 'PRAGMA integrity_check' 'SELECT count(*) > 20000 FROM sales' |
				xargs | grep -x 'ok 1'"
		on $host 'systemctl is-active till; ! ls -A /var/cache/backups | grep .'
	done
}

# overdue SHOP...: the alert fires for exactly these.
overdue() {
	on alpha 'curl -fsS http://127.0.0.1:9090/api/v1/alerts | jq -r ".data.alerts[]
		| select(.labels.alertname == \"SeedpeerBackupOverdue\" and .state == \"firing\")
		| .annotations.summary" >alerts
		cat alerts; cut -d" " -f1 alerts | sort | xargs | grep -x "'"$*"'"'
}

# The page's configuration, but the alerts fire at once.
start_prometheus() {
	local config
	config=$(section monitoring Alerts | sed -n '/^```yaml/,/^```$/{/^```/!p}' | found 'prometheus.yml')
	on alpha "$(documented monitoring Prometheus 1)
		sed '/^ *for: /d' /usr/share/doc/seedpeer/examples/alerts.yml >/etc/prometheus/alerts.yml
		echo ${config@Q} | sed s,/usr/share/doc/.*/,, >/etc/prometheus/prometheus.yml
		echo 'global: {scrape_interval: 2s, evaluation_interval: 2s}' >>/etc/prometheus/prometheus.yml
		systemctl restart prometheus"
}

# The timer has missed its last time, so it starts the job at once.
miss_a_night() {
	on "$1" "systemctl stop backups.timer
		touch -d '2 days ago' /var/lib/systemd/timers/stamp-backups.timer
		systemctl start backups.timer"
}

# Containers share one clock, so the arrivals are set back instead of waiting for two nights.
one_shop_stops_sending() {
	on alpha "systemctl stop seedpeer-peer@any
		runuser -u seedpeer -- sqlite3 /var/lib/seedpeer/peer-any/collected.db \
			'UPDATE arrivals SET arrived_ms = arrived_ms - 37 * 3600000'"
	start_prometheus
	eventually overdue shop17 shop18
	on shop18 'systemctl stop till; mv /srv/till /srv/moved'
	miss_a_night shop17
	miss_a_night shop18
	eventually on shop18 'systemctl is-failed backups'
	eventually overdue shop18
	overdue shop18
	as_ann "$(recipe 'Which shop has sent no backup[?]' posts) |
		jq -r 'select(.age_s > 3600).machine' | xargs | grep -x shop18"
	fails_with '^shop18 *unhealthy *backups' as_ann 'seedpeer-deploy check --machine shop18'
}

close_the_silent_shop() {
	push backups.target --remove
	on shop17 'systemctl show -P ActiveState backups.timer | grep -x inactive'
	on shop17 '! find /etc/systemd -name "backups.*" | grep .'
	shut_down shop18
	eventually on alpha 'seedpeer-peer forget shop18'
	eventually overdue
}

back_up_at_night() {
	open_two_shops
	deploy_the_backup_job
	import_the_backups
	one_shop_stops_sending
	close_the_silent_shop
}

# The spool is lost with the disk, apart from a file that is newer than the backup's.
restore_the_collector() {
	on alpha "$(maintain 'Making a backup' 1)
		cp -a $SPOOL spool; rm -r $SPOOL/*; echo newer >$READINGS
		$(maintain 'Restoring a backup' 1)
		diff -r spool $SPOOL; tar -xOf replaced-*.tar.gz ${READINGS#/} | grep -x newer"
}

# The advice of docs/shippers.md. The tool takes 3 s to stop, and then posts its last data.
stop_a_tool_before_the_daemon() {
	local order
	order=$(section shippers Traps | grep -o 'After=[^`]*' | found 'After= in shippers.md')
	on shop17 "printf '%s\n' [Unit] $order [Service] User=ann 'ExecStart=sleep infinity' \
		'ExecStop=sleep 3' 'ExecStop=seedpeer-peer post readings farewell --machine office' \
		>/etc/systemd/system/tool.service; systemctl start tool"
	shut_down shop17
	boot shop17
	eventually collected linked unlinked farewell
}

start_without_the_spool() {
	on shop17 "rmdir $SPOOL; systemctl restart seedpeer-peer@any; seedpeer-peer status >/dev/null
		dpkg-reconfigure -f noninteractive seedpeer
		stat -c '%U:%G %a' $SPOOL | grep -x 'seedpeer:seedpeer 2770'"
}

purge_both() {
	as_ann 'head -c 5M /dev/urandom >sales
		seedpeer-peer post backups --file sales --machine office --confirm' shop17
	on_all "{ $(maintain 'Removing a machine' 1); } 2>&1 | tee /root/purged"
	on shop17 "test ! -e $SPOOL; test ! -e /var/lib/seedpeer; test ! -e /var/log/seedpeer"
}

collected_posts_stay_at_a_purge() {
	has_the_posts_that_waited
	on alpha 'ls -A /var/lib/seedpeer | xargs | grep -x parcels
		ls -A /var/log/seedpeer | xargs | grep -x private
		grep -cE "/var/(lib|log|spool)/seedpeer remains" /root/purged | grep -x 3'
	collected linked unlinked farewell
	as_ann "cat $SPOOL/backups/shop17/sales" | cmp - "$WORK/shop17/home/ann/sales"
}

posts() {
	# shellcheck disable=SC2034 # create reads it
	local -A BASES=([alpha]=base-office [shop17]=base-tills [shop18]=base-tills)
	extend_base base-office sqlite3 prometheus
	extend_base base-tills sqlite3
	set_up_a_shop
	set_up_the_collector
	follow_the_page_of_posts
	check_who_may_post_and_read
	on alpha "mv $READINGS $READINGS.1"
	post_outside_the_sandbox
	posts_to_a_private_tmp_wait
	post_across_reboots
	collected moved queued last
	eventually as_ann 'seedpeer-peer doctor' shop17
	post_beside_a_link
	post_a_file
	back_up_at_night
	restore_the_collector
	stop_a_tool_before_the_daemon
	start_without_the_spool
	purge_both
	collected_posts_stay_at_a_purge
}
