package serde

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"

	"kaas/internal/jsontree"
	"kaas/registry/format/avroschema"
)

// avroTime shows a count of units in ISO 8601. A count that has no such text, like one beyond the
// year 9999, is shown as the number.
type avroTime avroschema.Time

func (l *avroTime) timeOf(count int64) (_ time.Time, hasText bool) {
	var t time.Time
	if l.Unit == avroschema.Day {
		t = time.Unix(count*int64(avroschema.Day/time.Second), 0).UTC()
	} else {
		perSecond := int64(time.Second / l.Unit)
		t = time.Unix(count/perSecond, count%perSecond*int64(l.Unit)).UTC()
	}
	if l.Layout == time.TimeOnly {
		return t, count >= 0 && count < int64(avroschema.Day/l.Unit)
	}
	return t, t.Year() >= 1 && t.Year() <= 9999
}

// countOf may round and overflow.
func (l *avroTime) countOf(t time.Time) int64 {
	if l.Unit == avroschema.Day {
		return t.Unix() / int64(avroschema.Day/time.Second)
	}
	return t.Unix()*int64(time.Second/l.Unit) + int64(t.Nanosecond())/int64(l.Unit)
}

// fractionLayout has all digits of the unit, so that the texts sort as the times do.
func (l *avroTime) fractionLayout() string {
	switch l.Unit {
	case time.Millisecond:
		return ".000"
	case time.Microsecond:
		return ".000000"
	}
	return ".000000000"
}

func (l *avroTime) format(t time.Time) string {
	return t.Format(strings.Replace(l.Layout, ":05", ":05"+l.fractionLayout(), 1))
}

func (l *avroTime) read(r *avroReader, t *avroType) {
	count := r.integer(t.kind)
	if t, hasText := l.timeOf(count); hasText {
		r.json = appendString(r.json, l.format(t))
	} else {
		r.json = strconv.AppendInt(r.json, count, 10)
	}
}

func (l *avroTime) write(dst []byte, t *avroType, v *jsontree.Value) ([]byte, fit, error) {
	switch v.Kind {
	case jsontree.String:
		count, err := l.parse(v.Text)
		return binary.AppendVarint(dst, count), fitNatural, err
	case jsontree.Number:
		count, err := parseInteger(v.Text, t.kind.bits())
		if _, hasText := l.timeOf(count); !hasText && l.Layout == time.TimeOnly && !l.BeyondDay {
			err = fmt.Errorf("%v is out of range for a time of day", v)
		}
		return binary.AppendVarint(dst, count), fitConverted, err
	}
	return nil, 0, &kindError{v, "a date or time"}
}

func (l *avroTime) parse(text string) (int64, error) {
	t, err := time.Parse(l.Layout, strings.Replace(text, " ", "T", 1))
	if err != nil {
		example := l.format(time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC))
		return 0, fmt.Errorf("%.60q is not a valid date or time in the form %q", text, example)
	}
	// The text decides, because time.Parse drops digits after the ninth.
	if point := strings.IndexAny(text, ".,"); point >= 0 {
		zone := strings.TrimLeft(text[point+1:], "0123456789")
		fraction := strings.TrimRight(text[point:len(text)-len(zone)], "0")
		if len(fraction) > len(l.fractionLayout()) {
			return 0, fmt.Errorf("%.60q would be rounded, since its type counts in steps of %v", text, l.Unit)
		}
	}
	if l.Layout == time.TimeOnly {
		t = t.AddDate(1970, 0, 0)
	}
	count := l.countOf(t)
	if stored, _ := l.timeOf(count); !stored.Equal(t) {
		return 0, fmt.Errorf("%.60q is out of range for its type", text)
	}
	return count, nil
}
