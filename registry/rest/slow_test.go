package rest_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/budget"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/pipehttp"
	"kaas/internal/testkit/testutil"
	"kaas/internal/transfer"
	"kaas/registry"
)

// served is a registry with the memory of a broker of 256 MiB.
type served struct {
	fixture
	*pipehttp.Server
	share *budget.Share
}

func runServed(t *testing.T, test func(*testing.T, served)) {
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(256 << 20)
		b.AddSchemas()
		r := fixture{memregistry.New(registry.Options{Memory: b.Schemas}), t}
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for the handlers to end
		test(t, served{r, pipehttp.Start(t, r.Handler), b.Schemas})
	})
}

func get(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: kaas\r\n\r\n" }

func post(path, body string) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: kaas\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
}

func documented(doc string) string {
	quoted, _ := json.Marshal(doc)
	return `{"schema":` + strconv.Quote(`{"type":"record","name":"R","doc":`+string(quoted)+`,"fields":[]}`) + "}"
}

// answers requires the status 200 within a time, and returns the body.
func (s served) answers(request string, within time.Duration) string {
	s.fixture.t.Helper()
	began := time.Now()
	status, body, err := pipehttp.Receive(s.Send(request))
	if err != nil || status != http.StatusOK || time.Since(began) > within {
		s.fixture.t.Fatalf("%.50q: status %d after %v: %v %.200s", request, status, time.Since(began), err, body)
	}
	return body
}

// referTo registers small schemas that refer to the subject "large". Their ids begin at 2.
func (s served) referTo(count int) {
	for n := range count {
		s.run(fmt.Sprintf(`POST /subjects/s%d/versions {"schema":%q,"references":[{"name":"R","subject":"large","version":1}]} => {}`,
			n, record(fmt.Sprint("U", n), "r:R")))
	}
}

func TestStalledUploadsDelayNobodyForLong(t *testing.T) {
	testutil.SkipIfShort(t)
	const head = "POST /subjects/slow/versions HTTP/1.1\r\nHost: kaas\r\n"
	// In the order of arrival, it would take thirty rounds.
	const few = 5 * transfer.Patience
	for _, c := range []struct {
		count, sentBytes int
		within           time.Duration
	}{{20, 40_000, 0}, {30, 200_000, few}, {30, 3_000_000, few}} {
		part := strings.Repeat(" ", c.sentBytes)
		for _, stalled := range []string{
			head + "Content-Length: 4000000\r\n\r\n" + part,
			head + fmt.Sprintf("Content-Length: %d\r\n\r\n", c.sentBytes+1) + part,
			head + fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n", c.sentBytes) + part + "\r\n",
		} {
			runServed(t, func(t *testing.T, s served) {
				for range c.count {
					s.Send(stalled)
				}
				synctest.Wait()
				if used := s.share.UsedBytes(); used > 12<<20 {
					t.Errorf("the uploads have %d bytes", used)
				}
				s.answers(post("/subjects/a/versions", documented(strings.Repeat("a", 40_000))), c.within)
				s.answers(post("/subjects/b/versions", documented(strings.Repeat("b", 900_000))), c.within)
			})
		}
	}
}

func TestATricklingUploadLosesOnlyMemoryThatIsNeeded(t *testing.T) {
	trickle := func(s served, request string) net.Conn {
		conn, rest := s.Dial(), request
		go func() {
			for sizeBytes := len(request) - 100; rest != ""; sizeBytes = 10 {
				if _, err := conn.Write([]byte(rest[:sizeBytes])); err != nil {
					return
				}
				rest = rest[sizeBytes:]
				time.Sleep(time.Second)
			}
		}()
		return conn
	}
	request := post("/subjects/a/versions", documented("a")+strings.Repeat(" ", 3_500_000))
	runServed(t, func(t *testing.T, s served) {
		if status, body, err := pipehttp.Receive(trickle(s, request)); status != http.StatusOK {
			t.Errorf("alone: status %d: %v %s", status, err, body)
		}
		var uploads []net.Conn
		for range 4 {
			uploads = append(uploads, trickle(s, request))
			synctest.Wait()
		}
		statuses := map[int]int{}
		for _, conn := range uploads {
			status, _, err := pipehttp.Receive(conn)
			testutil.Must(t, err)
			statuses[status]++
		}
		if statuses[http.StatusRequestTimeout] == 0 || statuses[http.StatusOK] == 0 || len(statuses) != 2 {
			t.Errorf("beside each other, the statuses are %v", statuses)
		}
	})
}

func TestSlowReadersShareTheirText(t *testing.T) {
	testutil.SkipIfShort(t)
	runServed(t, func(t *testing.T, s served) {
		large := documented(strings.Repeat(`"`, 300_000))
		s.answers(post("/subjects/large/versions", large), 0)
		s.referTo(1)
		for _, request := range []string{
			get("/schemas"), get("/schemas/ids/1/schema"), get("/schemas/ids/1?format=resolved"),
			get("/schemas/ids/1?referenceFormat=qualified"), get("/schemas/ids/2?format=resolved"),
			get("/subjects/s0/versions/1/schema?format=resolved"), post("/subjects/large", large),
		} {
			want := s.answers(request, 0)
			before := testutil.LiveHeapBytes()
			var readers []net.Conn
			for range 20 {
				readers = append(readers, s.Send(request))
				synctest.Wait()
			}
			time.Sleep(10 * transfer.Patience)
			if grown := testutil.LiveHeapBytes() - before; grown > 4<<20 {
				t.Errorf("%.50q: the heap has grown by %d bytes", request, grown)
			}
			for _, conn := range readers {
				if _, body, err := pipehttp.Receive(conn); err != nil || body != want {
					t.Fatalf("%.50q: %d of %d bytes: %v", request, len(body), len(want), err)
				}
			}
		}
	})
}

func TestSlowReadersOfManySchemasDelayNobodyForLong(t *testing.T) {
	testutil.SkipIfShort(t)
	runServed(t, func(t *testing.T, s served) {
		const count = 20
		s.answers(post("/subjects/large/versions", documented(strings.Repeat(`"`, 300_000))), 0)
		s.referTo(count + 1)
		before := testutil.LiveHeapBytes()
		for n := range count {
			s.Send(get(fmt.Sprintf("/schemas/ids/%d?format=resolved", 2+n)))
		}
		synctest.Wait()
		if grown := testutil.LiveHeapBytes() - before; grown > 16<<20 || grown > s.share.UsedBytes()+2<<20 {
			t.Errorf("the heap has grown by %d bytes: %+v", grown, s.share.Usage())
		}
		s.answers(get("/schemas/ids/1?format=resolved"), 0)
		s.answers(get(fmt.Sprintf("/schemas/ids/%d?format=resolved", 2+count)), transfer.Patience)
	})
}

func TestASlowListDoesNotKeepDeletedSchemas(t *testing.T) {
	runServed(t, func(t *testing.T, s served) {
		for n := range 6 {
			s.answers(post(fmt.Sprintf("/subjects/s%d/versions", n), documented(strings.Repeat(fmt.Sprint(n), 900_000))), 0)
		}
		reader := s.Send(get("/schemas"))
		synctest.Wait()
		for n := range 6 {
			s.run(fmt.Sprintf("DELETE /subjects/s%[1]d => [1]\nDELETE /subjects/s%[1]d?permanent=true => [1]", n))
		}
		time.Sleep(2 * transfer.Patience)
		if _, body, err := pipehttp.Receive(reader); err == nil {
			t.Errorf("the reader still got %d bytes", len(body))
		}
	})
}

func TestATextInPiecesIsTheStoredOne(t *testing.T) {
	r := newRegistry(t)
	r.send("POST", "/subjects/s/versions", documented(strings.Repeat("é\\\"<\u2028😀\n.", 20_000)))
	var answer struct{ Schema string }
	testutil.Must(t, json.Unmarshal(r.send("GET", "/schemas/ids/1", "").Body.Bytes(), &answer))
	text := r.send("GET", "/schemas/ids/1/schema", "")
	length := text.Header().Get("Content-Length")
	if text.Body.String() != answer.Schema || length != strconv.Itoa(len(answer.Schema)) || len(length) < 6 {
		t.Errorf("got %d bytes with the length %s, want %d", text.Body.Len(), length, len(answer.Schema))
	}
}
