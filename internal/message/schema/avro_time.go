package schema

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	day       = 24 * time.Hour
	localTime = "2006-01-02T15:04:05"
)

// avroTime is a count of units since 1970 or since midnight, shown in ISO 8601. A count that has no
// such text, like one beyond the year 9999, is shown as the number.
type avroTime struct {
	kind   avroKind
	unit   time.Duration
	layout string
	// beyondDay allows any count as a time of day. MySQL's TIME reaches from -838 to 838 hours.
	beyondDay bool
}

var avroTimes = map[string]*avroTime{
	"date":                   {avroInt, day, time.DateOnly, false},
	"time-millis":            {avroInt, time.Millisecond, time.TimeOnly, false},
	"time-micros":            {avroLong, time.Microsecond, time.TimeOnly, false},
	"timestamp-millis":       {avroLong, time.Millisecond, time.RFC3339, false},
	"timestamp-micros":       {avroLong, time.Microsecond, time.RFC3339, false},
	"timestamp-nanos":        {avroLong, time.Nanosecond, time.RFC3339, false},
	"local-timestamp-millis": {avroLong, time.Millisecond, localTime, false},
	"local-timestamp-micros": {avroLong, time.Microsecond, localTime, false},
	"local-timestamp-nanos":  {avroLong, time.Nanosecond, localTime, false},

	"org.apache.kafka.connect.data.Date":      {avroInt, day, time.DateOnly, false},
	"org.apache.kafka.connect.data.Time":      {avroInt, time.Millisecond, time.TimeOnly, false},
	"org.apache.kafka.connect.data.Timestamp": {avroLong, time.Millisecond, time.RFC3339, false},

	"io.debezium.time.Date":           {avroInt, day, time.DateOnly, false},
	"io.debezium.time.Time":           {avroInt, time.Millisecond, time.TimeOnly, true},
	"io.debezium.time.MicroTime":      {avroLong, time.Microsecond, time.TimeOnly, true},
	"io.debezium.time.NanoTime":       {avroLong, time.Nanosecond, time.TimeOnly, true},
	"io.debezium.time.Timestamp":      {avroLong, time.Millisecond, localTime, false},
	"io.debezium.time.MicroTimestamp": {avroLong, time.Microsecond, localTime, false},
	"io.debezium.time.NanoTimestamp":  {avroLong, time.Nanosecond, localTime, false},
}

func (l *avroTime) timeOf(count int64) (_ time.Time, hasText bool) {
	var t time.Time
	if l.unit == day {
		t = time.Unix(count*int64(day/time.Second), 0).UTC()
	} else {
		perSecond := int64(time.Second / l.unit)
		t = time.Unix(count/perSecond, count%perSecond*int64(l.unit)).UTC()
	}
	if l.layout == time.TimeOnly {
		return t, count >= 0 && count < int64(day/l.unit)
	}
	return t, t.Year() >= 1 && t.Year() <= 9999
}

// countOf may round and overflow.
func (l *avroTime) countOf(t time.Time) int64 {
	if l.unit == day {
		return t.Unix() / int64(day/time.Second)
	}
	return t.Unix()*int64(time.Second/l.unit) + int64(t.Nanosecond())/int64(l.unit)
}

// fractionLayout has all digits of the unit, so that the texts sort as the times do.
func (l *avroTime) fractionLayout() string {
	switch l.unit {
	case time.Millisecond:
		return ".000"
	case time.Microsecond:
		return ".000000"
	}
	return ".000000000"
}

func (l *avroTime) format(t time.Time) string {
	return t.Format(strings.Replace(l.layout, ":05", ":05"+l.fractionLayout(), 1))
}

func (l *avroTime) read(r *avroReader, _ *avroType) {
	count := r.integer(l.kind)
	if t, hasText := l.timeOf(count); hasText {
		r.json = appendString(r.json, l.format(t))
	} else {
		r.json = strconv.AppendInt(r.json, count, 10)
	}
}

func (l *avroTime) write(dst []byte, _ *avroType, v *jsonValue) ([]byte, fit, error) {
	switch v.kind {
	case jsonString:
		count, err := l.parse(v.text)
		return binary.AppendVarint(dst, count), fitNatural, err
	case jsonNumber:
		count, err := parseInteger(v.text, l.kind.bits())
		if _, hasText := l.timeOf(count); !hasText && l.layout == time.TimeOnly && !l.beyondDay {
			err = fmt.Errorf("%v is out of range for a time of day", v)
		}
		return binary.AppendVarint(dst, count), fitConverted, err
	}
	return nil, 0, &kindError{v, "a date or time"}
}

func (l *avroTime) parse(text string) (int64, error) {
	t, err := time.Parse(l.layout, strings.Replace(text, " ", "T", 1))
	if err != nil {
		example := l.format(time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC))
		return 0, fmt.Errorf("%.60q is not a valid date or time in the form %q", text, example)
	}
	// The text decides, because time.Parse drops digits after the ninth.
	if point := strings.IndexAny(text, ".,"); point >= 0 {
		zone := strings.TrimLeft(text[point+1:], "0123456789")
		fraction := strings.TrimRight(text[point:len(text)-len(zone)], "0")
		if len(fraction) > len(l.fractionLayout()) {
			return 0, fmt.Errorf("%.60q would be rounded, since its type counts in steps of %v", text, l.unit)
		}
	}
	if l.layout == time.TimeOnly {
		t = t.AddDate(1970, 0, 0)
	}
	count := l.countOf(t)
	if stored, _ := l.timeOf(count); !stored.Equal(t) {
		return 0, fmt.Errorf("%.60q is out of range for its type", text)
	}
	return count, nil
}
