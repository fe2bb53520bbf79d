package jaas

import "regexp"

// FileInOptions returns the JAAS file that the options of a JVM name, or "".
func FileInOptions(options string) string {
	option := regexp.MustCompile(`-Djava\.security\.auth\.login\.config==?["']?(?:file:)?([^\s"']+)`)
	if match := option.FindStringSubmatch(options); match != nil {
		return match[1]
	}
	return ""
}
