package console

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror/report"
)

func mirroredImage(state string) *meta.Image {
	var topics []*meta.Topic
	for i, name := range []string{"mine", "secret"} {
		topics = append(topics, &meta.Topic{
			Name: name, ID: meta.UUID{byte(i + 1)}, Partitions: make([]meta.PartitionInfo, 2),
			Config: map[string]string{config.MirrorStateKey: state},
		})
	}
	return meta.NewImage("cluster", 0, 0, nil, topics)
}

// mirrorReply is broker node's part, as it arrives from a peer. It leads the partitions of its number.
func mirrorReply(t *testing.T, node int32) reply {
	sent, err := json.Marshal(answer{Summary: &summary{Mirror: &report.Report{
		Broker: node, Source: "old-kafka:9092", Refusal: "group <b>hidden</b> is denied",
		Partitions: []report.Partition{
			{Topic: "mine", Index: node, State: report.Following, End: 10, SourceEnd: 13},
			{Topic: "secret", Index: node, State: report.Stopped, Reason: "diverged", SourceEnd: 500},
		},
	}}})
	expect(t, "the error", err, nil)
	r := reply{node: node}
	expect(t, "the error", json.Unmarshal(sent, &r.answer), nil)
	return r
}

func TestMirrorPageJoinsTheBrokersAndFollowsTheACLs(t *testing.T) {
	render := func(seesAll bool, replies ...reply) (lag, html string) {
		p := &page{Query: url.Values{}, viewer: viewer{Caller{SeesAll: seesAll}, onlyName("mine")}}
		p.showMirrorStatus(p.mirrorStatus(mirroredImage(config.MirrorFollowing), replies))
		var out strings.Builder
		expect(t, "the error", p.view().Render(&out), nil)
		return p.Facts[0].Value, out.String()
	}
	both := []reply{mirrorReply(t, 0), mirrorReply(t, 1)}
	lag, all := render(true, both...)
	expect(t, "the whole lag", lag, "1,006")
	lag, own := render(false, both...)
	expect(t, "the visible lag", lag, "6")
	for _, text := range []string{"old-kafka", "&lt;b&gt;hidden", "diverged", "name=secret"} {
		expect(t, "how often an administrator sees "+text, strings.Count(all, text), 1)
		expect(t, "how often a user sees "+text, strings.Count(own, text), 0)
	}
	expect(t, "whether a user learns of a problem", strings.Contains(own, "Mirroring has a problem"), true)
	lag, own = render(false, both[0], reply{node: 1, err: errTimeout})
	expect(t, "the lag without one broker", lag, unknown)
	expect(t, "whether its partition is shown", strings.Contains(own, "unreported"), true)
}

func TestMirroringIsOfferedOnlyWhileItIsUsed(t *testing.T) {
	for _, c := range []struct {
		source, state, sees string
		want                bool
	}{
		{"", "", "mine", false},
		{"", config.MirrorPromoted, "mine", false},
		{"", config.MirrorFollowing, "other", false},
		{"", config.MirrorFollowing, "mine", true},
		{"source.properties", "", "other", true},
	} {
		console := &Console{Options: Options{Config: &config.Broker{MirrorSourceConfig: c.source}, Images: &meta.Images{}}}
		console.Images.Store(mirroredImage(c.state))
		p := &page{Query: url.Values{}, viewer: viewer{authorizer: onlyName(c.sees)}}
		p.mirrors = console.mirrors(p.viewer)
		console.showMirror(p, nil)
		var out strings.Builder
		expect(t, "the error", p.view().Render(&out), nil)
		expect(t, "whether the bar has the link", strings.Contains(out.String(), `href="mirror">Mirroring<`), c.want)
		expect(t, "whether the first page has the lag", len(p.Facts) == 1, c.want)
	}
}
