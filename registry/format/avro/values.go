package avro

import (
	"time"

	"kaas/registry/format/avroschema"
)

// The rules of changes that alter values. Java's compatibility check knows none of them.
const (
	decimalScaleChanged      = "DECIMAL_SCALE_CHANGED"
	decimalPrecisionNarrowed = "DECIMAL_PRECISION_NARROWED"
	timeUnitChanged          = "TIME_UNIT_CHANGED"
	logicalTypeChanged       = "LOGICAL_TYPE_CHANGED"
	lossyPromotion           = "LOSSY_PROMOTION"
)

// values reports a pair of primitive or fixed types whose values are read without an error, but as
// other values.
func (r *reporter) values(p pair) {
	if !r.forValues {
		return
	}
	r.spend(len(p.reader.Properties) + len(p.writer.Properties))
	read, isRead := p.reader.Decimal()
	written, isWritten := p.writer.Decimal()
	switch {
	case encodingOf(p.reader) != encodingOf(p.writer):
		r.otherLogicalType(p)
	case isRead && isWritten:
		r.decimals(read, written)
	case p.reader.Time() != nil && p.writer.Time() != nil:
		r.times(p)
	case isLossy(p.writer.Kind, p.reader.Kind):
		r.add(lossyPromotion, "In %s, the reader's %s cannot hold every value of the writer's %s, "+
			"so some are read as others.", r.place(), p.reader.Kind, p.writer.Kind)
	}
}

// encodingOf names a logical type that encodes a number in bytes, or returns "". Without that type,
// a reader does not get the number. A time or a UUID keeps its value as a plain long or string.
func encodingOf(t *avroschema.Type) string {
	if _, ok := t.Decimal(); ok {
		return "decimal"
	}
	switch name, _ := t.LogicalNames(); {
	case name == "big-decimal" && t.Kind == avroschema.Bytes, name == "duration" && t.Kind == avroschema.Fixed:
		return name
	}
	return ""
}

func (r *reporter) otherLogicalType(p pair) {
	describe := func(t *avroschema.Type) string {
		name, connectName := t.LogicalNames()
		switch {
		case t.Time() == nil && encodingOf(t) == "":
			return "plain " + t.Kind.String()
		case name == "":
			return connectName
		}
		return name
	}
	r.add(logicalTypeChanged, "In %s, the reader has %.100s and the writer %.100s, so values are read as others.",
		r.place(), describe(p.reader), describe(p.writer))
}

func (r *reporter) decimals(read, written avroschema.Decimal) {
	switch {
	case read.Scale != written.Scale:
		r.add(decimalScaleChanged, "In %s, the reader's decimal has the scale %d and the writer's %d, "+
			"so values are read as other amounts.", r.place(), read.Scale, written.Scale)
	case read.Precision != 0 && read.Precision < written.Precision:
		r.add(decimalPrecisionNarrowed, "In %s, the reader's decimal has the precision %d and the writer's %d, "+
			"so large amounts are rounded or refused.", r.place(), read.Precision, written.Precision)
	}
}

func (r *reporter) times(p pair) {
	read, written := p.reader.Time(), p.writer.Time()
	readName, _ := p.reader.LogicalNames()
	writtenName, _ := p.writer.LogicalNames()
	switch {
	case read.Unit != written.Unit:
		r.add(timeUnitChanged, "In %s, the reader counts time in steps of %v and the writer in steps of %v, "+
			"so values are read as other times.", r.place(), read.Unit, written.Unit)
	case read.Layout == written.Layout:
	// Debezium writes the same numbers with its own timestamp and with Connect's. Only Avro's
	// logical types tell a local time from an instant.
	case read.Layout == time.TimeOnly, written.Layout == time.TimeOnly, readName != "" && writtenName != "":
		r.otherLogicalType(p)
	}
}

// isLossy takes kinds that Avro promotes. A float has 24 bits for its digits and a double 53, and
// readers replace bytes that are not UTF-8.
func isLossy(from, to avroschema.Kind) bool {
	switch to {
	case avroschema.Float:
		return from == avroschema.Int || from == avroschema.Long
	case avroschema.Double:
		return from == avroschema.Long
	case avroschema.String:
		return from == avroschema.Bytes
	}
	return false
}
