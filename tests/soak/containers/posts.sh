# shellcheck shell=bash
# Follows docs/posts.md. The server alpha is the collector, shop17 is behind a router, and
# ann is in the group seedpeer on both. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016 # the containers' shells expand them

READINGS=/var/log/seedpeer/readings.jsonl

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

post_across_reboots() {
	shut_down alpha
	post_as_ann readings queued
	cut_power shop17
	boot shop17 alpha
	post_as_ann readings last --confirm --wait 100
}

posts() {
	set_up_a_shop
	set_up_the_collector
	follow_the_page_of_posts
	check_who_may_post_and_read
	on alpha "mv $READINGS $READINGS.1"
	post_outside_the_sandbox
	post_across_reboots
	collected moved queued last
	eventually as_ann 'seedpeer-peer doctor' shop17
}
