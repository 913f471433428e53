# Completion for seed and peer. Options, keys and seeds come from the program.

# _seedpeer_words PROGRAM options | keys | seeds | running
_seedpeer_words()
{
	case $2 in
	options) "$1" --help | sed -nE 's/^ +(-[a-zA-Z])?,? *(--[a-z-]+).*/\1 \2/p' ;;
	running)
		local directory socket
		directory=$("$1" --print-config | sed -n '/^\[control\]/,/^$/s/^directory = //p')
		for socket in "$directory"/"${1##*[-/]}"-*.sock; do
			socket=${socket##*/}
			socket=${socket#*-} # the name may have one, too
			[ "$socket" = '*.sock' ] || echo "${socket%.sock}"
		done
		"$1" --to help | sed -E 's/^ +([0-9], )?([a-z]+).*/\2/'
		;;
	*) "$1" --print-config | awk -v what="$2" '
		/^\[/ { section = substr($1, 2, length($1) - 2); next }
		/^[A-Za-z0-9]/ && what == "keys" { print section "." $1 "=" }
		/^[A-Za-z0-9]/ && what == "seeds" && section == "seeds" { print $1 }' ;;
	esac 2>/dev/null
}

_seedpeer()
{
	local program=${COMP_WORDS[0]/#\~/$HOME} word=${COMP_WORDS[COMP_CWORD]}

	COMPREPLY=()
	case ${COMP_WORDS[COMP_CWORD - 1]} in
	-c | --config | --file)
		compopt -o filenames
		mapfile -t COMPREPLY < <(compgen -f -- "$word")
		;;
	--log-dir)
		compopt -o filenames
		mapfile -t COMPREPLY < <(compgen -d -- "$word")
		;;
	--log-level) mapfile -t COMPREPLY < <(compgen -W 'error warn info debug' -- "$word") ;;
	--set)
		compopt -o nospace
		mapfile -t COMPREPLY < <(compgen -W "$(_seedpeer_words "$program" keys)" -- "$word")
		;;
	-a | --advertise | -l | --listen | --batch | --count | --default | --delete | --forget | --get | --machine | --matching | --topic | --ttl | --wait | =) ;;
	*)
		local words=options
		[[ $word == -* || $program != *seed ]] || words=seeds
		[[ " ${COMP_WORDS[*]:0:COMP_CWORD} " != *' --to '* ]] || words=running
		mapfile -t COMPREPLY < <(compgen -W "$(_seedpeer_words "$program" $words)" -- "$word")
		;;
	esac
}

complete -F _seedpeer seed peer
