//go:build kubernetes

package kubernetes

import (
	"cmp"
	"errors"
	"net/http"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

// Changes that are made while a watch is down are seen once it is rebuilt.
func TestWatchCut(t *testing.T) {
	t.Parallel()
	cutBroker := func(d *deployment) { d.BrokerProxy.Cut() }
	resumeBroker := func(d *deployment) { d.BrokerProxy.Resume() }
	for name, fault := range map[string]struct{ begin, end func(*deployment) }{
		"connection closed": {cutBroker, resumeBroker},
		"history compacted": {cutBroker, func(d *deployment) { expireWatches(d.BrokerProxy); d.BrokerProxy.Resume() }},
		"silent stall":      {func(d *deployment) { d.BrokerProxy.Stall(); d.checkWritesFailInTime("busy") }, resumeBroker},
		"operator too": {
			func(d *deployment) { d.BrokerProxy.Cut(); d.OperatorProxy.Cut() },
			func(d *deployment) { expireWatches(d.OperatorProxy); d.OperatorProxy.Resume(); d.BrokerProxy.Resume() },
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "connection closed" || name == "operator too" {
				testutil.Nightly(t, "a variant of history compacted")
			}
			t.Parallel()
			d := sharedControlPlane(t).deploy()
			busy, deleted, replaced := d.startLoad("busy"), d.filledTopic("deleted"), d.filledTopic("replaced")
			d.addUser("alice", "busy")

			fault.begin(d)
			d.kubectl("delete", "kafkatopic/deleted", "kafkatopic/replaced", "kafkauser/alice")
			d.apply(topicManifest("created", 2), topicManifest("replaced", 1))
			busy.progress()
			deleted.verify() // the broker cannot know yet
			fault.end(d)

			d.await("the new topic is served", func() error {
				d.restartOperatorIfEnded()
				_, err := d.topic("created")
				return err
			})
			d.awaitTrashed("deleted", deleted.id)
			d.awaitTrashed("replaced", replaced.id)
			d.awaitTopic("replaced", 1)
			d.await("the deleted user cannot log in", func() error {
				if err := d.checkUser("alice", "busy"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
					return cmp.Or(err, errors.New("the login succeeds"))
				}
				return nil
			})
			busy.finish()
			deleted.restore()
		})
	}
}

// expireWatches answers the next watch of each resource as the API server does when it has dropped
// the history since the watch's resource version. The client must list again, and sees no event
// for what was deleted.
func expireWatches(proxy *kubeenv.Proxy) {
	var expired sync.Map
	proxy.Intercept(func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if query := r.URL.Query(); query.Get("watch") == "true" && query.Get("sendInitialEvents") != "true" {
			if _, done := expired.LoadOrStore(r.URL.Path+query.Get("fieldSelector"), true); !done {
				w.Header().Set("Content-Type", "application/json")
				_, _ = w.Write([]byte(expiredEvent)) // the client may be gone
				return
			}
		}
		forward.ServeHTTP(w, r)
	})
}

const expiredEvent = `{"type":"ERROR","object":{"apiVersion":"v1","kind":"Status","status":"Failure","reason":"Expired","code":410,"message":"too old resource version"}}
`
