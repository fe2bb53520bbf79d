package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/broker/traffic"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
)

type fixedClients struct {
	clients []traffic.Client
	err     error
}

func (f fixedClients) Clients(context.Context, traffic.Query) (traffic.Result, error) {
	return traffic.Result{Now: time.Now(), Clients: slices.Clone(f.clients)}, f.err
}

func consoleOfClients(t *testing.T, source traffic.Source) *Console {
	c := New(Options{Config: &config.Broker{}, Logger: obs.Discard(), Clients: source, ProduceLatency: &Latency{}, ScanTime: time.Minute})
	t.Cleanup(c.Close)
	return c
}

func clientsPage(t *testing.T, c *Console, caller Caller, query string) *page {
	t.Helper()
	values, err := url.ParseQuery(query)
	testutil.Must(t, err)
	p := &page{viewer: viewer{caller, onlyName("none")}, Query: values, held: new(c.memory.pages.Hold())}
	defer p.held.Release()
	testutil.Must(t, c.clients(p))
	return p
}

// manyClients has the idlest first. That is also the only one of User:ann, and the only one with errors.
func manyClients() (source fixedClients) {
	for i := range 10_000 {
		source.clients = append(source.clients, traffic.Client{
			Identity:    traffic.Identity{Principal: "User:bob", ClientID: fmt.Sprint("app-", i), Host: "192.0.2.1"},
			Connections: 1, Since: time.Now(), Rate: traffic.Rates{BytesIn: float64(i)},
		})
	}
	source.clients[0].Principal, source.clients[0].Total.Errors = "User:ann", 7
	return source
}

func TestViewsOfClientsCoverTheRowsThatAreLeftOut(t *testing.T) {
	c, all := consoleOfClients(t, manyClients()), Caller{SeesAll: true}
	for query, want := range map[string]string{
		"": "app-9999", "clients.sort=errors": "app-0", "clients.sort=-in": "app-0", "q=ANN": "app-0", "user=User:ann": "app-0",
		"client-id=app-1": "app-1", "by=user": "9,999", "by=host": "10,000", "by=connection&clients.page=999": "app-9049",
	} {
		p := clientsPage(t, c, all, query)
		expect(t, "the first row of "+query, p.Tables[0].Rows[0][1].Text, want)
	}
	p := clientsPage(t, c, all, "")
	expect(t, "the open connections", p.Facts[0].Value, "10,000")
	expect(t, "whether the cut is told", strings.Contains(p.Notices[0], "first 1,000 of its 10,000 rows"), true)
	expect(t, "the status of a bad grouping", clientsPage(t, c, all, "by=x").status, 400)

	own := clientsPage(t, c, Caller{Principal: "User:ann"}, "by=host")
	expect(t, "the connections of ann", own.Facts[0].Value, "1")
	expect(t, "those of her host", own.Tables[0].Rows[0][1].Text, "1")
	expect(t, "those that she gets of bob", len(clientsPage(t, c, Caller{Principal: "User:ann"}, "user=User:bob").Tables[0].Rows), 0)
}

func TestPeerSendsItsFirstClients(t *testing.T) {
	request, err := json.Marshal(question{Kind: "clients", Clients: &clientQuery{Viewer: traffic.Viewer{All: true}}})
	testutil.Must(t, err)
	response, err := consoleOfClients(t, manyClients()).servePeer(request)
	testutil.Must(t, err)
	var a answer
	testutil.Must(t, json.Unmarshal(response, &a))
	expect(t, "the rows", len(a.Clients.Rows), limits.ConsoleClients)
	expect(t, "the broker of a row", *a.Clients.Rows[0].Broker, 0)
	expect(t, "the sum", a.Clients.Sum.Open, 10_000)
}

// An older broker answers the question with an error.
func TestBrokerThatCannotListClientsIsNamed(t *testing.T) {
	c := consoleOfClients(t, fixedClients{err: errors.New("unknown")})
	p := clientsPage(t, c, Caller{SeesAll: true}, "")
	expect(t, "the notice", p.Notices[0], "Broker 0 does not answer, so its part of this page is missing: unknown.")
	messages := []message{{Producer: &batchProducer{ID: 1}}, {}}
	c.findWriters(p, "t", messages)
	expect(t, "the writers", len(messages[0].writers), 0)
}

func TestOnlyPossibleWritersAreNamed(t *testing.T) {
	producer := func(id int64, epoch int16, principal string) traffic.Producer {
		return traffic.Producer{ProducerID: id, Epoch: epoch, Identity: traffic.Identity{Principal: principal}}
	}
	known := []traffic.Producer{producer(1, 0, "ann"), producer(1, 0, "ann"), producer(2, 3, "ann"), producer(2, 5, "bob")}
	all, ann := traffic.Viewer{All: true}, traffic.Viewer{Principal: "ann"}
	for _, c := range []struct {
		batch  batchProducer
		viewer traffic.Viewer
		want   string
	}{
		{batchProducer{1, 0}, ann, "ann"}, {batchProducer{1, 0}, traffic.Viewer{Principal: "bob"}, ""}, {batchProducer{3, 0}, all, ""},
		{batchProducer{2, 2}, all, ""}, {batchProducer{2, 4}, ann, "ann"}, {batchProducer{2, 5}, all, "ann bob"}, {batchProducer{2, 5}, ann, ""},
	} {
		var names []string
		for _, w := range writersOf(c.batch, known, c.viewer) {
			names = append(names, w.Principal)
		}
		expect(t, fmt.Sprint("the writers of ", c.batch, " for ", c.viewer), strings.Join(names, " "), c.want)
	}
}
