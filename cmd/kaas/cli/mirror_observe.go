package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/meta/config"
	"kaas/mirror/report"
)

const (
	// mirrorReportTimeout keeps one broker that hangs from hiding the reports of the others.
	mirrorReportTimeout = 5 * time.Second
	// mirrorTopicsPerRequest keeps a response about topics below a broker's limit for its size.
	mirrorTopicsPerRequest = 1000
)

// mirrorView is one look at the mirroring of a cluster.
type mirrorView struct {
	reports []*report.Report
	layouts map[string]report.Layout
	// responsive is a broker that has given its report.
	responsive kmsg.Requestor
	// gaps say why the view is incomplete.
	gaps []string
	// The brokers made their reports between asked and answered, by this machine's clock.
	asked, answered time.Time
}

// observeMirror looks at the named topics, or at all.
//
// It is needed most when brokers have failed. So no request is left to franz-go's choice of a
// broker, which may be one that hangs.
func (s *Session) observeMirror(ctx context.Context, topics []string) (*mirrorView, error) {
	brokers, err := s.brokersFromAny(ctx)
	if err != nil {
		return nil, err
	}
	v := &mirrorView{}
	if err := s.readReports(ctx, brokers, v); err != nil {
		return nil, err
	}
	if err := v.readLayouts(ctx, topics); err != nil {
		return nil, err
	}
	if err := v.readMirrorStates(ctx); err != nil {
		return nil, err
	}
	if len(topics) == 0 && v.hasUnlistedTopic() {
		v.gaps = append(v.gaps, "some mirrored topics are left out: they need Describe, or were just created or deleted")
	}
	return v, nil
}

// brokersFromAny asks all known brokers for the list of brokers, and takes the first response.
func (s *Session) brokersFromAny(ctx context.Context) ([]int32, error) {
	known := append(s.client.SeedBrokers(), s.client.DiscoveredBrokers()...)
	responses, errs := make(chan *kmsg.MetadataResponse, len(known)), make(chan error, len(known))
	for _, broker := range known {
		go func() {
			request := kmsg.NewPtrMetadataRequest()
			request.Topics = []kmsg.MetadataRequestTopic{} // nil would mean all
			if response, err := request.RequestWith(ctx, broker); err != nil {
				errs <- err
			} else {
				responses <- response
			}
		}()
	}
	var err error
	for range known {
		select {
		case response := <-responses:
			var brokers []int32
			for _, b := range response.Brokers {
				brokers = append(brokers, b.NodeID)
			}
			slices.Sort(brokers)
			return brokers, nil
		case err = <-errs:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, err
}

// retrying repeats a request to one broker after a lost connection.
type retrying struct{ broker *kgo.Broker }

func (r retrying) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return r.broker.RetriableRequest(ctx, request)
}

// readLayouts does not use kadm, whose metadata comes from a cache.
func (v *mirrorView) readLayouts(ctx context.Context, topics []string) error {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, v.responsive)
	if err != nil {
		return err
	}
	v.layouts = map[string]report.Layout{}
	for _, t := range response.Topics {
		name := *cmp.Or(t.Topic, new(""))
		if err := codeFailure("topic", name, t.ErrorCode, nil); err != nil && len(topics) > 0 {
			return err
		}
		leaders := slices.Repeat([]int32{-1}, len(t.Partitions))
		for _, p := range t.Partitions {
			if p.Partition >= 0 && int(p.Partition) < len(leaders) {
				leaders[p.Partition] = p.Leader
			}
		}
		v.layouts[name] = report.Layout{Leaders: leaders}
	}
	return nil
}

// readMirrorStates finds the mirrored topics of which no broker may report a partition.
func (v *mirrorView) readMirrorStates(ctx context.Context) error {
	for names := range slices.Chunk(slices.Sorted(maps.Keys(v.layouts)), mirrorTopicsPerRequest) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range names {
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: TopicConfigs, ResourceName: name, ConfigNames: []string{config.MirrorStateKey},
			})
		}
		response, err := request.RequestWith(ctx, v.responsive)
		if err != nil {
			return err
		}
		for _, r := range response.Resources {
			// The reports still show a topic whose configuration the user may not see.
			err := codeFailure("configs of topic", r.ResourceName, r.ErrorCode, r.ErrorMessage)
			if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return err
			}
			for _, c := range r.Configs {
				if c.Name == config.MirrorStateKey && c.Value != nil {
					layout := v.layouts[r.ResourceName]
					layout.Following = *c.Value == config.MirrorFollowing
					layout.Promoted = *c.Value == config.MirrorPromoted
					v.layouts[r.ResourceName] = layout
				}
			}
		}
	}
	return nil
}

// isFollowing is for explaining a failure, so it is false if the cluster does not tell at once.
func (s *Session) isFollowing(ctx context.Context, topic string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	v := &mirrorView{layouts: map[string]report.Layout{topic: {}}, responsive: s.client}
	following := make(chan bool, 1) // franz-go does not watch the context during a handshake
	go func() { following <- v.readMirrorStates(ctx) == nil && v.layouts[topic].Following }()
	select {
	case is := <-following:
		return is
	case <-ctx.Done():
		return false
	}
}

// readReports fails only if no broker gives one.
func (s *Session) readReports(ctx context.Context, brokers []int32, v *mirrorView) error {
	ctx, cancel := context.WithTimeout(ctx, min(mirrorReportTimeout, s.Timeout/2))
	defer cancel()
	type answer struct {
		report *report.Report
		err    error
	}
	v.asked = time.Now()
	answers := make([]chan answer, len(brokers))
	for i, broker := range brokers {
		answers[i] = make(chan answer, 1)
		go func() {
			r, err := s.mirrorReport(ctx, broker)
			answers[i] <- answer{r, err}
		}()
	}
	var first error
	for i, broker := range brokers {
		// franz-go does not watch the context during a handshake.
		var a answer
		select {
		case a = <-answers[i]:
		case <-ctx.Done():
			a.err = ctx.Err()
			if len(answers[i]) > 0 {
				a = <-answers[i]
			}
		}
		if a.err == nil {
			v.reports = append(v.reports, a.report)
			v.responsive = retrying{s.client.Broker(int(broker))}
			continue
		}
		err := failure("mirror status of broker", fmt.Sprint(broker), a.err, "")
		first = cmp.Or(first, err)
		v.gaps = append(v.gaps, err.Error())
	}
	v.answered = time.Now()
	if len(v.reports) == 0 {
		return cmp.Or(first, errors.New("the cluster lists no broker"))
	}
	return nil
}

func (s *Session) mirrorReport(ctx context.Context, broker int32) (*report.Report, error) {
	request := report.Request(broker)
	if s.promoting {
		request = report.FreshRequest(broker)
	}
	response, err := request.RequestWith(ctx, s.client.Broker(int(broker)))
	if err != nil {
		return nil, err
	}
	return report.Parse(response)
}

func (v *mirrorView) hasUnlistedTopic() bool {
	for _, r := range v.reports {
		for i := range r.Partitions {
			_, listed := v.layouts[r.Partitions[i].Topic]
			if !listed && r.Partitions[i].State != report.Promoted {
				return true
			}
		}
	}
	return false
}

func (v *mirrorView) status() *report.Status { return report.Merge(v.reports, v.layouts) }

// notMirrored returns an error for the names that status lacks, or nil.
func notMirrored(status *report.Status, names []string) error {
	mirrored := map[string]bool{}
	for _, t := range status.Topics {
		mirrored[t.Name] = true
	}
	var failed failures
	for _, name := range names {
		if !mirrored[name] {
			failed.add(fmt.Errorf("topic %s is not mirrored; kaas mirror status lists those that are", name))
		}
	}
	return failed.err()
}
