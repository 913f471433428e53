# shellcheck shell=bash
# Takes the files and settings that the manual shows. Sourced by scripts/systemd.sh.

# shown PAGE HEADING N: the Nth indented block that does not begin with a prompt.
shown() {
	section "$1" "$2" | awk -v n="$3" '
		{ before = inside; inside = sub(/^    /, "") }
		inside && !before { is_file = !/^[#$] /; block += is_file }
		inside && is_file && block == n' | found "file $3 in '$2' of $1.md"
}

# with_shown PAGE HEADING N COMMAND: prints the command, with that block as its last argument.
with_shown() {
	local block
	block=$(shown "$1" "$2" "$3")
	echo "$4 ${block@Q}"
}

# saved PAGE HEADING N REDIRECTION: the command that writes that block to a file.
saved() { with_shown "$1" "$2" "$3" "$4 echo"; }

# merged PAGE HEADING N: the command that sets the keys of that block in config.ini.
merged() {
	local program
	program=$(<tests/support/harness/merge_ini.py)
	with_shown "$1" "$2" "$3" "python3 -c ${program@Q} /etc/seedpeer/config.ini"
}

# rollout 1|2: the commands that install the value hook, or that set the value.
rollout() {
	if [ "$1" = 1 ]; then
		saved hooks 'Rolling out a value' 1 '>/etc/seedpeer/on-value'
		merged hooks 'Rolling out a value' 2
	fi
	documented hooks 'Rolling out a value' "$1"
}
