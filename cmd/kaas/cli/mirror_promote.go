package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/clock"
	"kaas/meta/config"
	"kaas/mirror/report"
)

// mirrorPollInterval is the time between two looks at the brokers during a promotion.
const mirrorPollInterval = 250 * time.Millisecond

// mirrorCluster is what a promotion needs of the brokers.
type mirrorCluster interface {
	observeMirror(ctx context.Context, topics []string) (*mirrorView, error)
	// setPromoted returns the errors by topic.
	setPromoted(ctx context.Context, broker kmsg.Requestor, topics []string, planned, validateOnly bool) map[string]error
}

// promotion is one run of kaas mirror promote.
type promotion struct {
	*Session
	cluster mirrorCluster
	// topics is empty for all mirrored ones.
	topics []string
	force  bool
}

// PromoteMirror makes the named topics writable, or without names all mirrored ones. Unless force
// is set, it first waits until that loses nothing.
//
// The waits before and after the change each get the whole timeout, so that the change does not
// begin with no time left.
func (s *Session) PromoteMirror(ctx context.Context, topics []string, force bool) error {
	s.promoting = true
	return (&promotion{Session: s, cluster: s, topics: distinct(topics), force: force}).run(ctx)
}

func (p *promotion) run(ctx context.Context) error {
	before, err := p.prepare(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	refused := p.cluster.setPromoted(ctx, before.responsive, undecidedTopics(before), !p.force, false)
	status := before.status()
	var accepted []string
	for _, t := range status.Topics {
		if refused[t.Name] == nil {
			accepted = append(accepted, t.Name)
		}
	}
	after, err := p.awaitPromoted(ctx, accepted)
	return errors.Join(p.printPromotion(status, after, refused), err)
}

// prepare changes nothing. It returns the view on which the promotion rests.
func (p *promotion) prepare(ctx context.Context) (*mirrorView, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	view, err := p.cluster.observeMirror(ctx, p.topics)
	if err != nil {
		return nil, err
	}
	status := view.status()
	if err := notMirrored(status, p.topics); err != nil {
		return nil, err
	}
	if len(status.Topics) == 0 {
		return nil, errors.New("no topic is mirrored; see kaas mirror status")
	}
	// A missing ACL or a policy must not promote some of the topics and leave the others.
	undecided := undecidedTopics(view)
	refused := p.cluster.setPromoted(ctx, view.responsive, undecided, !p.force, true)
	var failed failures
	for _, name := range undecided {
		failed.add(refused[name])
	}
	if err := failed.err(); err != nil {
		return nil, fmt.Errorf("nothing was promoted: %w", err)
	}
	if len(undecided) > 0 && p.force {
		p.notice("a forced promotion loses the lag, and can tear a transaction across partitions and group offsets")
	}
	if !p.force {
		if view, err = p.awaitComplete(ctx, view); err != nil {
			return nil, err
		}
	}
	// What is not mirrored for one of these reasons stays at the source.
	status = view.status()
	p.warn(slices.Concat(view.gaps, status.Problems))
	if status.Sync != nil {
		p.warn(status.Sync.Warnings)
	}
	return view, nil
}

// undecidedTopics are the mirrored ones whose mirror.state is not yet promoted.
func undecidedTopics(view *mirrorView) (names []string) {
	for _, t := range view.status().Topics {
		if !view.layouts[t.Name].Promoted {
			names = append(names, t.Name)
		}
	}
	return names
}

// awaitComplete returns the first view that the gate lets pass.
func (p *promotion) awaitComplete(ctx context.Context, view *mirrorView) (*mirrorView, error) {
	progress := p.newProgress(nil)
	defer progress.clear()
	var gate promotionGate
	var obstacles []string
	for {
		if view != nil {
			var final bool
			obstacles, final = gate.obstacles(view, view.status())
			lacking, lasting := shortfalls(view)
			obstacles, final = append(lacking, obstacles...), final || lasting
			if len(p.topics) == 0 && view.hasUnlistedTopic() {
				obstacles = append(obstacles, view.gaps...)
			}
			obstacles = append(obstacles, p.topicProblems(view.status())...)
			if len(obstacles) == 0 {
				return view, nil
			}
			if final {
				return nil, fmt.Errorf("nothing was promoted: %s; --force promotes what has been copied", joinFirst(obstacles))
			}
		}
		progress.update("waiting: %.70s", Escape(obstacles[0]))
		if !clock.Sleep(ctx, mirrorPollInterval) {
			return nil, fmt.Errorf("nothing was promoted within %v: %s; try again, or raise --timeout", p.Timeout, joinFirst(obstacles))
		}
		var err error
		view, err = p.cluster.observeMirror(ctx, p.topics)
		switch {
		case hasEnded(ctx):
			view = nil // it was cut short, and would hide the real obstacle
		case err != nil:
			obstacles = []string{err.Error()}
		}
	}
}

// topicProblems returns the problems if a topic to promote is missing here, or lacks partitions or
// settings. Its records would stay at the source.
func (p *promotion) topicProblems(status *report.Status) []string {
	if status.Sync == nil {
		return nil
	}
	named := func(topic string) bool { return slices.Contains(p.topics, topic) }
	if len(p.topics) == 0 || slices.ContainsFunc(status.Sync.Incomplete, named) {
		return status.Sync.Problems
	}
	return nil
}

// hasEnded also looks at the clock, because a socket's deadline can pass before the context's timer fires.
func hasEnded(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	return ctx.Err() != nil || has && !time.Now().Before(deadline)
}

// awaitPromoted returns the last status that it has seen, also with an error.
func (p *promotion) awaitPromoted(ctx context.Context, topics []string) (*report.Status, error) {
	status := &report.Status{}
	if len(topics) == 0 {
		return status, nil
	}
	obstacles := []string{"the brokers do not answer"}
	for {
		view, err := p.cluster.observeMirror(ctx, topics)
		switch {
		case hasEnded(ctx):
		case err != nil:
			obstacles = []string{err.Error()}
		default:
			status = view.status()
			if obstacles = unpromoted(status); len(obstacles) == 0 {
				return status, nil
			}
		}
		if !clock.Sleep(ctx, mirrorPollInterval) {
			return status, fmt.Errorf("%s=%s is set, but not every partition is writable after %v: %s; "+
				"the promotion goes on, and kaas mirror status shows it",
				config.MirrorStateKey, config.MirrorPromoted, p.Timeout, joinFirst(obstacles))
		}
	}
}

func unpromoted(status *report.Status) []string {
	var causes report.Causes
	for _, t := range status.Topics {
		for _, p := range t.Partitions {
			if p.State != report.Promoted {
				causes.Add(&p, cmp.Or(p.Reason, "still "+string(p.State)))
			}
		}
	}
	return causes.Sentences()
}

func joinFirst(texts []string) string {
	var all failures
	for _, text := range texts {
		all.add(errors.New(text))
	}
	return all.err().Error()
}

func (*Session) setPromoted(ctx context.Context, broker kmsg.Requestor, topics []string, planned, validateOnly bool) map[string]error {
	results := map[string]error{}
	change := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.MirrorStateKey, Value: new(config.MirrorPromoted)}}
	if planned {
		change = append(change, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: config.MirrorPlannedKey, Value: new("true")})
	}
	for names := range slices.Chunk(topics, mirrorTopicsPerRequest) {
		request := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly}
		for _, name := range names {
			request.Resources = append(request.Resources,
				kmsg.IncrementalAlterConfigsRequestResource{ResourceType: TopicConfigs, ResourceName: name, Configs: change})
		}
		response, err := request.RequestWith(ctx, broker)
		for _, name := range names {
			results[name] = failure("topic", name, cmp.Or(err, answered(false)), "")
		}
		if response == nil {
			continue
		}
		for _, r := range response.Resources {
			results[r.ResourceName] = codeFailure("topic", r.ResourceName, r.ErrorCode, r.ErrorMessage)
		}
	}
	return results
}

// promotedTopic is the outcome of a promotion for one topic.
type promotedTopic struct {
	change
	Partitions []promotedPartition `json:"partitions"`
}

type promotedPartition struct {
	Partition  int32 `json:"partition"`
	PromotedAt int64 `json:"promotedAt"`
	// LeftBehind is the lag at the last contact. It is null if there was none.
	LeftBehind *int64               `json:"leftBehind"`
	Aborted    []report.Transaction `json:"aborted"`
}

func (p *promotion) printPromotion(before, after *report.Status, refused map[string]error) error {
	now := map[string]report.Topic{}
	for _, t := range after.Topics {
		now[t.Name] = t
	}
	var failed failures
	var outcomes []promotedTopic
	topics := table{heading: "TOPIC RESULT"}
	lost := table{heading: "TOPIC PARTITION PROMOTED-AT LEFT-BEHIND"}
	aborted := table{heading: "TOPIC PARTITION ABORTED-PRODUCER FIRST-OFFSET"}
	for _, t := range before.Topics {
		outcome := promotedTopic{change{Name: t.Name, Result: "promoted"}, promotedPartitions(now[t.Name])}
		switch {
		case failed.add(refused[t.Name]):
			outcome.Result, outcome.Error = "failed", refused[t.Name].Error()
		case t.State == report.Promoted:
			outcome.Result = "already promoted"
		case now[t.Name].State != report.Promoted:
			outcome.Result = "promoting"
		}
		outcomes = append(outcomes, outcome)
		topics.add(t.Name, outcome.Result)
		for _, partition := range outcome.Partitions {
			unknown := partition.LeftBehind == nil
			if unknown && p.force || !unknown && *partition.LeftBehind > 0 {
				lost.add(t.Name, partition.Partition, partition.PromotedAt, partition.LeftBehind)
			}
			for _, x := range partition.Aborted {
				aborted.add(t.Name, partition.Partition, x.ProducerID, x.FirstOffset)
			}
		}
	}
	failed.add(p.print(outcomes, topics, lost, aborted))
	return failed.err()
}

func promotedPartitions(t report.Topic) []promotedPartition {
	partitions := []promotedPartition{}
	for _, p := range t.Partitions {
		if p.State != report.Promoted {
			continue
		}
		promoted := promotedPartition{Partition: p.Index, PromotedAt: p.PromotedAt, Aborted: orEmpty(p.Aborted)}
		if p.SourceEnd >= 0 {
			promoted.LeftBehind = new(p.LeftBehind())
		}
		partitions = append(partitions, promoted)
	}
	return partitions
}
