package filestore

import (
	"strings"

	"kaas/internal/text"
)

const byteOrderMark = text.ByteOrderMark

// decodedText returns a file's content as UTF-8 with LF or CRLF line endings. Content that
// is UTF-16, ends its lines with CR alone, or has byte order marks of files that were joined
// is converted; the store writes such a file back in the converted form.
func decodedText(content string) string {
	if !strings.HasPrefix(content, byteOrderMark) { // the mark of UTF-8 is written back
		if text, err := text.Decode(content); err == nil { // else parse reports it
			content = text
		}
	}
	if !strings.Contains(content, "\n") {
		return strings.ReplaceAll(content, "\r", "\n")
	}
	return strings.ReplaceAll(content, "\n"+byteOrderMark, "\n")
}

// endsWithNewline reports whether the last line of a file's content is complete.
func endsWithNewline(content string) bool {
	return strings.HasSuffix(decodedText(content), "\n")
}
