# shellcheck shell=bash
# Follows docs/posts.md. The server alpha is the collector, shop17 is behind a router, and
# ann is in the group seedpeer on both. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016 # the containers' shells expand them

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

# start_the_timer HOST SCRIPT CALENDAR: with the page's first or second script. The timer has
# missed its last time, so it starts the service at once.
start_the_timer() {
	local job=(posts 'A nightly backup') units=/etc/systemd/system
	on "$1" "$(saved "${job[@]}" "$2" '>/usr/local/bin/backups')
		$(saved "${job[@]}" 3 ">$units/backups.service")
		$(saved "${job[@]}" 4 ">$units/backups.timer")
		sed -i s/03:00/$3/ $units/backups.timer
		mkdir -p /var/lib/systemd/timers
		touch -d '2 days ago' /var/lib/systemd/timers/stamp-backups.timer
		$(documented "${job[@]}" 1)"
	eventually on "$1" 'journalctl -u backups.service | grep Finished'
}

back_up_at_night() {
	on shop17 'mkdir /srv/till; head -c 5M /dev/urandom >/srv/till/sales'
	start_the_timer shop17 1 03:00
	eventually as_ann "ls $SPOOL/backups/shop17/till-*"
	start_the_timer alpha 2 hourly
	on alpha 'systemctl stop backups.timer'
	as_ann "! ls -A $SPOOL/backups/shop17 | grep ."
	as_ann 'tar -xzOf shop-backups/shop17/till-????-??-??.tar.gz' | cmp - "$WORK/shop17/srv/till/sales"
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
	as_ann 'seedpeer-peer post backups --file /srv/till/sales --machine office --confirm' shop17
	on_all "{ $(maintain 'Removing a machine' 1); } 2>&1 | tee /root/purged"
	on shop17 "test ! -e $SPOOL; test ! -e /var/lib/seedpeer; test ! -e /var/log/seedpeer"
}

collected_posts_stay_at_a_purge() {
	has_the_posts_that_waited
	on alpha 'ls -A /var/lib/seedpeer | xargs | grep -x parcels
		ls -A /var/log/seedpeer | xargs | grep -x private
		grep -cE "/var/(lib|log|spool)/seedpeer remains" /root/purged | grep -x 3'
	collected linked unlinked farewell
	as_ann "cat $SPOOL/backups/shop17/sales" | cmp - "$WORK/shop17/srv/till/sales"
}

posts() {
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
	stop_a_tool_before_the_daemon
	start_without_the_spool
	purge_both
	collected_posts_stay_at_a_purge
}
