package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"kaas/internal/limits"
	"kaas/internal/text"
	"kaas/registry/serde"
)

const (
	// consoleNameBytes is where a client's text is cut in a table or a denial.
	consoleNameBytes = 512
	// consoleJSONBytes bounds an indented value. Deep nesting makes indentation quadratic.
	consoleJSONBytes = 4 * limits.ConsoleValueBytes
)

// unknown stands for a figure that is not known, which is NaN in the code.
const unknown = "–"

// scaled writes about three digits and the unit that fits.
func scaled(v, step float64, units ...string) string {
	if math.IsNaN(v) {
		return unknown
	}
	return text.Rounded(v, step, units...)
}

func formatBytes(v float64) string {
	return scaled(v, 1024, " B", " KiB", " MiB", " GiB", " TiB", " PiB")
}

func formatByteRate(v float64) string {
	return scaled(v, 1024, " B/s", " KiB/s", " MiB/s", " GiB/s")
}

func formatShort(v float64) string { return scaled(v, 1000, "", " k", " M", " G", " T") }

func formatSeconds(v float64) string {
	switch {
	case v == 0:
		return "0 s"
	case v >= 48*3600:
		return scaled(v/86400, 1, " d")
	case v >= 2*3600:
		return scaled(v/3600, 1, " h")
	case v >= 120:
		return scaled(v/60, 1, " min")
	}
	return scaled(v*1e6, 1000, " µs", " ms", " s")
}

// formatCount groups digits. A negative count is not known.
func formatCount(n int64) string {
	if n < 0 {
		return unknown
	}
	text := strconv.FormatInt(n, 10)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000") }

// visible escapes what would be invisible or would reorder the text around it.
func visible(text string) string {
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1, r < utf8.RuneSelf && unicode.IsControl(r) && r != '\n' && r != '\t':
			fmt.Fprintf(&out, `\x%02x`, text[0])
		case r >= utf8.RuneSelf && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)):
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteString(text[:size])
		}
		text = text[size:]
	}
	return out.String()
}

// formatName shows a name that a client chose.
func formatName(name string) string {
	if name == "" {
		return `""`
	}
	if len(name) > consoleNameBytes {
		return visible(name[:consoleNameBytes]) + "…"
	}
	return visible(name)
}

// Cut reports whether Data is only the beginning.
func (e excerpt) Cut() bool { return len(e.Data) < e.Size }

// As returns the bytes as "text", "json" or "hex". Any other format chooses by the content.
func (e excerpt) As(format string) string {
	if e.showsHex(format) {
		return hex.Dump(e.Data)
	}
	if format != "text" && serde.IndentedBytes(e.Data) <= consoleJSONBytes {
		var indented bytes.Buffer
		if json.Indent(&indented, e.Data, "", "  ") == nil {
			return visible(indented.String())
		}
	}
	return visible(string(e.Data))
}

func (e excerpt) showsHex(format string) bool {
	return format == "hex" || format != "text" && format != "json" && !e.isText()
}

func (e excerpt) isText() bool {
	data := e.Data
	for dropped := 0; e.Cut() && dropped < utf8.UTFMax-1 && !utf8.Valid(data); dropped++ {
		data = data[:len(data)-1] // the cut may have split a character
	}
	return utf8.Valid(data) && !bytes.ContainsFunc(data, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
}
