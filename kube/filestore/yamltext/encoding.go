package yamltext

import (
	"strings"
	"unicode/utf8"

	"kaas/internal/text"
)

const byteOrderMark = text.ByteOrderMark

// Decoded returns a file's content as UTF-8 with LF or CRLF line endings. Content that
// is UTF-16, ends its lines with CR alone, or has byte order marks of files that were joined
// is converted; the store writes such a file back in the converted form.
func Decoded(content string) string {
	if !strings.HasPrefix(content, byteOrderMark) && !utf8.ValidString(content) { // the mark of UTF-8 is written back
		if text, err := text.Decode(content); err == nil { // else parse reports it
			content = text
		}
	}
	if !strings.Contains(content, "\n") {
		return strings.ReplaceAll(content, "\r", "\n")
	}
	if !strings.Contains(content, byteOrderMark) { // much faster than a search that stops at each line
		return content
	}
	return strings.ReplaceAll(content, "\n"+byteOrderMark, "\n")
}

// EndsWithNewline reports whether the last line of a file's content is complete.
func EndsWithNewline(content string) bool {
	return strings.HasSuffix(Decoded(content), "\n")
}
