package cli

import (
	"encoding/json"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestEscape(t *testing.T) {
	t.Parallel()
	if got, want := Escape("ü \"a\"\t\n\x1b[2J\xff\u202e"), `ü "a"\t\n\x1b[2J\xff\u202e`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRecordsSurviveJSON(t *testing.T) {
	t.Parallel()
	for _, data := range [][]byte{nil, {}, []byte("a\n\x00"), {0xff}} {
		want := &kgo.Record{Key: data, Value: data, Headers: []kgo.RecordHeader{{Key: "h", Value: data}}}
		var m message
		m.read(want)
		line, err := json.Marshal(encodeRecord(&m))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decodeRecord(line); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", line, got, err)
		}
	}
	for _, line := range []string{`{"key":"k"}`, `null`, `{"value":"v","kye":"k"}`, `{"value":"v"} x`, "{\"value\":\"\xff\"}"} {
		if _, err := decodeRecord([]byte(line)); err == nil {
			t.Errorf("%q was accepted", line)
		}
	}
}

func TestSilentListenerTimesOut(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	err = Run(t.Context(), Options{Bootstrap: listener.Addr().String(), Timeout: 200 * time.Millisecond}, nil)
	if err == nil || !strings.Contains(err.Error(), "cannot connect to") {
		t.Errorf("got %v", err)
	}
}
