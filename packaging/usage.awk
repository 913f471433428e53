# Copies a manual page, and fills in these lines from the tables of options and tasks:
#   .\" @synopsis     .\" @tasks     .\" @task-options     .\" @options PROGRAM
# It runs no program of the build, which may be for another machine.
#
# usage: awk -f packaging/usage.awk src/io/settings/options.def src/io/settings/tasks.def PAGE

# Returns the string that a row gives for a field, or else the fallback.
function field(row, key, fallback) {
	if (!match(row, "\\." key " = \"[^\"]*"))
		return fallback
	return substr(row, RSTART + length(key) + 5, RLENGTH - length(key) - 5)
}

function takes(task, option) {
	return tasks[task] ~ ("\\.takes = [^,]*O\\(" ids[option] "\\)")
}

function arguments(text) {
	gsub(/[^ ]+/, "Ar &", text)
	return text == "" ? "" : (text ~ /^Ar \[=/ ? " Ns " : " ") text
}

# Prints each sentence on a new line, and wraps it.
function paragraph(text,    words, n, i, line) {
	n = split(text, words, " ")
	for (i = 1; i <= n; i++) {
		line = line (line != "" ? " " : words[i] ~ /^[.']/ ? "\\&" : "") words[i]
		if (i == n || line ~ /\.$/ || length(line words[i + 1]) > 76) {
			print line
			line = ""
		}
	}
}

function synopsis(task, detailed,    i, name, operands) {
	print ".Nm\n.Cm " task
	for (i = 1; detailed && i <= option_count; i++)
		if (takes(task, name = option_names[i]))
			print ".Op Fl -" name arguments(field(options[name], "value"))
	if ((operands = field(tasks[task], "operands")) != "")
		print "." substr(arguments(operands), 2)
}

function section(task,    row, text) {
	row = tasks[task]
	text = field(row, "summary")
	print ".Ss " task
	synopsis(task, 1)
	print ".Pp"
	paragraph(toupper(substr(text, 1, 1)) substr(text, 2) ". " field(row, "details"))
	paragraph("Exit status: 0 success, " field(row, "statuses") ".")
	print ".Bd -literal -offset indent\n$ peer " field(row, "example") "\n.Ed"
}

function item(name, program,    row, value, text) {
	row = options[name]
	value = field(row, "value")
	text = field(row, "text", field(tasks[name], "summary"))
	if (field(row, "heading") != "")
		print (lists++ ? ".El\n" : "") ".Ss " field(row, "heading") "\n.Bl -tag -width Ds"
	if (program == "peer" && field(row, "text") == "")
		return
	print ".It " (match(row, /\.letter = '/) ? "Fl " substr(row, RSTART + RLENGTH, 1) " , " : "") \
		"Fl -" name arguments(field(row, program "_value", value))
	paragraph(field(row, program "_text", text) ".")
}

FILENAME ~ /\.def$/ {
	current = /^\t/ ? current $0 : $0
	gsub(/"\t+"/, "", current)
	split(current, part, /[(,"]/)
	if (part[1] == "OPTION" && /\)$/) {
		options[option_names[++option_count] = part[4]] = current
		ids[part[4]] = part[2]
	} else if (part[1] == "TASK" && /\)$/ && part[4] != "") {
		tasks[task_names[++task_count] = part[4]] = current
	}
	next
}
$2 == "@synopsis" {
	for (k = 1; k <= task_count; k++)
		synopsis(task_names[k], 0)
	next
}
$2 == "@tasks" {
	for (k = 1; k <= task_count; k++)
		section(task_names[k])
	next
}
$2 == "@task-options" {
	for (k = 1; k <= task_count; k++)
		if (task_names[k] in options)
			print ".Fl -" task_names[k]
	next
}
$2 == "@options" {
	for (k = 1; k <= option_count; k++)
		if (options[option_names[k]] ~ ("FOR_(BOTH|" toupper($3) ")"))
			item(option_names[k], $3)
	print ".El"
	next
}
{ print }
