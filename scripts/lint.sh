#!/usr/bin/env bash
# Looks for faults in the files that are newer than release 0.1.0.
#
# usage: scripts/lint.sh [--self-test]
#   C        clang-tidy with the checks in .clang-tidy
#   shell    shellcheck
#   Python   flake8; mypy --strict, too, outside of tests/
#   Markdown   mypy --strict on the Python blocks; those of a page form one program
#   JavaScript   eslint with the rules in .eslintrc.json
#   --self-test   proves that each of them finds a fault
#
# Files count that git tracks or would add. Those in scripts/lint-exempt.txt do
# not: they existed in that release. A file that is moved or split from one of
# them is entered there; the head of a split one says where it comes from.
# exit status: 0 no findings, 1 findings or no way to look, 2 wrong usage.
set -euo pipefail
[ "$(uname -s)" = Linux ] || { echo 'Seed and Peer runs on Linux only' >&2; exit 1; }

PYTHON=/usr/bin/python3 # Debian's flake8 and mypy belong to it
export NODE_PATH=/usr/share/nodejs # and its eslint finds its modules there

die() {
	echo "lint: $*" >&2
	exit 1
}

need_tools() {
	local tool tools=(clang-tidy shellcheck) lacking=()
	! command -v apt-get >/dev/null || tools+=(eslint) # others have no package
	for tool in "${tools[@]}"; do
		command -v "$tool" >/dev/null || lacking+=("$tool")
	done
	for tool in flake8 mypy; do
		$PYTHON -m $tool --version >/dev/null 2>&1 || lacking+=("$tool")
	done
	[ ${#lacking[@]} = 0 ] ||
		die "${lacking[*]} missing; scripts/deps.sh --lint installs what is"
}

# language FILE: prints it, by the file's suffix or else by its first line.
language() {
	local first=
	case ${1##*/} in
	*.c | *.h) echo c ;;
	*.sh | *.bash) echo shell ;;
	*.py) echo python ;;
	*.md) ! grep -qx '```python' "$1" || echo markdown ;;
	*.js) ! command -v eslint >/dev/null || echo javascript ;;
	*.*) ;;
	*)
		read -r first <"$1" || :
		case $first in
		'#!'*python*) echo python ;;
		'#!'*sh) echo shell ;;
		esac
		;;
	esac 2>/dev/null
}

# files: prints "LANGUAGE FILE" for each file to check.
files() {
	local file kind
	git -c safe.directory="$PWD" ls-files -co --exclude-standard |
		grep -vxFf scripts/lint-exempt.txt | sort -u |
		while read -r file; do
			[ -f "$file" ] || continue
			kind=$(language "$file")
			[ -z "$kind" ] || echo "$kind $file"
		done
}

# compiler_flags: prints those of the Makefile, one per line, without warnings.
compiler_flags() {
	# shellcheck disable=SC2016 # for make
	env -u MAKEFLAGS -u MFLAGS make -s BUILD="$work" SAN= \
		--eval='flags: ; @printf "%s\n" $(ALL_CFLAGS)' flags |
		grep -v '^-W'
}

# Tells the analyzer that a failed cmocka assertion ends the test.
write_assertions() {
	cat >"$work/assertions.h" <<-'END'
		#include <setjmp.h>
		#include <stdarg.h>
		#include <stddef.h>
		#include <stdint.h>
		#include <stdlib.h>
		#include <cmocka.h>
		#undef assert_true
		#undef assert_non_null
		#undef assert_int_equal
		#define assert_true(c) ((c) ? (void)0 : abort())
		#define assert_non_null(p) assert_true((p) != NULL)
		#define assert_int_equal(a, b) assert_true((a) == (b))
	END
}

# start COMMAND...: runs it in the background, one job per processor, with its
# output in a file of its own.
started=0
start() {
	while [ "$(jobs -rp | wc -l)" -ge "$(nproc)" ]; do
		wait -n || :
	done
	started=$((started + 1))
	{ "$@" >"$work/$started.said" 2>&1 || mv "$work/$started".{said,failed}; } &
}

# check_examples PAGE: other lines become blank, so findings have the page's line numbers.
check_examples() {
	local program
	program=$(awk '/^```/ { code = 0 } { print code ? $0 : "" } /^```python$/ { code = 1 }' "$1")
	MYPYPATH=src/library $PYTHON -m mypy --strict --no-error-summary --follow-imports=silent \
		--cache-dir=/dev/null -c "$program" | sed "s|^<string>|$1|"
}

start_all() {
	local flags c shell python javascript source file of_unit
	mapfile -t flags <"$work/compiler_flags"
	mapfile -t c < <(sed -n 's/^c //p' "$work/files")
	mapfile -t shell < <(sed -n 's/^shell //p' "$work/files")
	mapfile -t python < <(sed -n 's/^python //p' "$work/files")
	mapfile -t javascript < <(sed -n 's/^javascript //p' "$work/files")
	mapfile -t source < <(sed -n 's/^python //p' "$work/files" | grep -v ^tests/)
	for file in "${c[@]}"; do
		of_unit=()
		[[ $file != tests/unit/* ]] ||
			of_unit=(-Itests/unit -include "$work/assertions.h")
		start clang-tidy --quiet "$file" -- -x c "${flags[@]}" -Itests "${of_unit[@]}"
	done
	[ ${#source[@]} = 0 ] || start $PYTHON -m mypy --strict --no-error-summary \
		--follow-imports=skip --cache-dir=/dev/null "${source[@]}"
	while read -r file; do
		start check_examples "$file"
	done < <(sed -n 's/^markdown //p' "$work/files")
	[ ${#shell[@]} = 0 ] || start shellcheck -x -P SCRIPTDIR -f gcc "${shell[@]}"
	[ ${#python[@]} = 0 ] || start $PYTHON -m flake8 "${python[@]}"
	[ ${#javascript[@]} = 0 ] || start eslint -f unix "${javascript[@]}"
	wait
}

# findings FILE: prints the lines of a linter's output that name one of our files.
# Findings of clang-tidy in an exempt header are ignored.
findings() {
	sed "s|^$PWD/||" "$1" | awk -F: '
		FNR == NR { sub(/^[a-z]* /, ""); ours[$0]; next }
		/^[^:]+:[0-9]+:/ { found = 1 }
		$1 in ours && (!/: note: / || /\[SC[0-9]+\]$/)
		END { exit !found }' "$work/files" -
}

# lint: prints every finding in the tree of the current directory.
lint() {
	local said count broken=0
	rm -f "$work"/*
	files >"$work/files"
	compiler_flags >"$work/compiler_flags" || die 'make does not tell the flags'
	write_assertions
	start_all
	for said in "$work"/*.failed; do
		[ -e "$said" ] || continue
		findings "$said" >>"$work/findings" || { cat "$said" && broken=1; }
	done
	touch "$work/findings"
	sort -u "$work/findings"
	count=$(sort -u "$work/findings" | wc -l)
	echo "lint: $(wc -l <"$work/files") files, ${count/#0/no} findings"
	[ "$count" = 0 ] && [ $broken = 0 ]
}

# plant FILE TEXT [FINDING]: writes the file, and notes the expected finding.
plant() {
	mkdir -p "$(dirname "$1")"
	printf '%b' "$2" >"$1"
	[ $# = 2 ] || expected+=("$1:.*$3")
}

# Lints a small tree with a fault for each linter, and the same faults in files that
# must be ignored.
self_test() {
	local c shell python javascript expected=() finding failed=0 said=$work/said
	c='int f(void);\nint f(void)\n{\n\tint *p = 0;\n\treturn *p;\n}\n'
	# shellcheck disable=SC2016 # to be found below
	shell='#!/bin/sh\nrm $1\n'
	python='import os\n\n\ndef f(a):\n    return a\n'
	javascript='const unused = 1;\n'
	mkdir -p "$work"/{run,tree/scripts}
	cp .clang-tidy .flake8 .eslintrc.json "$work/tree"
	cd "$work/tree"
	work=$work/run
	git init -q
	echo 'ALL_CFLAGS = -std=c11' >Makefile
	echo ignored.py >.gitignore
	printf '%s\n' old.{c,sh,py,js} >scripts/lint-exempt.txt
	plant new.c "$c" core.NullDereference
	plant tests/new.h "$c" core.NullDereference
	plant new.sh "$shell" SC2086
	plant named "$shell" SC2086
	plant tests/new.py "$python" F401
	plant new.py "$python" no-untyped-def
	! command -v eslint >/dev/null || plant new.js "$javascript" no-unused-vars
	# shellcheck disable=SC2016 # a Markdown fence
	plant new.md 'Text.\n```python\nn: int = ""\n```\nMore text.\n' '3: .*assignment'
	plant old.c "$c"
	plant old.sh "$shell"
	plant old.py "$python"
	plant old.js "$javascript"
	plant ignored.py "$python"
	! lint >"$said" || failed=1
	for finding in "${expected[@]}"; do
		grep -q "^$finding" "$said" || failed=1
	done
	! grep -Eq '^(old|ignored)|tests/new.py.*untyped' "$said" || failed=1
	[ $failed = 0 ] || { cat "$said" && die 'self-test: not what was planted'; }
	echo "lint: self-test: ${#expected[@]} faults found, none where not to look"
}

case $#${1-} in
0) job=lint ;;
1--self-test) job=self_test ;;
*)
	echo 'usage: scripts/lint.sh [--self-test]' >&2
	exit 2
	;;
esac
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
need_tools
work=$(mktemp -d)
# shellcheck disable=SC2064 # the name as it is now
trap "rm -rf '$work'" EXIT
$job
