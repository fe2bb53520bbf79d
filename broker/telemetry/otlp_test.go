package telemetry

import (
	stdbytes "bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/encoding/protowire"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func nested(number protowire.Number, fields ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(fields...))
}

func text(number protowire.Number, value string) []byte { return nested(number, []byte(value)) }

func integer(number protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), value)
}

func fixed(number protowire.Number, value uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, number, protowire.Fixed64Type), value)
}

// gauge takes attributes as keys, each followed by its value.
func gauge(name string, value float64, attributes ...string) []byte {
	point := fixed(4, math.Float64bits(value))
	for pair := range slices.Chunk(attributes, 2) {
		point = append(point, nested(7, text(1, pair[0]), nested(2, text(1, pair[1])))...)
	}
	return nested(2, text(1, name), nested(5, nested(1, point)))
}

func sum(name string, temporality uint64, monotonic bool, value int64) []byte {
	return nested(2, nested(7, nested(1, fixed(6, uint64(value))), integer(2, temporality), integer(3, protowire.EncodeBool(monotonic))), text(1, name))
}

func metricsData(metrics ...[]byte) []byte {
	return nested(1, nested(1, nested(1, text(1, "group_id"), nested(2, text(1, "readers")))), nested(2, metrics...))
}

func TestAttributesOfEveryType(t *testing.T) {
	t.Parallel()
	attribute := func(key string, value []byte) []byte { return nested(7, text(1, key), nested(2, value)) }
	f := newFixture(t)
	f.later(f.get(meta.UUID{}, nil), nested(2, text(1, "app.a"), integer(99, 1), nested(5, nested(1, fixed(6, 7), attribute("node_id", integer(3, math.MaxUint64)),
		attribute("b", integer(2, 1)), attribute("f", fixed(4, math.Float64bits(0.5))), attribute("list", nested(5))))))
	f.shows("value app.a -1 b=true,f=0.5,list= 7")
}

// FuzzPush checks that no payload makes a scrape invalid or exceeds a bound.
func FuzzPush(f *testing.F) {
	f.Add(metricsData(gauge("app.a", 1, "topic", "t", "k\xff", "v\x00"), sum("app.b", 1, true, 1), sum("app.b", 2, false, 1)), int8(0))
	f.Add(metricsData(gauge("app.\xff", 1), gauge("app.\xfe", 1), gauge("app.a", 1, "a", "1,b=2"), gauge("app.a", 1, "a", "1", "b", "2")), int8(0))
	f.Add([]byte{0x0b, 0x0b, 0x0b}, int8(0))
	f.Add([]byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f}, int8(2))
	for codec := batch.Gzip; codec <= batch.Zstd; codec++ {
		compressor, err := kgo.DefaultCompressor([]kgo.CompressionCodec{
			kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
		}[codec-batch.Gzip])
		testutil.Must(f, err)
		packed, _ := compressor.Compress(new(stdbytes.Buffer), metricsData(gauge("app.a", 1)))
		f.Add(packed, int8(codec))
	}
	base := newFixture(f, "metrics.client.max.series=3")
	f.Fuzz(func(t *testing.T, data []byte, compression int8) {
		s, c := New(base.Options), base.client
		a := s.getSubscriptions(&c, &kmsg.GetTelemetrySubscriptionsRequest{}).(*answer)
		for _, terminating := range []bool{false, true} {
			s.push(&c, &kmsg.PushTelemetryRequest{ClientInstanceID: a.ClientInstanceID, SubscriptionID: a.SubscriptionID,
				CompressionType: compression, Metrics: data, Terminating: terminating})
		}
		seen := map[string]bool{}
		s.Collect(func(family string, value float64, labels ...string) {
			series := fmt.Sprintf("%s%q", family, labels)
			if seen[series] || strings.HasSuffix(family, "_total") && !(value >= 0) || family == "kaas_client_series" && value > 3 {
				t.Errorf("%s %v", series, value)
			}
			seen[series] = true
			for _, l := range labels {
				if len(l) > telemetryLabelBytes || !utf8.ValidString(l) || strings.ContainsFunc(l, unicode.IsControl) {
					t.Errorf("label %q", l)
				}
			}
		})
	})
}
