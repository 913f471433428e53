# Completion for seedpeer-deploy. Commands and options come from its help, and the names of
# targets and machines from its status. They are compared and quoted as text.

_seedpeer_deploy()
{
	local run=(timeout 3 "${1/#\~/$HOME}") commands command='' names='' name i

	COMPREPLY=()
	commands=$("${run[@]}" --help | awk '/^  [^ ]*deploy / { print $2 }')
	for ((i = 1; i < COMP_CWORD; i++)); do
		name=${COMP_WORDS[i]}
		[[ $name != -c && $name != --config ]] || run+=(-c "${COMP_WORDS[i + 1]/#\~/$HOME}")
		[[ -n $command ]] || command=$(grep -xFe "$name" <<<"$commands")
	done
	case "$command $3 $2" in
	*' --machine '* | *' --full '*) names=$("${run[@]}" status --wait 0.2 | awk '{ print $2 }') ;;
	*' --user '*) names=$(compgen -u) ;;
	*' --batch '* | *' --keep '* | *' --since '* | *' --tag '* | *' --wait '*) ;;
	*' -c '* | *' --config '* | *' --sign '*) compopt -o default ;;
	*' '*' -'*) names=$("${run[@]}" help "$command" | awk '/^  --/ { print $1 }') ;;
	' '*) names=$commands ;;
	status*) names=$("${run[@]}" status --wait 0.2 | awk '{ print $1 }') ;;
	exclude*) names=$("${run[@]}" status --wait 0.2 | awk '{ print $2 }') ;;
	check* | machines* | refresh* | rekey* | run*) ;;
	*) compopt -o default ;;
	esac
	while IFS= read -r name; do
		[[ -z $name || $name != "$2"* ]] || COMPREPLY+=("$(printf %q "$name")")
	done < <(sort -u <<<"$names")
} 2>/dev/null

complete -F _seedpeer_deploy seedpeer-deploy
