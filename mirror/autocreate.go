package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/meta"
	"kaas/meta/config"
)

// autoCreateTimeout is how long a client's request may wait for the source.
const autoCreateTimeout = time.Second

// CheckAutoCreation refuses the automatic creation of a topic that is to be mirrored. It would take
// the copy's name, and accept records at offsets that the source has used.
func (c *Copier) CheckAutoCreation(name string) error {
	if c.first == nil || meta.IsInternalTopicName(name) {
		return nil
	}
	mirrored := fmt.Errorf("the name %s is kept for the copy of the source's topic; see kaas mirror status", name)
	takes := func(theirs string) bool { return theirs == name || meta.TopicNamesCollide(theirs, name) }
	if listed := c.listed.Load(); listed != nil && slices.ContainsFunc(*listed, takes) {
		return mirrored
	}
	if !c.selects(name) {
		return nil
	}
	switch has, known := c.sourceHas(name); {
	case has:
		return mirrored
	case known || c.allPromoted(): // after a failover the source stays down
		return nil
	}
	return fmt.Errorf("topic %s matches mirror.topics, and the source does not tell whether it has one; "+
		"create it explicitly, or see kaas mirror status", name)
}

// sourceHas asks now, because the topic may be newer than the last list.
func (c *Copier) sourceHas(name string) (has, known bool) {
	s := c.responsive.Load()
	if s == nil {
		return false, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), autoCreateTimeout)
	defer cancel()
	described, err := s.metadata(ctx, []string{name})
	if err != nil || described.topics[name] == nil {
		c.responsive.CompareAndSwap(s, nil) // so that one request waits in each round, and not all
		return false, false
	}
	code := described.topics[name].ErrorCode
	return code != kerr.UnknownTopicOrPartition.Code && code != kerr.TopicAuthorizationFailed.Code, true
}

// allPromoted reports whether some topic is promoted, and none follows.
func (c *Copier) allPromoted() bool {
	states := map[string]bool{}
	for _, t := range c.o.Images.Load().Topics() {
		states[t.Config[config.MirrorStateKey]] = true
	}
	return states[config.MirrorPromoted] && !states[config.MirrorFollowing]
}
