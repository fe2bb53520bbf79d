package rest_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/state"
)

// filled returns a registry with so many subjects, where id 1 has a text of about textBytes.
func filled(subjects, textBytes int) *memregistry.Registry {
	r := memregistry.New(registry.Options{})
	records := make([]state.Record, subjects)
	for i := range records {
		text := fmt.Sprintf(`{"type":"int","n":%d}`, i)
		if i == 0 {
			text = record("R", slices.Repeat([]string{"field:string"}, textBytes/33)...)
		}
		records[i].Key = fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":"t%d-value","version":1,"magic":1}`, i)
		records[i].Value = fmt.Appendf(nil, `{"id":%d,"schema":%q}`, i+1, text)
	}
	r.Log.Append(records...)
	return r
}

// discarding is a response that allocates nothing itself.
type discarding struct {
	header http.Header
	bytes  int
}

func (d *discarding) Header() http.Header { return d.header }
func (d *discarding) WriteHeader(int)     { d.bytes = -1 << 30 }

func (d *discarding) Write(data []byte) (int, error) {
	d.bytes += len(data)
	return len(data), nil
}

// The log refuses every call but Image, and a copy or an encoding of the text would be allocated.
func TestALookupByIDOnlyReadsTheImage(t *testing.T) {
	testutil.SkipUnderRace(t)
	r := filled(1000, 100_000)
	r.Log.Fail(registry.ErrStorage)
	request, response := httptest.NewRequest("GET", "/schemas/ids/1", nil), &discarding{header: http.Header{}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 1000 {
		r.Handler.ServeHTTP(response, request)
	}
	runtime.ReadMemStats(&after)
	if allocated := (after.TotalAlloc - before.TotalAlloc) / 1000; allocated > 1000 || response.bytes < 1000*100_000 {
		t.Errorf("a lookup allocates %d bytes, and all have sent %d", allocated, response.bytes)
	}
}

// connect returns a function that makes one request on a connection that stays open. It is lighter
// than http.Client, which would hide the difference between two servers.
func connect(b *testing.B, handler http.Handler, path string) func() {
	server := httptest.NewServer(handler)
	b.Cleanup(server.Close)
	connection, err := net.Dial("tcp", server.Listener.Addr().String())
	testutil.Must(b, err)
	b.Cleanup(func() { testutil.Must(b, connection.Close()) })
	request := []byte("GET " + path + " HTTP/1.1\r\nHost: localhost\r\nAccept: " + typeV1 + "\r\n\r\n")
	reader := bufio.NewReaderSize(connection, 256<<10)
	return func() {
		_, err := connection.Write(request)
		testutil.Must(b, err)
		var length int
		for line := ""; line != "\r\n"; {
			line, err = reader.ReadString('\n')
			if text, found := strings.CutPrefix(line, "Content-Length: "); found {
				length, err = strconv.Atoi(strings.TrimSpace(text))
			}
			if err != nil || strings.HasPrefix(line, "HTTP") && !strings.Contains(line, "200") {
				b.Fatal(line, err)
			}
		}
		_, err = io.CopyN(io.Discard, reader, int64(length))
		testutil.Must(b, err)
	}
}

// BenchmarkLookupByID alternates between the registry and a handler that writes the same bytes, so
// that the machine's load affects both alike. The target for the ratio is at most 1.5.
func BenchmarkLookupByID(b *testing.B) {
	for _, textBytes := range []int{300, 3000, 100_000} {
		b.Run(fmt.Sprint(textBytes), func(b *testing.B) {
			const path = "/schemas/ids/1?subject=t0-value"
			r := filled(testutil.Size(10_000, 100_000), textBytes)
			body := fixture{Registry: r}.send("GET", path, "").Body.Bytes()
			length := strconv.Itoa(len(body))
			bare := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", typeV1)
				w.Header().Set("Content-Length", length)
				_, _ = w.Write(body) // The client fails if the body is missing.
			})
			requests := []func(){connect(b, r.Handler, path), connect(b, bare, path)}
			var elapsed [2]time.Duration
			const round = 50
			for b.Loop() {
				for i, request := range requests {
					start := time.Now()
					for range round {
						request()
					}
					elapsed[i] += time.Since(start)
				}
			}
			b.ReportMetric(float64(elapsed[0])/float64(b.N*round), "ns/lookup")
			b.ReportMetric(float64(elapsed[1])/float64(b.N*round), "ns/bare")
			b.ReportMetric(float64(elapsed[0])/float64(elapsed[1]), "ratio")
		})
	}
}
