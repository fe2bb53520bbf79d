package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"reflect"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/term"
)

// Escape writes control characters and invalid UTF-8 as in a Go string, so that text from a broker
// or a file cannot steer a terminal or break a table.
func Escape(text string) string {
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if unicode.IsGraphic(r) && (r != utf8.RuneError || size > 1) {
			out.WriteString(text[:size])
		} else {
			quoted := strconv.Quote(text[:size])
			out.WriteString(quoted[1 : len(quoted)-1])
		}
		text = text[size:]
	}
	return out.String()
}

func newJSONWriter(out io.Writer, toTerminal bool) io.Writer {
	if toTerminal {
		return terminalJSON{out}
	}
	return out
}

func newJSONEncoder(out io.Writer, toTerminal bool) *json.Encoder {
	encoder := json.NewEncoder(newJSONWriter(out, toTerminal))
	encoder.SetEscapeHTML(false)
	return encoder
}

// WriteJSON prints the result of a command as JSON.
func WriteJSON(out io.Writer, value any) error {
	encoder := newJSONEncoder(out, isTerminal(out))
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}

// terminalJSON also escapes the control characters that JSON allows in a string. It takes whole values.
type terminalJSON struct{ io.Writer }

func (w terminalJSON) Write(text []byte) (int, error) {
	escaped := make([]byte, 0, len(text))
	for _, r := range string(text) {
		if r == '\n' || unicode.IsGraphic(r) {
			escaped = utf8.AppendRune(escaped, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
	}
	_, err := w.Writer.Write(escaped)
	return len(text), err
}

// table has a heading, whose words are the columns, and rows.
type table struct {
	heading string
	rows    [][]any
}

func (t *table) add(cells ...any) { t.rows = append(t.rows, cells) }

// cell shows an absent value as a dash and a list with commas.
func cell(value any) string {
	text := ""
	switch v := reflect.Indirect(reflect.ValueOf(value)); v.Kind() {
	case reflect.Invalid:
	case reflect.Slice:
		items := make([]string, v.Len())
		for i := range items {
			items[i] = fmt.Sprint(v.Index(i))
		}
		text = strings.Join(items, ",")
	default:
		text = fmt.Sprint(v)
	}
	if text == "" {
		return "-"
	}
	return Escape(text)
}

// print writes value as JSON, or else the tables. Tables after the first are left out when empty.
func (s *Session) print(value any, tables ...table) error {
	if s.JSON {
		return WriteJSON(s.Out, value)
	}
	buffered := bufio.NewWriter(s.Out)
	out := tabwriter.NewWriter(buffered, 0, 0, 2, ' ', 0)
	for i, t := range tables {
		if i > 0 && len(t.rows) == 0 {
			continue
		} else if i > 0 {
			fmt.Fprintln(out)
		}
		fmt.Fprintln(out, strings.ReplaceAll(t.heading, " ", "\t"))
		for _, row := range t.rows {
			cells := make([]string, len(row))
			for j := range row {
				cells[j] = cell(row[j])
			}
			fmt.Fprintln(out, strings.Join(cells, "\t"))
		}
	}
	if err := out.Flush(); err != nil {
		return err
	}
	return buffered.Flush()
}

// change is the outcome of a command for one name.
type change struct {
	Name   string `json:"name"`
	Result string `json:"result"` // such as created, would be deleted, unchanged or failed
	Error  string `json:"error,omitempty"`
}

// changeEach applies a change to each name once, and prints the outcomes.
func (s *Session) changeEach(kind string, names []string, apply func(name string) (result string, err error)) error {
	changes, seen := []change{}, map[string]bool{}
	var failed failures
	for _, name := range names {
		if seen[name] {
			continue
		}
		seen[name] = true
		result, err := apply(name)
		if failed.add(err) {
			changes = append(changes, change{name, "failed", err.Error()})
			continue
		}
		changes = append(changes, change{Name: name, Result: result})
		if !s.JSON {
			_, err := fmt.Fprintf(s.Out, "%s %s %s\n", kind, Escape(name), result)
			failed.add(err)
		}
	}
	if s.JSON {
		failed.add(s.print(changes))
	}
	return failed.err()
}

// failures collects the errors of a command's items.
type failures []error

func (f *failures) add(err error) (added bool) {
	if err != nil {
		*f = append(*f, err)
	}
	return err != nil
}

// err joins the first few.
func (f failures) err() error {
	const shown = 5
	if len(f) == 0 {
		return nil
	}
	err := f[0]
	for _, next := range f[1:min(len(f), shown)] {
		err = fmt.Errorf("%w; %w", err, next)
	}
	if len(f) > shown {
		err = fmt.Errorf("%w; and %d more", err, len(f)-shown)
	}
	return err
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// progress keeps one line on a terminal up to date, from the second second on.
type progress struct {
	out   io.Writer // nil: show nothing
	last  time.Time
	shown bool
}

// newProgress shows nothing if the records themselves are on the terminal.
func (s *Session) newProgress(records any) *progress {
	if !isTerminal(s.Err) || isTerminal(records) {
		return &progress{}
	}
	return &progress{out: s.Err, last: time.Now()}
}

func (p *progress) update(format string, args ...any) {
	if p.out != nil && time.Since(p.last) >= time.Second {
		p.last, p.shown = time.Now(), true
		fmt.Fprintf(p.out, "\r\x1b[K"+format, args...)
	}
}

func (p *progress) clear() {
	if p.shown {
		p.shown = false
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}

// orEmpty makes a list an array in JSON, never null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// counted returns a number with the words that agree with it.
func counted(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
