# Prints the targets that have a line "## Group: text" directly above them.
# Groups and targets keep the order in which they first appear.

/^## [^:]+: / {
	colon = index($0, ": ")
	group = substr($0, 4, colon - 4)
	text = substr($0, colon + 2)
	next
}

group != "" {
	if ($0 !~ /^[a-z0-9-]+:/) {
		printf "%s:%d: a target must follow a line of help\n", FILENAME, FNR >"/dev/stderr"
		exit 1
	}
	if (!(group in lines))
		groups[++count] = group
	target = substr($0, 1, index($0, ":") - 1)
	lines[group] = lines[group] sprintf("  %-17s %s\n", target, text)
	group = ""
}

END {
	for (i = 1; i <= count; i++)
		printf "%s\n%s\n", groups[i], lines[groups[i]]
	print "docs/dev/testing.md says what each test needs."
}
