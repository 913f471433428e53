#compdef seedpeer-deploy
# Completion for seedpeer-deploy. Commands and options come from its help, and the names of
# targets and machines from its status; compadd quotes them.

local -a run typed
local -aU names
local command config

run=(timeout 3 ${${(Q)words[1]}/#\~/$HOME})
typed=(${(Q)words[1,CURRENT-1]})
names=($($run --help 2>/dev/null | awk '/^  [^ ]*deploy / { print $2 }'))
command=${${typed:*names}[1]}
config=${typed[${typed[(i)(-c|--config)]}+1]/#\~/$HOME}
run+=(${config:+-c} $config)

case "$command $typed[-1] $PREFIX" in
*' --machine '* | *' --full '*) names=($($run status --wait 0.2 2>/dev/null | awk '{ print $2 }')) ;;
*' --user '*) _users; return ;;
*' --batch '* | *' --keep '* | *' --since '* | *' --tag '* | *' --wait '*) return ;;
*' -c '* | *' --config '* | *' --sign '*) _files; return ;;
*' '*' -'*) names=($($run help $command | awk '/^  --/ { print $1 }')) ;;
' '*) ;;
status*) names=($($run status --wait 0.2 2>/dev/null | awk '{ print $1 }')) ;;
exclude*) names=($($run status --wait 0.2 2>/dev/null | awk '{ print $2 }')) ;;
check* | machines* | refresh* | rekey* | run*) return ;;
*) _files; return ;;
esac
compadd -a names
