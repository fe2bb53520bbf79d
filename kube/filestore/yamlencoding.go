package filestore

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

const byteOrderMark = "\ufeff"

// decodedText returns a file's content as UTF-8 with LF or CRLF line endings. Content that
// is UTF-16, ends its lines with CR alone, or has byte order marks of files that were joined
// is converted; the store writes such a file back in the converted form.
func decodedText(content string) string {
	if order := utf16Order(content); order != nil && len(content)%2 == 0 {
		units := make([]uint16, len(content)/2)
		for i := range units {
			units[i] = order.Uint16([]byte{content[2*i], content[2*i+1]})
		}
		content = strings.TrimPrefix(string(utf16.Decode(units)), byteOrderMark)
	}
	if !strings.Contains(content, "\n") {
		return strings.ReplaceAll(content, "\r", "\n")
	}
	return strings.ReplaceAll(content, "\n"+byteOrderMark, "\n")
}

// utf16Order detects UTF-16 as the YAML specification does: by a byte order mark, or by
// the zero byte of a first character in ASCII. It is nil for other content.
func utf16Order(content string) binary.ByteOrder {
	switch {
	case len(content) < 2 || strings.HasPrefix(content, "\x00\x00"):
		return nil
	case strings.HasPrefix(content, "\xff\xfe") || content[1] == 0:
		return binary.LittleEndian
	case strings.HasPrefix(content, "\xfe\xff") || content[0] == 0:
		return binary.BigEndian
	}
	return nil
}

// endsWithNewline reports whether the last line of a file's content is complete.
func endsWithNewline(content string) bool {
	return strings.HasSuffix(decodedText(content), "\n")
}
