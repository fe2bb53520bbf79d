package share

import (
	"fmt"
	"strings"
	"testing"

	"kaas/codec/batch"
)

func TestCheck(t *testing.T) {
	for target, want := range map[DeadLetterTarget]string{
		{Name: "dlq.a", Prefix: "dlq.", Exists: true, Enabled: true}: "<nil>",
		{Name: "a", AutoCreate: true}:                                "<nil>",
		{Name: "__consumer_offsets", Exists: true, Enabled: true}:    "begins with __",
		{Name: "a", Prefix: "dlq.", AutoCreate: true}:                "does not begin with",
		{Name: "a", Exists: true, AutoCreate: true}:                  "takes no dead letters",
		{Name: "a"}: "does not exist",
	} {
		if got := fmt.Sprint(target.Check()); !strings.Contains(got, want) {
			t.Errorf("%+v: %s", target, got)
		}
	}
}

func TestEncode(t *testing.T) {
	// Offset 12 is compacted away, 13 is large, and 15 is beyond the log.
	builder := batch.Builder{BaseOffset: 10, Compression: batch.Gzip}
	for _, delta := range []int32{0, 1, 3, 4} {
		value := fmt.Sprint("v", delta)
		if delta == 3 {
			value = strings.Repeat("x", 2000)
		}
		builder.AppendAt(delta, 1, []byte("k"), []byte(value))
	}
	original, err := builder.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	source := DeadLetterSource{Group: "g", Topic: "t", Partition: 7, Read: func(int64) []byte { return original }}
	rest := []DeadLetter{{First: 12, Last: 15, DeliveryCount: 5}, {First: 10, Last: 10, DeliveryCount: 1, Rejected: true}}
	var got, headers []string
	batches, uncopied, reported := 0, 0, int64(0)
	for ; len(rest) > 0; batches++ {
		maxBytes := 600
		if rest[0].First == 13 {
			if _, err := source.Encode(rest, maxBytes, 99); !strings.Contains(fmt.Sprint(err), "offset 13 needs") {
				t.Fatalf("a record that is too large: %v", err)
			}
			maxBytes = 2400
		}
		out, err := source.Encode(rest, maxBytes, 99)
		if err != nil || len(out.Bytes) > maxBytes {
			t.Fatal(len(out.Bytes), err)
		}
		rest, uncopied = out.Rest, uncopied+out.Uncopied
		for _, letter := range out.Letters {
			reported += letter.Last - letter.First + 1
		}
		records := batch.View(out.Bytes).Stream(batch.Bounds{})
		for records.Next() {
			r := records.Record()
			got = append(got, fmt.Sprintf("%s:%s=%s", r.Headers[2].Value, r.Key, r.Value))
			for _, h := range r.Headers {
				headers = append(headers, fmt.Sprintf("%s=%s", h.Key, h.Value))
			}
		}
		records.Close()
	}
	records := "10:k=v0 12:= 13:k=" + strings.Repeat("x", 2000) + " 14:k=v4 15:="
	if got := strings.Join(got, " "); got != records || batches != 3 || uncopied != 2 || reported != 5 {
		t.Errorf("%s in %d batches, %d uncopied, %d reported", got, batches, uncopied, reported)
	}
	const want = "__dlq.errors.topic=t __dlq.errors.partition=7 __dlq.errors.offset=10 __dlq.errors.group=g " +
		"__dlq.errors.delivery.count=1 __dlq.errors.message=Offset rejected by client."
	if got := strings.Join(headers[:6], " "); got != want {
		t.Error(got)
	}
}
