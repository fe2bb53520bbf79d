package cli

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/console/records"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

// subjectRig has the topics t and plain, and an outside registry with t-key and t-value.
type subjectRig struct {
	t        *testing.T
	options  Options
	requests atomic.Int32
	down     atomic.Bool
}

const validKey, validValue = "\x00\x00\x00\x00\x01\x02k", "\x00\x00\x00\x00\x02\x0e"

func newSubjectRig(t *testing.T, more ...kaastest.Option) *subjectRig {
	t.Parallel()
	r := &subjectRig{t: t}
	handler := memregistry.StaticHandler("", memregistry.StaticSchema{Subject: "t-key", Text: `"string"`},
		memregistry.StaticSchema{Subject: "t-value", Text: `{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}`})
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.requests.Add(1)
		if r.down.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		handler.ServeHTTP(w, request)
	}))
	t.Cleanup(registry.Close)
	broker := kaastest.Start(t, append(more, kaastest.WithTopic("t", 1), kaastest.WithTopic("plain", 1))...)
	r.options = Options{Bootstrap: broker.Address(), Timeout: time.Minute, Overrides: []string{"schema.registry.url=" + registry.URL}}
	return r
}

// run returns stdout, and stderr followed by the error.
func (r *subjectRig) run(input string, command func(context.Context, *Session) error) (string, string) {
	var out, said bytes.Buffer
	options := r.options
	options.In, options.Out, options.Err = strings.NewReader(input), &out, &said
	if err := Run(r.t.Context(), options, command); err != nil {
		fmt.Fprint(&said, "error: ", err)
	}
	return out.String(), said.String()
}

func (r *subjectRig) produce(input string, p Produce) string {
	p.Compression = "none"
	if p.Input == "" {
		p.Input = "binary-lines"
	}
	_, said := r.run(input, func(ctx context.Context, s *Session) error { return s.Produce(ctx, p) })
	return said
}

func (r *subjectRig) consume(search records.Query, topics ...string) (string, string) {
	c := Consume{Topics: topics, Offset: new(int64(0)), Exit: true, Print: []string{"offset"}, Search: search}
	if len(topics) == 0 {
		c.TopicPattern = ".*"
	}
	return r.run("", func(ctx context.Context, s *Session) error { return s.Consume(ctx, c) })
}

// says takes no parts for silence.
func (r *subjectRig) says(said string, parts ...string) {
	r.t.Helper()
	if len(parts) == 0 && said != "" {
		r.t.Errorf("the command says %q", said)
	}
	for _, part := range parts {
		if !strings.Contains(said, part) {
			r.t.Errorf("%q lacks %q", said, part)
		}
	}
}

func TestProduceRefusesWhatDoesNotFitTheSubject(t *testing.T) {
	r := newSubjectRig(t)
	r.says(r.produce(`{"n":7}`, Produce{Topic: "t"}), "error: line 1", "--value-schema t-value", "--plain", "0 records were")
	r.says(r.produce(`{"n":7}`, Produce{Topic: "t", Key: new("k"), ValueSchema: SchemaChoice{Name: "t-value"}}), "--key-schema t-key")
	r.says(r.produce(validValue+"x", Produce{Topic: "t", Input: "raw"}), "error: ", "subject t-value: schema 2")
	r.says(r.produce(validKey, Produce{Topic: "t"}), "error: ", "schema 1 is not one of its versions")
	if out, _ := r.consume(records.Query{}, "t"); out != "" {
		t.Errorf("the topic has the offsets %q", out)
	}
	r.says(r.produce(validValue, Produce{Topic: "t", Key: new(validKey)}))
	r.says(r.produce("\x0e", Produce{Topic: "t", Headers: []string{"__value_schema_id=" + validValue[:5]}}))
	r.says(r.produce(`{"value":null}`, Produce{Topic: "t", Input: "json"}))
	r.says(r.produce("text", Produce{Topic: "t", Plain: true}))
	r.says(r.produce("text", Produce{Topic: "plain"}))

	r.options.JSON = true
	dump, _ := r.consume(records.Query{}, "t")
	r.says(r.produce(dump, Produce{Topic: "t", Input: "json"}), "error: line 4", "3 records were")
	r.says(r.produce(dump, Produce{Topic: "t", Input: "json", Plain: true}))

	r.down.Store(true)
	said := r.produce("a\nb", Produce{Topic: "t"})
	if strings.Count(said, "without a check") != 1 || strings.Contains(said, "error: ") {
		t.Errorf("without the registry, produce says %q", said)
	}
	r.says(r.produce("a", Produce{Topic: "t", Plain: true}))
}

func TestConsumeMarksAndFindsInvalidRecords(t *testing.T) {
	r := newSubjectRig(t)
	r.says(r.produce(strings.Repeat(validValue+"\nbad\n", 100)+validValue+"x\n", Produce{Topic: "t", Plain: true}))
	r.says(r.produce("bad", Produce{Topic: "plain"}))
	r.requests.Store(0)
	out, said := r.consume(records.Query{}, "t")
	r.says(said, "offset 1 is invalid: the value does not fit subject t-value", "101 of the printed records are invalid")
	if strings.Count(out, "\n") != 201 || strings.Count(said, "\n") != explainedRecords+1 || r.requests.Load() > 5 {
		t.Errorf("after %d requests: %q, %q", r.requests.Load(), out, said)
	}
	_, said = r.consume(records.Query{}, "plain")
	r.says(said)

	invalid := records.Query{Invalid: true}
	for _, topics := range [][]string{{"t"}, nil} {
		if out, _ = r.consume(invalid, topics...); strings.Count(out, "\n") != 101 || !strings.HasPrefix(out, "1\n3\n") {
			t.Errorf("--invalid finds %q in %v", out, topics)
		}
	}
	if out, _ = r.consume(records.Query{Invalid: true, Text: "x"}, "t"); out != "200\n" {
		t.Errorf("--invalid with --contains finds %q", out)
	}
	_, said = r.consume(invalid, "t", "plain")
	r.says(said, "error: ", "no subject plain-key or plain-value")

	r.options.JSON = true
	out, said = r.consume(records.Query{}, "t")
	r.says(said)
	if n := strings.Count(out, `"invalid":"the value does not fit`); n != 101 {
		t.Errorf("%d lines of JSON have a mark", n)
	}

	r.down.Store(true)
	if out, _ = r.consume(records.Query{}, "t"); strings.Count(out, "\n") != 201 || strings.Contains(out, "invalid") {
		t.Errorf("without the registry: %.300q", out)
	}
	_, said = r.consume(invalid, "t")
	r.says(said, "error: --invalid cannot check topic t", "not available")
	r.options.Overrides = nil
	_, said = r.consume(invalid, "t")
	r.says(said, "error: --invalid needs the schema registry")
}

func TestProduceShowsWhyTheBrokerRejectsARecord(t *testing.T) {
	r := newSubjectRig(t, kaastest.WithTopic("table", 1, "cleanup.policy=compact"))
	input := strings.Repeat(`{"key":"k","value":"v"}`+"\n", 2) + `{"value":"v"}` + "\n"
	r.says(r.produce(input, Produce{Topic: "table", Input: "json"}),
		"error: line 3 to topic table: Compacted topic cannot accept message without key", "INVALID_RECORD")
}

func TestTappedConnectionJoinsPiecesOfResponses(t *testing.T) {
	t.Parallel()
	response := kmsg.NewPtrProduceResponse()
	response.Version = 9
	response.Topics = []kmsg.ProduceResponseTopic{{Partitions: []kmsg.ProduceResponseTopicPartition{{}}}}
	frame := func() []byte {
		body := response.AppendTo(make([]byte, 5))
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
	}
	stream := frame()
	response.Topics[0].Partitions[0] = kmsg.ProduceResponseTopicPartition{ErrorCode: kerr.InvalidRecord.Code, ErrorMessage: new("Why.")}
	stream = append(stream, frame()...)
	for size := 1; size <= len(stream); size++ {
		near, far := net.Pipe()
		go func() {
			_, _ = far.Write(stream)
			_ = far.Close()
		}()
		c := &tappedConn{Conn: near, rejection: &rejection{}}
		c.version.Store(9)
		_, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, c, make([]byte, size))
		testutil.Must(t, err)
		if got := c.rejection.explain("t", kerr.InvalidRecord).Error(); got != "topic t: Why (INVALID_RECORD)" {
			t.Fatalf("pieces of %d bytes give %s", size, got)
		}
	}
}
