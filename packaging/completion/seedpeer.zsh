#compdef seed peer
# Completion for seed and peer. All names come from the program; compadd quotes them.

local program=${${(Q)words[1]}/#\~/$HOME} word option job patterns dashes config
local section line directory
local -i operands
local -a run names settings seeds queries

for word in "${(@Q)words[2,CURRENT-1]}"; do
	if [[ -n $option ]]; then
		[[ $option != (-c|--config) ]] || config=$word
		option=
		continue
	fi
	case $dashes$word in
	--) dashes=+ ;;
	--config=*) config=${word#*=} ;;
	--to | --forget | --query | --join) option=$word job=$word ;;
	-[acl] | --advertise | --batch | --config | --count | --default | --expect | --file | \
		--listen | --log-dir | --log-level | --machine | --set | --tag | --topic | \
		--ttl | --wait) option=$word ;;
	--get | --put | --delete | --values | --members | --send | --receive | --trace | \
		--init | --list | --map | --doctor) job=$word ;;
	--matching | --applied) patterns+=$word ;;
	-?*) ;;
	*) [[ -n $job ]] && operands+=1 || job=--$word ;;
	esac
done
[[ -n $option || $dashes$PREFIX != -* ]] || option=-

# A hung daemon costs 3 seconds.
run=(timeout 3 $program ${config:+-c} $config)

for line in ${(f)"$($run --print-config 2>/dev/null)"}; do
	case $line in
	\[*) section=${${line#\[}%\]} ;;
	[^\#]*)
		settings+=($section.${line%% *}=)
		[[ $section.${line%% *} != control.directory ]] || directory=${line#*= }
		[[ $section != seeds ]] || seeds+=(${line%% *})
		[[ $section != queries ]] || queries+=(${line%% *})
		;;
	esac
done

case ${option:-$job} in
-) names=(${=$($run --help 2>/dev/null | grep -oE '^  (-[a-zA-Z],|   ) --[a-z-]+' | tr -d ,)}) ;;
-c | --config | --file | --join) _files; return ;;
--log-dir) _files -/; return ;;
--log-level) names=(error warn info debug) ;;
--set) compadd -S '' -a settings; return ;;
--to)
	names=($directory/${program##*[-\/]}-*.sock(N:t:r))
	names=(${names#*-} $($run --to help 2>/dev/null | sed -E 's/^ +([0-9], )?([a-z]+).*/\2/'))
	;;
--machine) names=($($run --members --all --wait 0 2>/dev/null | awk '$1 != "-" { print $1 }')) ;;
--forget) names=($($run --members --all --wait 0 2>/dev/null | awk '$3 == "absent" { print $1 }')) ;;
--query) [[ -z $option ]] || names=($queries) ;;
*)
	if [[ -n $option ]]; then
		_message value
	elif [[ $job == --values || $patterns == *matching* ||
		$job$operands == --(get|put|delete)0 ||
		( -n $patterns && $job != --(put|delete) ) ]]; then
		names=($($run --values --wait 0 2>/dev/null | cut -d' ' -f1))
	elif [[ -z $job && $program == *seed ]]; then
		names=($seeds)
	elif [[ -z $job ]]; then
		names=(get put delete values members status help)
	fi
	;;
esac
compadd -a names
