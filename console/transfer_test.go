package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/budget"
	"kaas/internal/testkit/pipehttp"
	"kaas/internal/transfer"
	"kaas/logstore"
	"kaas/meta/config"
)

func TestSlowBrowsersDelayNobodyForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Options{
			Config: &config.Broker{MirrorSourceConfig: "source"}, Store: &logstore.Store{}, Memory: budget.New(256 << 20),
		})
		defer c.Close()
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for the handlers to end
		server := pipehttp.Start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			form, err := c.receiveForm(w, r)
			defer form.Release()
			if err == nil {
				err = c.servePage(w, r, Caller{SeesAll: true}, func(p *page) error {
					if r.URL.Path == "/large" {
						p.Listing = textListing("schema", "Schema", strings.Repeat(`"`, 200_000))
					}
					return nil
				})
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			}
		}))
		const large = "GET /large HTTP/1.1\r\nHost: kaas\r\n\r\n"
		form := fmt.Sprintf("POST / HTTP/1.1\r\nHost: kaas\r\nContent-Length: 200000\r\n\r\n%200000s", "")
		for range 10 {
			server.Send(large)
			server.Send(form[:190_000])
		}
		synctest.Wait()
		if usage := c.Memory.Console.Usage(); usage.UsedBytes < 1<<20 || usage.UsedBytes > usage.LimitBytes/2 {
			t.Errorf("the share is %+v", usage)
		}
		// A stalled client whose patience ends at an instant when nobody waits is looked at again a
		// little later. A request that queued behind two of them would take twice the patience.
		const once = transfer.Patience + transfer.Patience/4
		for _, step := range []struct {
			request string
			within  time.Duration
		}{{"GET / HTTP/1.1\r\nHost: kaas\r\n\r\n", 0}, {large, once}, {form, once}} {
			began := time.Now()
			status, _, err := pipehttp.Receive(server.Send(step.request))
			if err != nil || status != http.StatusOK || time.Since(began) > step.within {
				t.Errorf("%.12s: status %d after %v: %v", step.request, status, time.Since(began), err)
			}
		}
	})
}
