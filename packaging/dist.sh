#!/usr/bin/env bash
# Packs the source: the same files give the same bytes, wherever and whenever.
#
# usage: packaging/dist.sh VERSION DIRECTORY     writes seedpeer-VERSION.tar.gz
#
# All files that git knows, as they are now; in an unpacked archive, or without git:
# all that are there but what was built. Their time is that of the last commit, or of the
# archive, or $SOURCE_DATE_EPOCH. exit status: 0 done, 1 failed, 2 wrong usage.
set -euo pipefail
[ "$(uname -s)" = Linux ] || { echo 'Seed and Peer runs on Linux only' >&2; exit 1; }
if [ $# != 2 ]; then
	echo 'usage: packaging/dist.sh VERSION DIRECTORY' >&2
	exit 2
fi
name=seedpeer-$1
mkdir -p "$2"
out=$(readlink -f "$2")/$name.tar.gz
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."

if [ -e .git ] && command -v git >/dev/null; then
	git() { command git -c safe.directory="$PWD" "$@"; } # also for root
	files() { git ls-files -z; }
	time=$(git log -1 --format=%ct)
else
	files() {
		find . \( -path ./.git -o -path ./.cache -o -path ./bin -o -path ./build -o \
			-name __pycache__ -o -name .pytest_cache \) -prune -o ! -type d -printf '%P\0'
	}
	time=$(stat -c %Y CHANGELOG.md)
fi
files | LC_ALL=C sort -z |
	tar --create --null --no-recursion --files-from=- --transform="s,^,$name/,S" \
		--mtime="@${SOURCE_DATE_EPOCH:-$time}" --owner=0 --group=0 --numeric-owner \
		--mode=u+rw,go=u,go-w --format=ustar |
	gzip -9n >"$out.new"
mv "$out.new" "$out"
echo "$out"
