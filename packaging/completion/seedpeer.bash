# Completion for seed and peer. The program says what belongs at the cursor (--complete), and
# all names come from it. They are compared and quoted as text: compgen -W would expand them.

# Runs the program silently, with the -c of the command line. A hung daemon costs 3 seconds.
_seedpeer_run()
{
	timeout 3 "$program" ${config:+-c "$config"} "$@" </dev/null 2>/dev/null
}

# Prints the names of a kind, one per line.
_seedpeer_names()
{
	local directory socket

	case $1 in
	keys) { _seedpeer_run --values --wait 0 && _seedpeer_run --values 'file~>' --wait 0; } |
		cut -d' ' -f1 ;;
	stored) _seedpeer_run files --wait 0 | sed -E '1d; s/( +[^ ]+){6}$//' ;;
	machines) _seedpeer_run --members --all --wait 0 | awk '$1 != "-" { print $1 }' ;;
	absent) _seedpeer_run --members --all --wait 0 | awk '$3 == "absent" { print $1 }' ;;
	running)
		directory=$(_seedpeer_run --print-config |
			sed -n '/^\[control\]/,/^$/s/^directory = //p')
		for socket in "$directory"/"${program##*[-/]}"-*.sock; do
			socket=${socket##*/}
			socket=${socket#*-} # the name may have one, too
			[ "$socket" = '*.sock' ] || echo "${socket%.sock}"
		done
		_seedpeer_run --to help | sed -E 's/^ +([0-9], )?([a-z]+).*/\2/'
		;;
	settings | seeds | queries) _seedpeer_run --print-config | awk -v what="$1" '
		/^\[/ { section = substr($1, 2, length($1) - 2); next }
		/^#[a-z]/ { sub(/#/, "") }
		/^[^#]/ && what == "settings" { print section "." $1 "=" }
		/^[^#]/ && what == section { print $1 }' ;;
	esac
}

# Sets `words` to the arguments up to the cursor, without their outer quotes. Bash splits them
# at : = and @, which keys may contain.
_seedpeer_split()
{
	local line=${COMP_LINE-${COMP_WORDS[*]}} part i

	line=${line:0:${COMP_POINT-${#line}}}
	line=${line#*"${COMP_WORDS[0]}"}
	words=('')
	for ((i = 1; i <= COMP_CWORD; i++)); do
		part=${COMP_WORDS[i]}
		((i < COMP_CWORD)) || part=${line#"${line%%[![:space:]]*}"}
		[[ $line != [[:space:]]* ]] || words+=('')
		line=${line#*"$part"}
		part=${part#[\"\']}
		words[-1]+=${part%[\"\']}
	done
}

# $2 is the end of the word, which bash replaces.
_seedpeer()
{
	local program=${COMP_WORDS[0]/#\~/$HOME} config='' kind='' answer words word kept name

	COMPREPLY=()
	_seedpeer_split
	mapfile -t answer < <(_seedpeer_run --complete "${words[@]:1}")
	kind=${answer[0]-} config=${answer[1]-}
	word=${words[-1]}
	kept=${word%"${2-$word}"}
	case $kind in
	file | directory)
		compopt -o filenames
		mapfile -t COMPREPLY < <(compgen -A "$kind" -- "${2-$word}")
		return
		;;
	settings) compopt -o nospace ;;
	esac
	[[ $kind != stored ]] || word=${word//\\/} kept=${kept//\\/}
	while IFS= read -r name; do
		[[ $name == "$word"* && $name != "$kept" ]] || continue
		printf -v name %q "${name#"$kept"}"
		COMPREPLY+=("$name")
	done < <(printf '%s\n' "${answer[@]:2}" && _seedpeer_names "$kind")
}

complete -F _seedpeer seed peer
