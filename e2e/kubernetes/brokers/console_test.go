//go:build kubernetes

package brokers

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestConsoleShowsTheWholeCluster(t *testing.T) {
	c := newCluster(t)
	for node := range int32(3) {
		c.Launch(node, "--override", "http.console.messages.enable=true",
			"--override", "http.console.changes.enable=true", "--override", "http.auth.users=ann:secret")
	}
	for node := range int32(3) {
		c.Node(node).AwaitReady()
		c.Node(node).HTTPAddress = "ann:secret@" + c.Node(node).HTTPAddress
	}
	c.createTopic(partitions)
	c.settled()
	client, offsets := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner())), kadm.Offsets{}
	for p := range int32(partitions) {
		must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: p, Value: fmt.Appendf(nil, "in partition %d.", p)}).FirstErr())
		offsets.Add(kadm.Offset{Topic: topic, Partition: p, LeaderEpoch: -1})
	}
	must(t, kadm.NewClient(client).CommitAllOffsets(t.Context(), "readers", offsets))
	shows := func(node int32, path, text string) {
		t.Helper()
		eventually(t, fmt.Sprintf("broker %d shows %q in %s", node, text, path), func() bool { return strings.Contains(c.Node(node).Get("/console/"+path), text) })
	}
	for node := range int32(3) {
		shows(node, "", "3 of 3")
		shows(node, "groups", ">readers<")
		shows(node, "group?name=readers", `<dt>Lag</dt><dd class="">12<`)
		shows(node, "topic?name=orders", `<dt>Offsets retained</dt><dd class="">12<`)
		shows(node, "resources", "All resources are Ready.")
	}
	for p := range partitions {
		shows(0, fmt.Sprint("messages?name=orders&partition=", p), fmt.Sprintf("in partition %d.", p))
	}
	for node := range 3 { // the client has written to each of them
		shows(0, "clients?topic=orders", fmt.Sprintf(`<td class="number">%d</td></tr>`, node))
	}
	for p := range partitions {
		shows(0, fmt.Sprint("messages?name=orders&partition=", p), "Written by")
	}
	post := func(node int32, path string, form url.Values, text string) {
		t.Helper()
		response, err := http.PostForm("http://"+c.Node(node).HTTPAddress+"/console/"+path, form)
		must(t, err)
		defer func() { _ = response.Body.Close() }()
		if body, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(body), text) {
			t.Fatalf("%s on broker %d lacks %q: %v, %s", path, node, text, err, body)
		}
	}
	for p := range partitions { // most of them have another leader
		post(0, "produce?name=orders", url.Values{"partition": {fmt.Sprint(p)}, "value": {"typed"}}, fmt.Sprint("offset 1 of partition ", p))
	}
	shows(1, "messages?name=orders&search=typed", "12 found; the search is complete")
	shows(1, "configuration?broker=2&q=node.id", "<td>node.id</td><td>2</td>")
	for node, to := range []string{"1", "0", "2"} { // two of them are not the coordinator
		form := url.Values{}
		for _, field := range regexp.MustCompile(`name="(id|offsets)" value="([^"]*)"`).FindAllStringSubmatch(c.Node(int32(node)).Get("/console/reset?name=readers&topic=orders&to="+to), -1) {
			form.Set(field[1], field[2])
		}
		post(int32(node), "reset?name=readers&topic=orders", form, "Reset offsets")
		committed, err := kadm.NewClient(client).FetchOffsets(t.Context(), "readers")
		if last, _ := committed.Lookup(topic, partitions-1); err != nil || fmt.Sprint(last.At) != to {
			t.Errorf("the reset to %s has committed %d: %v", to, last.At, err)
		}
	}
	// The page is asked for long before the broker's Lease runs out.
	defer c.Suspend(2)()
	shows(0, "denials", "Broker 2 does not answer")
}
