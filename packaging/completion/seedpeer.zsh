#compdef seed peer
# Completion for seed and peer. Options, keys and seeds come from the program.

local program=${(Q)words[1]} section line directory
local -a options keys seeds running

for line in ${(f)"$($program --print-config 2>/dev/null)"}; do
	case $line in
	\[*) section=${${line#\[}%\]} ;;
	[[:alnum:]]*)
		keys+=($section.${line%% *}=)
		[[ $section.${line%% *} != control.directory ]] || directory=${line#*= }
		[[ $section != seeds ]] || seeds+=(${line%% *})
		;;
	esac
done

case $words[CURRENT-1] in
-c | --config | --file) _files ;;
--log-dir) _files -/ ;;
--log-level) compadd error warn info debug ;;
--set) compadd -S '' -a keys ;;
-a | --advertise | -l | --listen | --batch | --count | --default | --delete | --forget | --get | --machine | --matching | --topic | --ttl | --wait) _message value ;;
*)
	if (( ${words[(I)--to]} && ${words[(I)--to]} < CURRENT )); then
		running=($directory/${program##*[-\/]}-*.sock(N:t:r))
		compadd -- ${running#*-} $($program --to help 2>/dev/null |
			sed -E 's/^ +([0-9], )?([a-z]+).*/\2/')
	elif [[ $PREFIX != -* && $program == *seed ]]; then
		compadd -a seeds
	else
		options=(${="$($program --help 2>/dev/null |
			sed -nE 's/^ +(-[a-zA-Z])?,? *(--[a-z-]+).*/\1 \2/p')"})
		compadd -a options
	fi
	;;
esac
