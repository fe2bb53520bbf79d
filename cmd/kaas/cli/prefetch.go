package cli

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A command that describes many topics or groups would pay several round trips for each. So it first
// asks for all of them at once, and keeps the answers that have no error. For the other names it then
// asks one by one, which has the retries and gives each name its own error.

// prefetched has answers by name.
type prefetched[T any] map[string]T

// or asks for a name that has no answer yet.
func (p prefetched[T]) or(name string, ask func() (T, error)) (T, error) {
	if answer, ok := p[name]; ok {
		return answer, nil
	}
	return ask()
}

// prefetchContext leaves most of the time to the single requests, in case a broker is away.
func (s *Session) prefetchContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, s.Timeout/4)
}

// prefetch asks nothing for a single name.
func prefetch[T any](ctx context.Context, names []string, ask func(context.Context, []string, prefetched[T])) prefetched[T] {
	answers := prefetched[T]{}
	names = slices.DeleteFunc(slices.Clone(distinct(names)), func(name string) bool { return name == "" })
	if len(names) > 1 && ctx.Err() == nil {
		ask(ctx, names, answers)
	}
	return answers
}

func (s *Session) askTopics(ctx context.Context, names []string, into prefetched[kadm.TopicDetail]) {
	metadata, _ := s.admin.Metadata(ctx, names...)
	for name, detail := range metadata.Topics {
		if detail.Err == nil {
			into[name] = detail
		}
	}
}

// askTopicConfigs asks in pieces, because each topic has kilobytes of settings.
func (s *Session) askTopicConfigs(ctx context.Context, names []string, into prefetched[[]configEntry]) {
	for some := range slices.Chunk(names, 200) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			request.Resources = append(request.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: TopicConfigs, ResourceName: name})
		}
		response, err := request.RequestWith(ctx, s.client)
		if err != nil {
			return
		}
		for _, described := range response.Resources {
			if described.ErrorCode == 0 {
				into[described.ResourceName] = entriesOf(sortConfigs(described.Configs))
			}
		}
	}
}

// askPlaces keeps the topics of which each partition has an offset.
func askPlaces(list offsetLister) func(context.Context, []string, prefetched[places]) {
	return func(ctx context.Context, topics []string, into prefetched[places]) {
		found, failed, err := listPlacesOnce(ctx, list, topics)
		if err != nil {
			return
		}
		for at, offset := range found {
			if into[at.topic] == nil {
				into[at.topic] = places{}
			}
			into[at.topic][at] = offset
		}
		for _, partition := range failed {
			delete(into, partition.Topic)
		}
	}
}

// askGroups knows the classic and the consumer protocol.
func (s *Session) askGroups(ctx context.Context, names []string, into prefetched[groupDescription]) {
	var others []string
	classic, _ := s.admin.DescribeGroups(ctx, names...)
	for _, name := range names {
		if g, err := classicGroupIn(classic, name, nil); err == nil {
			into[name] = g
		} else {
			others = append(others, name)
		}
	}
	if len(others) == 0 { // that would mean all
		return
	}
	consumer, _ := s.admin.DescribeConsumerGroups(ctx, others...)
	for _, name := range others {
		if g, err := consumerGroupIn(consumer, name, nil); err == nil {
			into[name] = g
		}
	}
}

func (s *Session) askCommitted(ctx context.Context, groups []string, into prefetched[map[string]offsets]) {
	for name, r := range s.admin.FetchManyOffsets(ctx, groups...) {
		if byTopic, err := committedIn(name, r.Fetched, r.Err); err == nil {
			into[name] = byTopic
		}
	}
}

// prefetchedBounds has the start and end offsets of topics.
type prefetchedBounds struct{ starts, ends prefetched[places] }

func (s *Session) prefetchBounds(ctx context.Context, topics []string) prefetchedBounds {
	return prefetchedBounds{
		starts: prefetch(ctx, topics, askPlaces(s.admin.ListStartOffsets)),
		ends:   prefetch(ctx, topics, askPlaces(s.admin.ListEndOffsets)),
	}
}

// prefetchLags returns the offsets of groups, and the bounds of their topics.
func (s *Session) prefetchLags(ctx context.Context, groups prefetched[groupDescription]) (prefetched[map[string]offsets], prefetchedBounds) {
	committed := prefetch(ctx, slices.Collect(maps.Keys(groups)), s.askCommitted)
	var topics []string
	for name, g := range groups {
		topics = slices.AppendSeq(topics, maps.Keys(topicsRead(committed[name], g.Members)))
	}
	return committed, s.prefetchBounds(ctx, topics)
}
