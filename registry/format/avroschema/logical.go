package avroschema

import (
	"math"
	"strconv"
	"time"

	"kaas/internal/jsontree"
)

// Day is the unit of dates.
const Day = 24 * time.Hour

const localTime = "2006-01-02T15:04:05"

// Time is a logical type that counts units since 1970 or since midnight.
type Time struct {
	Kind   Kind
	Unit   time.Duration
	Layout string
	// BeyondDay allows any count as a time of day. MySQL's TIME reaches from -838 to 838 hours.
	BeyondDay bool
}

var times = map[string]*Time{
	"date":                   {Int, Day, time.DateOnly, false},
	"time-millis":            {Int, time.Millisecond, time.TimeOnly, false},
	"time-micros":            {Long, time.Microsecond, time.TimeOnly, false},
	"timestamp-millis":       {Long, time.Millisecond, time.RFC3339, false},
	"timestamp-micros":       {Long, time.Microsecond, time.RFC3339, false},
	"timestamp-nanos":        {Long, time.Nanosecond, time.RFC3339, false},
	"local-timestamp-millis": {Long, time.Millisecond, localTime, false},
	"local-timestamp-micros": {Long, time.Microsecond, localTime, false},
	"local-timestamp-nanos":  {Long, time.Nanosecond, localTime, false},

	"org.apache.kafka.connect.data.Date":      {Int, Day, time.DateOnly, false},
	"org.apache.kafka.connect.data.Time":      {Int, time.Millisecond, time.TimeOnly, false},
	"org.apache.kafka.connect.data.Timestamp": {Long, time.Millisecond, time.RFC3339, false},

	"io.debezium.time.Date":           {Int, Day, time.DateOnly, false},
	"io.debezium.time.Time":           {Int, time.Millisecond, time.TimeOnly, true},
	"io.debezium.time.MicroTime":      {Long, time.Microsecond, time.TimeOnly, true},
	"io.debezium.time.NanoTime":       {Long, time.Nanosecond, time.TimeOnly, true},
	"io.debezium.time.Timestamp":      {Long, time.Millisecond, localTime, false},
	"io.debezium.time.MicroTimestamp": {Long, time.Microsecond, localTime, false},
	"io.debezium.time.NanoTimestamp":  {Long, time.Nanosecond, localTime, false},
}

// LogicalNames returns the names that can give the type a meaning, or "". Kafka Connect and
// Debezium name their types in connect.name.
func (t *Type) LogicalNames() (logicalType, connectName string) {
	return text(t.Properties, "logicalType"), text(t.Properties, "connect.name")
}

// DefinesLogicalType reports whether the methods in this file read a property.
func DefinesLogicalType(property string) bool {
	switch property {
	case "logicalType", "precision", "scale", "connect.name", "connect.parameters":
		return true
	}
	return false
}

// Time returns nil unless the type is a date or a time.
func (t *Type) Time() *Time {
	name, connectName := t.LogicalNames()
	for _, name := range [...]string{name, connectName} {
		if known, ok := times[name]; ok && known.Kind == t.Kind {
			return known
		}
	}
	return nil
}

// Decimal is a logical type with its scale in the schema.
type Decimal struct {
	// Precision is 0 if the schema has none.
	Precision int
	Scale     int
}

// Decimal is not ok for a decimal that is not valid, which Avro says to ignore.
func (t *Type) Decimal() (d Decimal, ok bool) {
	name, connectName := t.LogicalNames()
	ofConnect := connectName == "org.apache.kafka.connect.data.Decimal"
	if name != "decimal" && !ofConnect || t.Kind != Bytes && t.Kind != Fixed {
		return d, false
	}
	var parameters []*jsontree.Value
	if object := get(t.Properties, "connect.parameters", jsontree.Object); object != nil {
		parameters = object.Items
	}
	scale, hasScale := integer(t.Properties, "scale")
	if given := jsontree.Find(t.Properties, "scale"); given == nil || given.Kind == jsontree.Null {
		scale, hasScale = integer(parameters, "scale")
		hasScale = hasScale || !ofConnect // Avro's default is 0
	}
	precision, hasPrecision := integer(t.Properties, "precision")
	if !hasPrecision {
		precision, hasPrecision = integer(parameters, "connect.decimal.precision")
	}
	switch {
	case !hasScale, hasPrecision && precision < 1:
		return d, false
	case !ofConnect && (scale < 0 || hasPrecision && scale > precision): // Oracle's columns may have both
		return d, false
	}
	return Decimal{precision, scale}, true
}

// integer also takes a number in quotes, as Connect's parameters are, and one such as 2.0.
func integer(members []*jsontree.Value, name string) (_ int, ok bool) {
	const exact, longestText = 1 << 53, 32
	v := jsontree.Find(members, name)
	if v == nil || len(v.Text) > longestText {
		return 0, false
	}
	f, err := strconv.ParseFloat(v.Text, 64)
	if err != nil || f != math.Trunc(f) || math.Abs(f) > min(exact, math.MaxInt) {
		return 0, false
	}
	return int(f), true
}
