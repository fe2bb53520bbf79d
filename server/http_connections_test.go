package server

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/obs"
)

func TestProbesPassLeakedHTTPConnections(t *testing.T) {
	t.Parallel()
	for name, sent := range map[string]string{
		"silent":        "",
		"half a header": "GET /healthz HTTP/1.1\r\n",
		"kept alive":    "GET /healthz HTTP/1.1\r\nHost: kaas\r\n\r\n",
		"half a body":   "POST /healthz HTTP/1.1\r\nHost: kaas\r\nContent-Length: 9\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const limit = 8
			share := budget.NewShare("connections", 1<<30)
			connections := newHTTPConnections(slog.New(slog.DiscardHandler))
			connections.limit = limit
			connections.countIn(share)
			server := httptest.NewUnstartedServer(httpHandler(&obs.Health{}, obs.NewRegistry(), newHTTPLogins(loadConfig(t), nil)))
			server.Config.ConnState = connections.changed
			go server.Config.Serve(server.Listener)
			defer server.Config.Close()
			address := server.Listener.Addr().String()
			for range 10 * limit {
				leaked, err := net.Dial("tcp", address)
				if err != nil {
					t.Fatal(err)
				}
				defer leaked.Close()
				if _, err := io.WriteString(leaked, sent); err != nil {
					t.Fatal(err)
				}
			}
			response, err := (&http.Client{Timeout: 20 * time.Second}).Get("http://" + address + "/healthz")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close() // not before the count: it may close the connection
			if open := share.UsedBytes() / httpConnectionBytes; open != limit || response.StatusCode != http.StatusOK {
				t.Errorf("%s with %d open connections", response.Status, open)
			}
			server.Config.Close()
			testutil.Await(t, "the memory to return", func() bool { return share.UsedBytes() == 0 })
		})
	}
}
