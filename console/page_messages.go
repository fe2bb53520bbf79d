package console

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"kaas/auth"
	"kaas/console/records"
	"kaas/meta"
)

// browser is the result of the messages page.
type browser struct {
	Title, Format, Status, Empty string
	// Method says how the search was read.
	Method   string
	Messages []message
	Notices  []string
	Links    []fact
	// Progress is the part of the offsets that a search has passed, or nil.
	Progress *float64
	// Continue is the next step of a search that is not finished, and so is Follow unless the search pauses.
	// Tail asks for the messages after these.
	Continue, Follow, Tail string
	// TailState is set for a step of a tail, and Behind if there are more messages already.
	TailState string
	Behind    bool
}

func (c *Console) messages(p *page) error {
	name := p.Query.Get("name")
	p.Title, p.Section, p.Static = name, "Topics", true
	p.Actions = []fact{{Title: "Back to the topic", Link: link("topic", "name", name)}}
	if !c.Config.HTTPConsoleMessagesEnable {
		return p.refuse(http.StatusForbidden, "Not available: %v.", errMessagesOff)
	}
	topic := c.findTopic(p, auth.OperationRead, name)
	if topic == nil {
		return nil
	}
	p.offerProduce(name)
	p.Form = messagesForm(p.Query)
	tailing := p.Query.Has("tail")
	if tailing && p.Query.Get("tail") != topic.ID.String() {
		return p.refuse(http.StatusConflict, "The topic was deleted, and another one has its name. Choose Show to read that.")
	}
	search, method, searchErr := p.readSearch()
	q, err := parseMessageQuery(p.Query, search, len(topic.Partitions))
	if err = cmp.Or(searchErr, err); err != nil {
		return p.refuse(http.StatusBadRequest, "Cannot show messages: %v.", err)
	}
	began := time.Now()
	found := c.gatherMessages(p.Caller, topic, q)
	if err := c.awaitMessages(p, found.Messages); err != nil {
		return err
	}
	c.findVersions(p, name, found.Messages)
	c.findWriters(p, name, found.Messages)
	p.Browser = &browser{Title: "All partitions", Format: p.Query.Get("format"), Method: method, Messages: found.Messages}
	if len(q.Spans) == 1 {
		p.Browser.Title = fmt.Sprint("Partition ", q.Spans[0].Partition)
	}
	failed := p.noticeSpans(found)
	if failed == len(q.Spans) && len(found.Messages) == 0 {
		p.status = http.StatusServiceUnavailable
	}
	if tailing {
		p.Browser.describeTail(p.Query, &q, found)
		return nil
	}
	p.Browser.describe(p.Query, &q, found, failed > 0)
	// Only the first page has the ends at which a tail must begin. They move on between the steps of a search.
	if q.Backward && !p.Query.Has("before") {
		ends := cursorOf(found.Spans, func(s span) int64 { return s.From })
		p.Browser.Tail = withQuery("", formQuery(p.Query), "tail", topic.ID.String(), "since", fmt.Sprint(began.UnixMilli()), "after", ends)
	}
	return nil
}

// gatherMessages asks the leaders and merges their pages. The spans keep their order.
func (c *Console) gatherMessages(caller Caller, topic *meta.Topic, q messageQuery) *messagePage {
	all := &messagePage{Spans: slices.Clone(q.Spans)}
	spans := map[int32]*span{}
	for i := range all.Spans {
		spans[all.Spans[i].Partition] = &all.Spans[i]
	}
	pages := map[int32][]message{}
	c.askLeaders(topic, slices.Sorted(maps.Keys(spans)), func(partitions []int32) question {
		own := q
		own.Spans = nil
		for _, id := range partitions {
			own.Spans = append(own.Spans, q.Spans[id-q.Spans[0].Partition])
		}
		return question{Kind: "scan", Name: topic.Name, Scan: &own, Caller: caller}
	}, func(partitions []int32, r reply) {
		if r.err != nil || r.Scan == nil || len(r.Scan.Spans) != len(partitions) {
			for _, id := range partitions {
				spans[id].Problem = cmp.Or(r.err, errNotServed).Error()
			}
			return
		}
		for i, id := range partitions {
			*spans[id] = r.Scan.Spans[i]
		}
		pages[r.node], all.Short = r.Scan.Messages, all.Short || r.Scan.Short
		all.Undecided += r.Scan.Undecided
		all.UndecidedWhy, all.RegistryProblem = cmp.Or(all.UndecidedWhy, r.Scan.UndecidedWhy), cmp.Or(all.RegistryProblem, r.Scan.RegistryProblem)
	})
	var merger records.Merger[message]
	for _, node := range slices.Sorted(maps.Keys(pages)) {
		source := merger.Add()
		for _, m := range pages[node] {
			merger.Push(source, q.order(m.TimestampMs), m)
		}
		merger.Finish(source)
	}
	for m, ok := merger.Next(); ok; m, ok = merger.Next() {
		if len(all.Messages) < consoleRows {
			all.Messages = append(all.Messages, m)
		} else {
			spans[m.Partition].putBack(&m, q.Backward)
		}
	}
	return all
}

var errNoLeader = errors.New("there is no leader")

// askLeaders asks the leaders of some partitions at once. It calls ask and got on the caller's goroutine.
func (c *Console) askLeaders(topic *meta.Topic, partitions []int32, ask func([]int32) question, got func([]int32, reply)) {
	image, byLeader := c.Images.Load(), map[int32][]int32{}
	for _, id := range partitions {
		leadership := image.Leadership(topic, id)
		if leadership.State == meta.PartitionOffline {
			leadership.Leader = -1
		}
		byLeader[leadership.Leader] = append(byLeader[leadership.Leader], id)
	}
	replies := make(chan reply, len(byLeader))
	for leader, led := range byLeader {
		if node := c.node(leader); node == nil {
			replies <- reply{node: leader, err: errNoLeader}
		} else {
			q := ask(led)
			go func() { replies <- c.ask(node, q) }()
		}
	}
	for range byLeader {
		r := <-replies
		got(byLeader[r.node], r)
	}
}

// noticeSpans says what the page lacks, and returns the number of partitions that have failed.
func (p *page) noticeSpans(found *messagePage) (failed int) {
	byProblem := map[string][]int32{}
	var held int64
	for _, s := range found.Spans {
		if held += s.Held; s.Problem != "" {
			byProblem[s.Problem], failed = append(byProblem[s.Problem], s.Partition), failed+1
		}
	}
	b := p.Browser
	for _, problem := range slices.Sorted(maps.Keys(byProblem)) {
		partitions := byProblem[problem]
		which := fmt.Sprint("Partition ", partitions[0])
		if len(partitions) > 1 {
			which += fmt.Sprintf(" and %d more", len(partitions)-1)
		}
		b.Notices = append(b.Notices, fmt.Sprintf("%s cannot be read: %v.", which, p.cause(problem)))
	}
	if held > 0 {
		b.Notices = append(b.Notices, "Offsets that are not shown until an open transaction ends: "+formatCount(held)+".")
	}
	if found.RegistryProblem != "" {
		b.Notices = append(b.Notices, fmt.Sprintf("Records are not decoded: %v.", p.cause(found.RegistryProblem)))
	}
	return failed
}

// addCount adds to a count that travels in the links from step to step.
func addCount(query url.Values, name string, more int64) int64 {
	before, _ := strconv.ParseInt(query.Get(name), 10, 62) // anything else is 0
	return max(before, 0) + more
}

// noticeUnsearched says which records a search may have missed, and returns the counts for the next step.
func (b *browser) noticeUnsearched(query url.Values, page *messagePage) (counts []string) {
	undecided := addCount(query, "undecided", page.Undecided)
	counts = []string{"undecided", fmt.Sprint(undecided)}
	if undecided > 0 {
		b.Notices = append(b.Notices, strings.TrimSpace(fmt.Sprintf("The search has no answer for %s records, and leaves them out. %s", formatCount(undecided), page.UndecidedWhy)))
	}
	undecoded, why := page.undecoded()
	undecoded = addCount(query, "undecoded", undecoded)
	if undecoded > 0 {
		counts = append(counts, "undecoded", fmt.Sprint(undecoded))
		notice := fmt.Sprintf("%s records could not be decoded, and were searched as bytes. %s", formatCount(undecoded), why)
		b.Notices = append(b.Notices, strings.TrimSpace(notice))
	}
	return counts
}

// describeTail is describe for a step of a tail. A tail reads forward, so it falls behind and skips nothing.
func (b *browser) describeTail(query url.Values, q *messageQuery, page *messagePage) {
	var behind, deleted int64
	failed := false
	next := make([]int64, len(page.Spans))
	for i, s := range page.Spans {
		asked := q.Spans[i].Low
		// The leader moves a position down to the last stable offset, which may be lower after a restart.
		next[i] = max(s.Low, min(asked, s.End+s.Held))
		if asked != unset {
			deleted += max(s.Start-asked, 0)
		}
		if s.Problem != "" {
			failed = true
		} else {
			behind += s.High - s.Low
		}
	}
	deleted = addCount(query, "deleted", deleted)
	if deleted > 0 {
		b.Notices = append(b.Notices, "Offsets that were deleted before the tail reached them: "+formatCount(deleted)+".")
	}
	b.Tail = withQuery("", query, append(b.noticeUnsearched(query, page),
		"deleted", fmt.Sprint(deleted), "after", cursorOf(next, func(offset int64) int64 { return offset }))...)
	switch b.Behind = behind > 0; {
	case failed:
		b.TailState = "interrupted; trying again"
	case b.Behind:
		b.TailState = "catching up; " + formatCount(behind) + " offsets behind"
	default:
		b.TailState = "live"
	}
	slices.Reverse(b.Messages)
	b.Status, b.Empty = "newest first", "No new messages."
	b.Links = []fact{{Title: "Newest", Link: withQuery("", formQuery(query))}}
}

// describe sets the status and the links.
func (b *browser) describe(query url.Values, q *messageQuery, page *messagePage, failed bool) {
	var left, size, newer, older int64
	for _, s := range page.Spans {
		left, size, newer, older = left+max(s.High-s.Low, 0), size+s.End-s.Start, newer+s.End-s.From, older+s.From-s.Start
	}
	searching, more := !q.Search.IsEmpty(), left > 0 || failed
	found := addCount(query, "found", int64(len(page.Messages)))
	at := func(pairs ...string) string { return withQuery("", formQuery(query), pairs...) }
	begun := cursorOf(page.Spans, func(s span) int64 { return s.From })
	next := []string{"after", cursorOf(page.Spans, func(s span) int64 { return s.Low })}
	if q.Backward {
		next = []string{"before", cursorOf(page.Spans, func(s span) int64 { return s.High })}
	}
	counts := append(b.noticeUnsearched(query, page), "found", fmt.Sprint(found))
	b.Empty, b.Status = "No committed messages here.", map[bool]string{true: "newest first", false: "oldest first"}[q.Backward]
	add := func(title, link string) { b.Links = append(b.Links, fact{Title: title, Link: link}) }
	switch {
	case searching:
		b.Progress, b.Empty = new(1-float64(left)/float64(max(size, 1))), "Nothing found so far."
		b.Status = fmt.Sprintf("%s found, %s; %s offsets left to search", formatCount(found), b.Status, formatCount(left))
		if !more {
			b.Status, b.Empty = formatCount(found)+" found; the search is complete", "Nothing matches."
		} else if !failed && found/consoleRows == (found-int64(len(page.Messages)))/consoleRows {
			b.Follow = at(append(next, counts...)...)
		}
		if more {
			b.Continue = at(append(next, counts...)...)
		}
	default:
		if page.Short {
			b.Notices = append(b.Notices, "The time or the bytes for one page have run out. The next page may have messages from between these.")
		}
		if !q.Backward && older > 0 {
			add("Older", at("before", begun))
		} else if q.Backward && more {
			add("Older", at(next...))
		}
		if q.Backward && newer > 0 {
			add("Newer", at("after", begun))
		} else if !q.Backward && more {
			add("Newer", at(next...))
		}
		b.Links = slices.Concat([]fact{{Title: "Oldest", Link: at("from", "0")}}, b.Links, []fact{{Title: "Newest", Link: at("from", "")}})
	}
}
