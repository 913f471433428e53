# shellcheck shell=bash
# Follows docs/databases.md. The server alpha is the collector, and shop17 is behind a
# router. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016 # the containers' shells expand them

# extend_base DIRECTORY PACKAGE...: the containers have no route to a mirror, so a copy of their
# base gets the packages.
extend_base() {
	local base=$WORK/$1
	if [ "$(cat "$base/packages" 2>/dev/null)" != "${*:2}" ]; then
		rm -rf "$base"
		cp -a "$WORK/base" "$base"
		cp -rL --parents /etc/resolv.conf /etc/apt/sources.list* "$base"
		unshare -pf --mount-proc="/proc" --root="$base" env LC_ALL=C DEBIAN_FRONTEND=noninteractive \
			sh -ec "apt-get -qq update; apt-get -qq install --no-install-recommends ${*:2}" >"$base.log"
		rm -f "$base"/etc/apt/sources.list.d/*
		echo "${*:2}" >"$base/packages"
	fi
	configure_other_base "$1"
}

# selects QUERY RESULT
selects() { on alpha "cd /; runuser -u seedpeer -- psql -At shops -c ${1@Q} | diff - <(echo ${2@Q})"; }

follow_readings() {
	local job='Readings into PostgreSQL'
	on alpha "$(documented databases "$job" 1)
		$(saved databases "$job" 1 '>/etc/seedpeer/readings.sql')
		$(merged databases "$job" 2)
		$(documented databases "$job" 2)"
	as_ann "$(recipe "$job" databases)" shop17
	selects 'SELECT sum(celsius) FROM readings' 45
	on alpha "$(documented databases "$job" 3) | grep -Fx 'shop17|23.5'"
	on alpha "{ seedpeer-peer doctor || :; } | grep '^wrong.*@rejected'
		sed -i \"s/data::/replace(data, ',', '.')::/\" /etc/seedpeer/readings.sql
		$(documented databases 'Rejected posts' 1)"
	eventually selects "SELECT sum(celsius) FROM readings WHERE machine = 'shop17'" 67.5
}

follow_urls() {
	local job='Metrics or events to a URL'
	on alpha 'systemd-run --quiet victoria-metrics -httpListenAddr=127.0.0.1:8086 -storageDataPath=/srv/metrics
		echo "log_format sales \$http_authorization;
			server { listen 8000; access_log /srv/sales sales; return 201; }" >/etc/nginx/conf.d/sales.conf
		systemctl restart nginx'
	eventually on alpha 'curl -f http://127.0.0.1:8086/health'
	on alpha "$(saved databases "$job" 1 '>/etc/seedpeer/headers')
		$(merged databases "$job" 2)
		$(documented databases "$job" 1)"
	as_ann "$(recipe "$job" databases)" shop17
	as_ann 'seq -f "freezer,shop=n%g celsius=1" 999 | seedpeer-peer post metrics --machine office --confirm' shop17
	eventually on alpha 'grep -x "Bearer TOKEN" /srv/sales
		curl -f http://127.0.0.1:8086/api/v1/export -d match=freezer_celsius | wc -l | grep -x 1000'
}

# The broker wants a password, which the unit gets as its comments say.
follow_mqtt() {
	on alpha 'printf "[queries]\npost/mqtt = file:/var/log/seedpeer/mqtt\n" >>/etc/seedpeer/config.ini
		systemctl reload seedpeer-peer@any'
	on alpha "$(documented databases Sources 1)"
	eventually on alpha 'mosquitto_pub -t sensors/a -m open; grep open /var/log/seedpeer/mqtt'
	on alpha 'cd /etc/mosquitto; mosquitto_passwd -c -b users ann secret; chown mosquitto users
		printf "allow_anonymous false\npassword_file $PWD/users\n" >conf.d/login.conf
		(umask 077; printf "%s\n" "-u ann" "-P secret" >/etc/seedpeer/mqtt-options)
		sed -Ei "s/^#([A-Z])/\1/" /etc/systemd/system/post-mqtt@.service
		systemctl daemon-reload; systemctl restart mosquitto post-mqtt@office'
	eventually on alpha 'mosquitto_pub -u ann -P secret -t sensors/a -m guarded; grep guarded /var/log/seedpeer/mqtt'
}

# log_entries FIRST: that number and the next 1,999.
log_entries() {
	on shop17 "seq $1 $(($1 + 1999)) | systemd-cat -t till"
	eventually on shop17 "journalctl -t till -n 1 -o cat | grep -x $(($1 + 1999))"
}

has_entries() {
	selects "SELECT count(*), count(DISTINCT entry->>'MESSAGE') FROM journal
		WHERE entry->>'SYSLOG_IDENTIFIER' = 'till'" "$1|$1"
}

follow_journal() {
	local job='The journal of all machines'
	on alpha "$(documented databases "$job" 1)
		$(saved databases "$job" 1 '>/etc/seedpeer/journal.sql')
		$(merged databases "$job" 2); systemctl reload seedpeer-peer@any"
	on_all "$(documented databases "$job" 2)"
	log_entries 1
	eventually has_entries 2000
	on alpha 'systemctl stop "postgresql@*"'
	log_entries 2001
	eventually on shop17 'seedpeer-peer to posts | grep "status 75"'
	on shop17 'systemctl stop seedpeer-peer@any'
	log_entries 4001
	eventually on shop17 'pgrep -f "^seedpeer-peer post journal"'
	cut_power shop17
	boot shop17
	log_entries 6001
	shut_down alpha shop17
	boot alpha shop17
	log_entries 8001
	post_as_ann journal --confirm --wait 100
	eventually has_entries 10000
	on alpha '! seedpeer-peer to posts | grep @rejected'
}

databases() {
	# shellcheck disable=SC2034 # create reads it
	local -A BASES=([alpha]=base-databases)
	extend_base base-databases postgresql mosquitto mosquitto-clients victoria-metrics
	set_up_a_shop
	name_the_collector
	follow_readings
	follow_urls
	follow_journal
	follow_mqtt
}
