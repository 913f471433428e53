# shellcheck shell=bash
# Runs the examples office.py and till.py as services of ordinary users. The till is behind a
# router, and alpha is the seed. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

# install_example HOST NAME: does what the head of its unit says, and starts it.
install_example() {
	cp "${package%/*}"/{libseedpeer0,python3-seedpeer}_"$(dpkg-deb -f "$package" Version)"_*.deb \
		"$WORK/$1/root"
	on "$1" "apt-get -qq install ./libseedpeer0_*.deb ./python3-seedpeer_*.deb
		useradd --system $2
		cp /usr/share/seedpeer/shop/$2.service /etc/systemd/system
		sed -n 's/^# install/install/p' /etc/systemd/system/$2.service | sh -e
		sed -n 's/^#   //p' /etc/systemd/system/$2.service >>/etc/seedpeer/config.ini
		systemctl reload seedpeer-peer@any
		systemctl --quiet enable --now $2"
}

set_up_programs() {
	# shellcheck disable=SC2034 # containers.sh reads it
	ADDRESSES[office]=192.0.2.5
	new_machines alpha office
	install_package alpha "$package"
	install_package office "$package"
	on alpha "$(guide 2 | sed 's/ beta gamma//; /gamma/d; s/beta/office/')"
	create_behind_router shop17
	boot shop17
	install_package shop17 "$package"
	on alpha "$(guide 2 | sed -n s/beta/shop17/p | grep -w join)"
	install_example office office
	install_example shop17 till
}

# sell PATTERN: sells tea. The till's output for that sale has a matching line.
sell() {
	on shop17 'log() { journalctl -qb -u till -o cat | tail -n +$((old + 1)); }
		old=$(log | wc -l)
		[ -p /run/till/scanner ]; echo tea >/run/till/scanner
		until log | sed -n "/^sold /,\$p; /no price\|Failed with/p" |
			grep -E "^sale |no price|Failed with" >/dev/null; do sleep 0.2; done
		log' >"$WORK/said" || return
	cat "$WORK/said"
	grep -q "$1" "$WORK/said"
}

sell_online() { sell '^sale .* is at the office' && ! grep 'price list' "$WORK/said"; }

# sales HOST NAME: the rows of that program's database.
sales() {
	on "$1" "runuser -u $2 -- python3 -c 'import sqlite3, sys
print(sqlite3.connect(sys.argv[1]).execute(sys.argv[2]).fetchall())' \
		/var/lib/shop/$2/$2.db 'SELECT id, item, cents FROM sales ORDER BY id'"
}

has_all_sales() { sales shop17 till | grep -F tea | diff - <(sales office office); }

# back_to_normal WHAT
back_to_normal() {
	local start=$SECONDS
	eventually sell_online
	eventually has_all_sales
	echo "== $((SECONDS - start)) s after $1, the office has all" \
		"$(sales office office | grep -o tea | wc -l) sales"
}

# restart_daemons: the programs keep running.
restart_daemons() {
	local host
	for host in shop17 office; do
		on $host 'systemctl restart seedpeer-peer@any'
		sell '^sold tea for 250'
		back_to_normal "the restart of the daemon on $host"
		on $host 'systemctl kill --signal KILL seedpeer-peer@any'
		sell '^sold tea for 250'
		back_to_normal "the crash of the daemon on $host"
	done
	on shop17 'systemctl show -P NRestarts till | grep -x 0'
	on office 'systemctl show -P NRestarts office | grep -x 0'
}

restart_programs() {
	on office 'systemctl stop office'
	sell 'price list: .*no-handler'
	on office 'systemctl start office'
	back_to_normal 'the restart of the office'
	on office 'systemctl kill --signal KILL office'
	on shop17 'systemctl kill --signal KILL till'
	eventually on shop17 'systemctl show -P NRestarts till | grep -x 1; systemctl is-active till'
	back_to_normal 'the crash of both programs'
}

# uplink 0|1: the router stops or resumes forwarding; the link to the till stays up.
uplink() { nsenter -t "$bridge" -n sysctl -qw "net.ipv4.conf.br17.forwarding=$1"; }

sell_offline() {
	sell '^sale .* is queued on this machine'
	grep -q '^sold tea for 250' "$WORK/said"
}

lose_the_uplink() {
	uplink 0
	timed 'a sale without the uplink' sell_offline
	cut_power shop17
	boot shop17
	eventually on shop17 '[ -p /run/till/scanner ]'
	timed 'a sale after a power cut, without the uplink' sell_offline
	uplink 1
	eventually has_all_sales
	back_to_normal 'the return of the uplink'
}

programs() {
	set_up_programs
	back_to_normal 'the setup'
	restart_daemons
	restart_programs
	lose_the_uplink
}
