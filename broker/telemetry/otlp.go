package telemetry

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// telemetryLabelBytes bounds a label of a client's series, and holds every topic name.
	telemetryLabelBytes = 256
	// telemetryAttributes bounds the attributes of one data point. Kafka Streams sends up to 5.
	telemetryAttributes = 16
)

// This file reads OpenTelemetry's MetricsData. The generated types would add to the binary, and
// would allocate a whole payload before any bound applies.

// The fields that are read, as protobuf tags: the field's number and its wire type. A field with
// another wire type counts as unknown, as in every protobuf library.
const (
	varint, fixed64, bytes = uint64(protowire.VarintType), uint64(protowire.Fixed64Type), uint64(protowire.BytesType)

	dataResourceMetrics                          = 1<<3 | bytes
	resourceOfMetrics, scopeMetrics              = 1<<3 | bytes, 2<<3 | bytes
	resourceAttribute                            = 1<<3 | bytes
	scopeMetric                                  = 2<<3 | bytes
	metricName, metricGauge, metricSum           = 1<<3 | bytes, 5<<3 | bytes, 7<<3 | bytes
	metricHistogram, metricExponential           = 9<<3 | bytes, 10<<3 | bytes
	metricSummary                                = 11<<3 | bytes
	dataPoint, sumTemporality, sumMonotonic      = 1<<3 | bytes, 2<<3 | varint, 3<<3 | varint
	pointDouble, pointInt, pointAttribute        = 4<<3 | fixed64, 6<<3 | fixed64, 7<<3 | bytes
	attributeKey, attributeValue                 = 1<<3 | bytes, 2<<3 | bytes
	valueString, valueBool, valueInt, valueFloat = 1<<3 | bytes, 2<<3 | varint, 3<<3 | varint, 4<<3 | fixed64

	temporalityDelta = 1
)

// payload is what is kept of one push. It has no views into the request.
type payload struct {
	resource resource
	samples  []sample // at most telemetryInstanceSeries
	dropped  drops
}

type decoder struct {
	payload
	wants func(metric string) bool
	err   error // the first one; it ends every iteration
}

// decode takes time in proportion to data, and does not recurse.
func decode(data []byte, wants func(metric string) bool) (*payload, error) {
	d := &decoder{wants: wants}
	for metrics := range d.messages(data, dataResourceMetrics) {
		for message := range d.messages(metrics, resourceOfMetrics) {
			d.readResource(message)
		}
		for scope := range d.messages(metrics, scopeMetrics) {
			for metric := range d.messages(scope, scopeMetric) {
				d.readMetric(metric)
			}
		}
	}
	if d.err != nil {
		return nil, fmt.Errorf("not OTLP MetricsData: %w", d.err)
	}
	return &d.payload, nil
}

type field struct {
	number uint64
	bytes  []byte
}

// fields yields the fields of a message with their tags.
func (d *decoder) fields(message []byte) iter.Seq2[uint64, field] {
	return func(yield func(uint64, field) bool) {
		for len(message) > 0 && d.err == nil {
			number, wireType, n := protowire.ConsumeTag(message)
			if n < 0 {
				d.err = protowire.ParseError(n)
				return
			}
			message = message[n:]
			var f field
			switch wireType {
			case protowire.VarintType:
				f.number, n = protowire.ConsumeVarint(message)
			case protowire.Fixed64Type:
				f.number, n = protowire.ConsumeFixed64(message)
			case protowire.Fixed32Type:
				_, n = protowire.ConsumeFixed32(message)
			case protowire.BytesType:
				f.bytes, n = protowire.ConsumeBytes(message)
			default: // groups, which nest, and which OTLP does not have
				d.err = fmt.Errorf("wire type %d", wireType)
				return
			}
			if d.err = protowire.ParseError(n); d.err != nil || !yield(protowire.EncodeTag(number, wireType), f) {
				return
			}
			message = message[n:]
		}
	}
}

// messages yields the occurrences of one field.
func (d *decoder) messages(message []byte, want uint64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for tag, f := range d.fields(message) {
			if tag == want && !yield(f.bytes) {
				return
			}
		}
	}
}

func (d *decoder) readResource(message []byte) {
	for attribute := range d.messages(message, resourceAttribute) {
		switch key, value := d.readAttribute(attribute); key {
		case "client_rack":
			d.resource.rack = shortLabel(value)
		case "group_id":
			d.resource.groupID = shortLabel(value)
		case "group_instance_id":
			d.resource.groupInstanceID = shortLabel(value)
		case "group_member_id":
			d.resource.groupMemberID = shortLabel(value)
		case "transactional_id":
			d.resource.transactionalID = shortLabel(value)
		}
	}
}

// readAttribute returns "" for a value that is a list, a map or bytes.
func (d *decoder) readAttribute(message []byte) (key, value string) {
	for tag, f := range d.fields(message) {
		switch tag {
		case attributeKey:
			key = string(f.bytes)
		case attributeValue:
			for tag, f := range d.fields(f.bytes) {
				switch tag {
				case valueString:
					value = string(f.bytes)
				case valueBool:
					value = strconv.FormatBool(f.number != 0)
				case valueInt:
					value = strconv.FormatInt(int64(f.number), 10)
				case valueFloat:
					value = strconv.FormatFloat(math.Float64frombits(f.number), 'g', -1, 64)
				}
			}
		}
	}
	return key, value
}

func (d *decoder) readMetric(message []byte) {
	var name, data []byte
	var kind uint64
	for tag, f := range d.fields(message) {
		switch tag {
		case metricName:
			name = f.bytes
		case metricGauge, metricSum, metricHistogram, metricExponential, metricSummary:
			kind, data = tag, f.bytes
		}
	}
	base := sample{seriesKey: seriesKey{name: label(string(name))}, sum: kind == metricSum}
	points := int64(0)
	for tag, f := range d.fields(data) {
		switch {
		case tag == dataPoint:
			points++
		case tag == sumTemporality && base.sum:
			base.delta = f.number == temporalityDelta
		case tag == sumMonotonic && base.sum:
			base.counter = f.number != 0
		}
	}
	switch {
	case points == 0:
	case !d.wants(base.name):
		d.dropped[dropNotSubscribed] += points
	case kind != metricGauge && kind != metricSum:
		d.dropped[dropUnsupported] += points
	case base.name == "" || len(base.name) > telemetryLabelBytes:
		d.dropped[dropLabels] += points
	default:
		for point := range d.messages(data, dataPoint) {
			d.readPoint(point, base)
		}
	}
}

func (d *decoder) readPoint(message []byte, s sample) {
	s.value = math.NaN()
	for tag, f := range d.fields(message) {
		switch tag {
		case pointDouble:
			s.value = math.Float64frombits(f.number)
		case pointInt:
			s.value = float64(int64(f.number))
		}
	}
	switch {
	case math.IsNaN(s.value): // Java's average of no measurements; there is nothing to show
	case s.sum && math.IsInf(s.value, 0), s.counter && s.value < 0:
		d.dropped[dropUnsupported]++
	case len(d.samples) == telemetryInstanceSeries:
		d.dropped[dropSeries]++
	case !d.readLabels(message, &s.seriesKey):
		d.dropped[dropLabels]++
	default:
		d.samples = append(d.samples, s)
	}
}

// readLabels returns false if the attributes of a point exceed a bound. Cutting them instead would
// merge different series.
func (d *decoder) readLabels(point []byte, into *seriesKey) bool {
	var others []string
	count := 0
	for attribute := range d.messages(point, pointAttribute) {
		if count++; count > telemetryAttributes {
			return false
		}
		key, value := d.readAttribute(attribute)
		switch value = label(value); key {
		case "topic":
			into.topic = value
		case "partition":
			into.partition = value
		case "node_id", "node.id": // librdkafka has the dot
			into.nodeID = value
		default:
			others = append(others, label(key)+"="+value)
		}
	}
	slices.Sort(others)
	into.attributes = strings.Join(others, ",")
	return max(len(into.topic), len(into.partition), len(into.nodeID), len(into.attributes)) <= telemetryLabelBytes
}
