#compdef seed peer
# Completion for seed and peer. The program says what belongs at the cursor (--complete), and
# all names come from it; compadd quotes them.

local program=${${(Q)words[1]}/#\~/$HOME} kind config section line directory
local -a run names settings seeds queries

names=("${(@f)$($program --complete "${(@Q)${(@)words[1,CURRENT-1]}[2,-1]}" "$PREFIX" 2>/dev/null)}")
kind=$names[1] config=$names[2]
names=($names[3,-1])

# A hung daemon costs 3 seconds.
run=(timeout 3 $program ${config:+-c} $config)

for line in ${(f)"$($run --print-config 2>/dev/null)"}; do
	case $line in
	\[*) section=${${line#\[}%\]} ;;
	\#[a-z]*) settings+=($section.${${line#?}%% *}=) ;;
	[^\#]*)
		settings+=($section.${line%% *}=)
		[[ $section.${line%% *} != control.directory ]] || directory=${line#*= }
		[[ $section != seeds ]] || seeds+=(${line%% *})
		[[ $section != queries ]] || queries+=(${line%% *})
		;;
	esac
done

case $kind in
file) _files; return ;;
directory) _files -/; return ;;
settings) compadd -S '' -a settings; return ;;
seeds | queries) names=(${(P)kind}) ;;
running)
	names=($directory/${program##*[-\/]}-*.sock(N:t:r))
	names=(${names#*-} $($run --to help 2>/dev/null | sed -E 's/^ +([0-9], )?([a-z]+).*/\2/'))
	;;
keys) names=($({ $run --values --wait 0 && $run --values 'file~>' --wait 0 } 2>/dev/null |
	cut -d' ' -f1)) ;;
stored) names=(${(f)"$($run files --wait 0 2>/dev/null | sed -E '1d; s/( +[^ ]+){6}$//')"}) ;;
machines) names=($($run --members --all --wait 0 2>/dev/null | awk '$1 != "-" { print $1 }')) ;;
absent) names=($($run --members --all --wait 0 2>/dev/null | awk '$3 == "absent" { print $1 }')) ;;
esac
compadd -a names
