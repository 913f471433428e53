#!/usr/bin/env bash
# Keeps the rooms of the house apart: reads the include lines under include/,
# src/ and tests/sim/, and the lengths of functions.
#
# usage: scripts/check-layers.sh [--self-test]
#
#   room         may include
#   base         base
#   config       base, config
#   wire         base, wire
#   core         base, config, core, wire/message.h, wire/batch.h
#   io           base, config, wire, io
#   map          base, config, wire, io, map
#   seed         all but delivery, journal, member, gateway, client and peer
#   delivery     base, config, wire, core, io, delivery
#   journal      base, config, wire, core, io, journal
#   member       as delivery, and journal and member
#   gateway      the same, and gateway
#   client       the same, and client
#   library      as client, and seed; no other room includes it
#   peer         all but seed
#   sim          base, config, wire, core, sim (it has no operating system)
#
#   part of the core         may include the private headers of
#   tables                   tables
#   neighbors                tables, neighbors
#   membership               tables, neighbors, membership
#   gossip                   tables, neighbors, gossip
#   registry                 tables, registry
#   consumer                 tables, consumer
#   src/core itself          all of them
#
#   folder of src/io         may include the headers of its own files, and of
#   os                       nothing else
#   log, net                 os
#   transport                os, log, net, wire
#   settings                 os, log
#   admin                    os, log, net, settings, wire
#
# An include line names the room. include/ knows nothing of headers private to
# src/, and no room those of another; but the simulator's checks look inside of
# the core. cJSON is included by src/wire/codec.c, inih by src/config/read.c,
# libsodium by src/base/crypto.c, libmicrohttpd by src/io/admin/mhd.h,
# SQLite by src/journal/sqlite.h, and by
# nobody else; base, config, wire and core include no header of the operating system
# that is about files, clocks, threads or connections. A .c file starts with its
# own header. No function has more than 70 lines; the 90th percentile is printed
# (aim: 35).
# exit status: 0 fine, 1 a breach (each is printed), 2 wrong usage.
set -euo pipefail

LINES_MAX=70
INSPECTOR='tests/sim/check.c core/node_parts.h' # looks inside of the core

sources() {
	find include src tests/sim -name '*.[ch]' 2>/dev/null | sort
}

# allowed ROOM HEADER: HEADER is room/name.h
allowed() {
	case $1:$2 in
	base:base/* | config:base/* | config:config/* | wire:base/* | wire:wire/*) ;;
	core:base/* | core:config/* | core:core/*) ;;
	core:wire/message.h | core:wire/batch.h) ;;
	io:base/* | io:config/* | io:wire/* | io:io/*) ;;
	map:base/* | map:config/* | map:wire/* | map:io/* | map:map/*) ;;
	member:base/* | member:config/* | member:wire/* | member:core/*) ;;
	member:io/* | member:delivery/* | member:member/*) ;;
	member:journal/*) ;;
	delivery:member/* | delivery:journal/*) return 1 ;;
	journal:member/* | journal:delivery/* | seed:journal/*) return 1 ;;
	delivery:* | journal:*) allowed member "$2" ;;
	gateway:gateway/*) ;;
	gateway:*) allowed member "$2" ;;
	library:library/* | library:seed/*) ;;
	library:*) allowed client "$2" ;;
	*:library/*) return 1 ;;
	client:client/*) ;;
	client:*) allowed gateway "$2" ;;
	seed:client/* | seed:gateway/* | seed:delivery/*) return 1 ;;
	seed:member/* | seed:peer/* | peer:seed/*) return 1 ;;
	seed:*/* | peer:*/*) ;;
	sim:base/* | sim:config/* | sim:wire/* | sim:core/* | sim:sim/*) ;;
	*) return 1 ;;
	esac
}

# part_ok FILE HEADER: false if a part of the core includes one that it may not.
part_ok() {
	local from=${1#src/core/} to=${2#core/}
	[[ $1 = src/core/*/* && $2 = core/* ]] || return 0
	case ${from%/*}:$to in
	*:tables/* | membership:neighbors/* | gossip:neighbors/*) ;;
	*:*/*) [ "${from%/*}" = "${to%/*}" ] ;;
	*) [ -e "include/$2" ] ;;
	esac
}

# io_folder PATH: sets $folder for a file or header of io. A public header belongs
# to the folder of its .c file, or to os if it has none.
io_folder() {
	local name=${1#*io/} source
	for source in src/io/*/"${name%.h}.c"; do
		[ ! -e "$source" ] || name=${source#src/io/}
	done
	folder=os
	[[ $name != */* ]] || folder=${name%/*}
}

# folder_ok FILE HEADER: false if a folder of io includes one that it may not.
folder_ok() {
	local folder from
	[[ $1 = */io/* ]] || return 0
	io_folder "$1"
	from=$folder
	case $2 in
	io/*) io_folder "$2" ;;
	wire/*) folder=wire ;;
	esac
	case $from:$folder in
	*:os | transport:log | transport:net | transport:wire | settings:log) ;;
	admin:log | admin:net | admin:settings | admin:wire) ;;
	*) [ "$from" = "$folder" ] ;;
	esac
}

# foreign_ok FILE HEADER: HEADER as it stands between < and >
foreign_ok() {
	case $2 in
	cJSON.h | */cJSON.h | cJSON_*) [ "$1" = src/wire/codec.c ] ;;
	ini.h | inih/*) [ "$1" = src/config/read.c ] ;;
	sodium.h | sodium/*) [ "$1" = src/base/crypto.c ] ;;
	microhttpd.h) [ "$1" = src/io/admin/mhd.h ] ;;
	sqlite3.h) [ "$1" = src/journal/sqlite.h ] ;;
	histedit.h) [ "$1" = src/peer/editor.c ] ;;
	unistd.h | fcntl.h | time.h | poll.h | signal.h | pthread.h | \
		threads.h | netdb.h | dirent.h | sys/socket.h | sys/time.h | \
		sys/stat.h | sys/epoll.h | sys/ioctl.h)
		[[ $1 != */base/* && $1 != */config/* && $1 != */wire/* && $1 != */core/* ]]
		;;
	esac
}

# room_of FILE
room_of() {
	case $1 in
	tests/sim/*) echo sim ;;
	*) cut -d/ -f2 <<<"$1" ;;
	esac
}

# check_own_header FILE FIRST-INCLUDE
check_own_header() {
	local own=${1#src/}
	own=${own%.c}.h
	[[ $own != io/* || -e src/$own ]] || own=io/${own##*/}
	if [ -e "include/$own" ] || [ -e "src/$own" ]; then
		[ "$2" = "\"$own\"" ] || echo "$1: the first include is not \"$own\""
	fi
}

check_file() {
	local file=$1 room include header first=
	room=$(room_of "$file")
	while read -r include; do
		[ -n "$include" ] || continue
		header=${include:1:-1}
		[ -n "$first" ] || first=$include
		foreign_ok "$file" "$header" ||
			echo "$file: $include belongs to another file"
		[ "${include:0:1}" = '"' ] || continue
		if [[ $header != */* ]]; then
			[ "$room" = sim ] || foreign_name "$header" ||
				echo "$file: $include does not name its room"
		elif ! allowed "$room" "$header" || ! part_ok "$file" "$header"; then
			echo "$file: $room may not include $include"
		elif ! folder_ok "$file" "$header"; then
			echo "$file: its folder of io may not include $include"
		elif [ ! -e "include/$header" ] && [ -e "src/$header" ]; then
			[[ $file = src/$room/* && $header = $room/* ]] ||
				[ "$file $header" = "$INSPECTOR" ] ||
				echo "$file: $include is private to its room"
		fi
	done < <(sed -nE 's/^[ \t]*#[ \t]*include[ \t]*(<[^>]*>|"[^"]*").*/\1/p' "$file")
	case $file in
	src/*.c) check_own_header "$file" "$first" ;;
	esac
}

foreign_name() {
	[[ $1 = cJSON.h || $1 = ini.h || $1 = sodium.h || $1 = microhttpd.h || $1 = ut*.h ]]
}

# functions FILE...: "lines name file:line" of each; from the line its head
# begins on to the brace that closes it, both in column 0.
functions() {
	awk '
	FNR == 1 { head = 0; inside = 0 }
	inside && /^}/ {
		print FNR - head + 1, name, FILENAME ":" head
		inside = 0; head = 0; next }
	inside { next }
	/^{/ { if (head) inside = 1; next }
	/^[A-Za-z_]/ && !/;[ \t]*$/ && !/^[a-z]+:/ {
		if (!head) { head = FNR; name = "" } }
	head && name == "" && match($0, /[A-Za-z0-9_]+\(/) {
		name = substr($0, RSTART, RLENGTH - 1) }
	/;[ \t]*$/ || /^[ \t]*$/ || /^#/ || /^}/ || /\*\/[ \t]*$/ { head = 0 }
	' "$@"
}

check_lengths() {
	local all
	# shellcheck disable=SC2046 # names without spaces
	all=$(functions $(sources | grep '\.c$') /dev/null | sort -n)
	[ -n "$all" ] || return 0
	awk -v max=$LINES_MAX '$1 > max {
		print $3 ": " $2 " has " $1 " lines, more than " max }' <<<"$all"
	awk '{ n[NR] = $1; last = $0 } END {
		p50 = int(NR * 0.5 + 0.999); p90 = int(NR * 0.9 + 0.999)
		print "functions: " NR ", median " n[p50] " lines, 90th percentile " \
			n[p90] ", longest " last }' <<<"$all" >&2
}

# check: every breach of the tree in the current directory.
check() {
	local file breaches
	breaches=$(
		while read -r file; do
			check_file "$file"
		done < <(sources)
		check_lengths
	)
	[ -z "$breaches" ] && return 0
	printf '%s\n' "$breaches"
	return 1
}

# A small tree that is fine, then one breach after the other put into it.
self_test() {
	local tree failed=0 file want text
	tree=$(mktemp -d)
	# shellcheck disable=SC2064 # the name as it is now
	trap "rm -rf '$tree'" EXIT
	cd "$tree"
	expect() { # WANT-STATUS NAME TEXT-SAID
		local got=0
		check >said 2>said.lengths || got=$?
		if [ $got != "$1" ] || { [ -n "$3" ] && ! grep -qF "$3" said; }; then
			echo "check-layers: self-test: $2: status $got, not $1" >&2
			cat said >&2
			failed=1
		fi
	}
	mkdir -p {include,src}/{base,config,wire,core,io,map,seed,member,peer} tests/sim \
		src/core/{neighbors,membership,gossip} src/io/{net,transport,admin}
	echo '#include <stddef.h>' | tee include/base/buf.h include/wire/frame.h \
		include/wire/message.h include/wire/codec.h include/core/node.h \
		include/io/link.h src/core/node_parts.h src/io/link_impl.h \
		src/core/{neighbors/neighbors,membership/membership}.h >src/seed/service.h
	printf '#include "core/node.h"\n#include "core/node_parts.h"\n' >src/core/node.c
	echo '#include "core/neighbors/neighbors.h"' >src/core/gossip/tree.c
	printf '#include "wire/codec.h"\n#include <cjson/cJSON.h>\n' >src/wire/codec.c
	printf '#include "io/link.h"\n#include <poll.h>\n#include "wire/frame.h"\n' >src/io/transport/link.c
	printf '#include "core/node.h"\n#include "io/link.h"\n' |
		tee include/member/hub.h >src/peer/main.c
	echo '#include "member/hub.h"' | tee src/member/hub.c >>src/peer/main.c
	{
		printf '/* a */\nstatic int\nlong_one(int a,\n\tint b)\n{\n'
		printf '\ta += %d;\n' {1..64}
		printf '\treturn a;\n}\n'
	} >src/base/long.c
	expect 0 'a clean tree' ''
	grep -q 'longest 70 long_one src/base/long.c:2' said.lengths ||
		{ echo 'check-layers: self-test: lengths' >&2 && failed=1; }
	while read -r file want text; do
		printf '%b' "$text" >"$file"
		expect 1 "$text in $file" "$want"
		rm "$file"
	done <<-'END'
		src/base/a.c wire/frame.h #include "wire/frame.h"\n
		include/base/a.h core/node.h #include "core/node.h"\n
		src/base/b.c config/config.h #include "config/config.h"\n
		src/config/a.c wire/frame.h #include "wire/frame.h"\n
		src/wire/a.c core/node.h #include "core/node.h"\n
		src/core/a.c wire/codec.h #include "wire/codec.h"\n
		src/core/b.c io/link.h   # include "io/link.h" // why\n
		src/io/a.c core/node.h #include "core/node.h"\n
		src/io/b.c seed/service.h #include "seed/service.h"\n
		src/io/net/a.c folder #include "io/link.h"\n
		src/io/net/b.c folder #include "wire/frame.h"\n
		src/io/admin/a.c folder #include "io/transport/parts.h"\n
		include/io/a.h folder #include "io/link.h"\n
		src/io/net/link.c first #include "base/buf.h"\n
		src/map/a.c core/node.h #include "core/node.h"\n
		src/peer/a.c seed/service.h #include "seed/service.h"\n
		src/member/a.c peer/hooks.h #include "peer/hooks.h"\n
		src/member/b.c map/map.h #include "map/map.h"\n
		src/seed/b.c member/hub.h #include "member/hub.h"\n
		src/peer/b.c private #include "core/node_parts.h"\n
		src/seed/a.c private #include "io/link_impl.h"\n
		include/core/b.h private #include "core/node_parts.h"\n
		src/core/gossip/a.c membership.h #include "core/membership/membership.h"\n
		src/core/membership/a.c node_parts.h #include "core/node_parts.h"\n
		src/core/c.c cJSON #include <cjson/cJSON.h>\n
		src/io/c.c sodium #include <sodium.h>\n
		src/peer/c.c ini.h #include "ini.h"\n
		src/io/e.c microhttpd #include <microhttpd.h>\n
		src/peer/d.c histedit #include <histedit.h>\n
		src/core/d.c time.h #include <time.h>\n
		src/io/d.c room #include "link.h"\n
		tests/sim/a.c io/link.h #include "io/link.h"\n
		src/seed/service.c first #include "base/buf.h"\n#include "seed/service.h"\n
	END
	sed -i 's/^	return a;/\n&/' src/base/long.c
	expect 1 'a function of 71 lines' 'long_one has 71 lines'
	[ $failed = 0 ] && echo 'check-layers: self-test passed'
}

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
case $#${1-} in
0) check ;;
1--self-test) self_test ;;
*)
	echo 'usage: scripts/check-layers.sh [--self-test]' >&2
	exit 2
	;;
esac
