package console

import (
	"fmt"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/testkit/testutil"
)

func TestRepeatWaitsForTheFirstForm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recent recentChanges
		var runs atomic.Int32
		build := recent.once(func(p *page) error {
			time.Sleep(time.Second)
			p.redirect = fmt.Sprint(runs.Add(1))
			p.mayHaveChanged = p.Posted.Get("value") != "refused"
			return nil
		})
		results := make(chan string)
		send := func(token, value string) {
			p := &page{Posted: url.Values{tokenField: {token}, "value": {value}}}
			testutil.Must(t, build(p))
			results <- p.redirect
		}
		twice := func(token, value string) string {
			go send(token, value)
			go send(token, value)
			return <-results + <-results
		}
		expect(t, "the result of a form", twice("a", "x"), "11")
		expect(t, "the result of a later repeat", twice("a", "x"), "11")
		expect(t, "the result with other content", twice("a", "y"), "22")
		expect(t, "the result with another token", twice("b", "x"), "33")
		expect(t, "the result of a refused form", twice("c", "refused"), "45")
	})
}
