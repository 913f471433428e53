# shellcheck shell=bash
# Runs the examples office.py and till.py as services of ordinary users. The till is behind a
# router, and alpha is the seed. Sourced by scripts/systemd.sh.
# shellcheck disable=SC2016,SC2154 # the containers' shells expand them; systemd.sh sets $package

services() { documented examples/shop 'Running them as services' "$1"; }

# set_up_machines: up to where the page begins.
set_up_machines() {
	local host
	# shellcheck disable=SC2034 # containers.sh reads it
	ADDRESSES[office]=192.0.2.5
	new_machines alpha office
	install_package alpha "$package"
	install_package office "$package"
	on alpha "$(guide 2 | sed 's/ beta gamma//; /gamma/d; s/beta/office/')"
	create_behind_router shop17
	boot shop17
	install_package shop17 "$package"
	on alpha "$(documented edges 'Inviting a machine' 1 | sed s/shop7/shop17/g)"
	for host in office shop17; do
		cp "${package%/*}"/{libseedpeer0,python3-seedpeer}_"$(dpkg-deb -f "$package" Version)"_*.deb \
			"$WORK/$host/root"
	done
}

# follow_the_page: the first sale must print what the page shows.
follow_the_page() {
	on office "$(merged examples/shop 'Running them as services' 1)"
	on office "$(services 1)"
	on shop17 "$(merged examples/shop 'Running them as services' 2)"
	on shop17 "$(services 2)"
	on shop17 "$(services 3)" | tee "$WORK/said"
	diff <(section examples/shop 'Running them as services' | sed -n '/^Sell /,$s/^    \([^# ]\)/\1/p') \
		<(grep -E '^(sold|sale) ' "$WORK/said")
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
	sell 'no delivery: no-handler'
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

# read_the_databases: a user who may not write them reads each for 8 s.
read_the_databases() {
	local name host
	for name in till office; do
		host=${name/till/shop17}
		on "$host" "systemd-run --quiet --unit report --uid nobody python3 -c 'import sqlite3, time
rows = sqlite3.connect(\"/var/lib/shop/$name/$name.db\").execute(\"SELECT * FROM sales\")
time.sleep(8)'; sleep 1"
		sell '^sold tea for 250'
		back_to_normal "a report on $host"
		on "$host" "! systemctl is-failed report"
		on "$host" "systemctl show -P NRestarts $name | grep -x 0"
	done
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

# add_an_owner: the page asks for one only if the tills are full members, but an edge takes it too.
add_an_owner() {
	local owner commands
	owner=$(on office "$(documented owners 'Making an owner' 1)")
	commands=$(documented examples/shop 'Tills with the network key' 1 |
		sed "s/ OFFICE=.*/ OFFICE=$owner/")
	on office "$commands"
	on shop17 "${commands/UNIT=office/UNIT=till}"
	back_to_normal 'the new owner'
}

# change_prices: the till follows office.py, and only without its drop-in the ordinary key.
change_prices() {
	on office 'sed -i.old s/250/260/ /opt/office/office.py; systemctl restart office'
	eventually sell '^sold tea for 260'
	on office 'systemctl stop office; mv /opt/office/office.py{.old,}'
	on alpha 'seedpeer-peer put price.tea 1 --confirm --all'
	sell '^sold tea for 260'
	on shop17 'mv /etc/systemd/system/till.service.d .; systemctl daemon-reload; systemctl restart till'
	eventually sell '^sold tea for 1 cents'
	on shop17 'mv till.service.d /etc/systemd/system; systemctl daemon-reload; systemctl restart till'
	eventually sell '^sold tea for 260'
	on office 'systemctl start office'
	eventually sell '^sold tea for 250'
	back_to_normal 'the change of prices'
}

back_up_the_office() {
	on office "$(maintain 'Making a backup' 1)"
	on office 'tar -xOf seedpeer.tar.gz var/lib/seedpeer/peer-any/owner.key | cmp owner.key'
	back_to_normal 'the backup'
}

programs() {
	set_up_machines
	follow_the_page
	back_to_normal 'the setup'
	add_an_owner
	change_prices
	back_up_the_office
	read_the_databases
	restart_daemons
	restart_programs
	lose_the_uplink
}
