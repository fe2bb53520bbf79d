package gitops

import (
	"maps"
	"slices"

	"kaas/auth"
	"kaas/cmd/kaas/gitops/loss"
	"kaas/meta"
	"kaas/registry/manifests"
)

// order puts the changes into steps. A step is in force before the next one begins, and its own
// changes are safe in any order, so an apply may end anywhere.
func (p *Plan) order(defaults map[string]string) {
	rest := slices.Clone(p.Changes)
	take := func(match func(*Change) bool) (taken []*Change) {
		taken, rest = split(rest, match)
		return taken
	}
	written := func(kind meta.Kind) func(*Change) bool {
		return func(c *Change) bool { return c.Kind == kind && c.Action != Prune }
	}
	// The caller is among the administrators. They gain rights first and lose them last.
	administrators := take((*Change).isOfAdministrator)
	restricted, granted := split(administrators, (*Change).restricts)
	p.steps = [][]*Change{take(written(meta.KindSecret)), granted}

	s := schedule{
		plan: p, defaults: defaults, final: p.after(p.Changes),
		configs: take(func(c *Change) bool { return c.Kind == meta.KindBrokerConfig }),
		topics:  take(func(c *Change) bool { return c.Kind == meta.KindTopic && c.Action == Update }),
		prunes:  take(func(c *Change) bool { return c.Kind == meta.KindTopic && c.Action == Prune }),
	}
	s.run()
	// A new or restored topic meets only the final defaults.
	p.steps = append(p.steps,
		take(written(meta.KindTopic)),
		byReferences(take(written(meta.KindSchema))),
		take(func(c *Change) bool { return c.Action != Prune }),
		append(s.prunes, take(func(c *Change) bool { return c.Kind != meta.KindSecret })...),
		rest,
		restricted,
	)
}

func split(changes []*Change, match func(*Change) bool) (matching, others []*Change) {
	for _, c := range changes {
		if match(c) {
			matching = append(matching, c)
		} else {
			others = append(others, c)
		}
	}
	return matching, others
}

// isOfAdministrator reports whether the user may have rights on the cluster, before or after.
func (c *Change) isOfAdministrator() bool {
	if c.Kind != meta.KindUser {
		return false
	}
	onCluster := func(b auth.Binding) bool { return b.Resource.Type == auth.ResourceCluster }
	return c.Name.Name == auth.Wildcard ||
		slices.ContainsFunc(slices.Concat(bindingsOf(c.running), bindingsOf(c.wanted)), onCluster)
}

// restricts reports whether a change takes a right or a login from a user.
func (c *Change) restricts() bool {
	if c.wanted == nil {
		return true
	}
	gained := map[auth.Binding]int{}
	for _, b := range bindingsOf(c.wanted) {
		gained[b]++
	}
	for _, b := range bindingsOf(c.running) {
		gained[b]--
	}
	for b, n := range gained {
		if n < 0 && b.Permission == auth.PermissionAllow || n > 0 && b.Permission == auth.PermissionDeny {
			return true
		}
	}
	return c.running != nil && slices.ContainsFunc(c.Fields, func(f FieldChange) bool { return f.Field != aclField })
}

func bindingsOf(object meta.Object) []auth.Binding {
	user, ok := object.(*meta.KafkaUser)
	if !ok {
		return nil
	}
	parsed, _ := parseRights(user) // of an invalid spec it returns what is in force
	return parsed.Bindings()
}

// byReferences puts each schema after those that it refers to.
func byReferences(changes []*Change) []*Change {
	schemas := make([]*meta.KafkaSchema, len(changes))
	position := make(map[meta.Object]int, len(changes))
	for i, c := range changes {
		schemas[i] = c.wanted.(*meta.KafkaSchema)
	}
	ordered, _ := manifests.Ordered(schemas) // the check of the schemas reports circles
	for i, schema := range ordered {
		position[schema] = i
	}
	slices.SortStableFunc(changes, func(a, b *Change) int { return position[a.wanted] - position[b.wanted] })
	return changes
}

// schedule orders the changes of topics and of the brokers' defaults.
//
// A topic's retention comes from both, so a state between two writes can be shorter than the first
// and the last. A state is safe for a topic if it has no loss that the plan lacks, or keeps all that
// the last state keeps. Topics do not depend on each other. So each round writes all topics that are safe
// with the present defaults, or else one KafkaBrokerConfig that is safe for all topics. Before that,
// the other topics get their new overrides and keep their old ones for now. Otherwise a longer default
// would reach them first, and after an interruption their overrides would count as a loss. If nothing
// else is possible, pruned topics leave early.
type schedule struct {
	plan     *Plan
	defaults map[string]string
	final    []meta.Object
	// These are not yet in a step.
	topics, configs, prunes []*Change
	// done has the latest write of each resource.
	done    map[meta.Object]*Change
	bridged bool
}

func (s *schedule) run() {
	s.done = map[meta.Object]*Change{}
	for len(s.configs) > 0 {
		if !s.writeTopics(s.overshooting()) && !s.bridge() && !s.writeConfig() &&
			!s.writeTopics(nil) && !s.pruneEarly() {
			for _, c := range s.configs {
				c.Refused = "every order of the writes passes through a retention that destroys data; " +
					"first apply the changes that keep records longer, and then the others"
			}
			return
		}
	}
	s.add(s.topics)
}

func (s *schedule) add(step []*Change) (added bool) {
	s.plan.steps = append(s.plan.steps, step)
	record(s.done, step)
	return len(step) > 0
}

func record(writes map[meta.Object]*Change, changes []*Change) {
	for _, c := range changes {
		if c.running != nil {
			writes[c.running] = c
		} else {
			writes[c.wanted] = c
		}
	}
}

// endangered returns the topics for which the state after these changes is not safe.
func (s *schedule) endangered(changes []*Change) map[string]bool {
	writes := maps.Clone(s.done)
	record(writes, changes)
	state := s.plan.after(slices.Collect(maps.Values(writes)))
	planned := map[[2]string]bool{}
	for _, l := range s.plan.Losses {
		planned[[2]string{l.Topic, l.Reason}] = true
	}
	topics, belowFinal := map[string]bool{}, map[string]bool{}
	for _, l := range loss.Find(s.plan.before, state, s.defaults) {
		if !planned[[2]string{l.Topic, l.Reason}] {
			topics[l.Topic] = true
		}
	}
	for _, l := range loss.Find(s.final, state, s.defaults) {
		belowFinal[l.Topic] = true
	}
	for _, c := range s.plan.Changes {
		switch {
		case c.Action == Restore: // no default reaches it in the trash
			delete(topics, c.Name.Name)
		case c.Action == Prune && c.Kind == meta.KindTopic: // it must reach the trash whole
			belowFinal[c.Name.Name] = writes[c.running] == nil
		}
	}
	maps.DeleteFunc(topics, func(topic string, _ bool) bool { return !belowFinal[topic] })
	return topics
}

func (s *schedule) safeOf(topics []*Change) (safe, unsafe []*Change) {
	if len(topics) == 0 {
		return nil, nil
	}
	endangered := s.endangered(topics)
	return split(topics, func(c *Change) bool { return !endangered[c.Name.Name] })
}

// overshooting returns the topics that would keep more with the present defaults than in the end.
// After an interruption, the new default would count as a loss for them.
func (s *schedule) overshooting() map[string]bool {
	writes, topics := maps.Clone(s.done), map[string]bool{}
	record(writes, s.topics)
	for _, l := range loss.Find(s.plan.after(slices.Collect(maps.Values(writes))), s.final, s.defaults) {
		topics[l.Topic] = true
	}
	return topics
}

func (s *schedule) writeTopics(except map[string]bool) bool {
	later, now := split(s.topics, func(c *Change) bool { return except[c.Name.Name] })
	safe, unsafe := s.safeOf(now)
	s.topics = append(unsafe, later...)
	return s.add(safe)
}

func (s *schedule) writeConfig() bool {
	for i, c := range s.configs {
		if step := []*Change{c}; len(s.endangered(step)) == 0 {
			s.configs = slices.Delete(s.configs, i, i+1)
			return s.add(step)
		}
	}
	return false
}

func (s *schedule) bridge() bool {
	if s.bridged {
		return false
	}
	s.bridged = true
	var bridges []*Change
	for _, c := range s.topics {
		topic := c.wanted.(*meta.KafkaTopic).Copy()
		overrides, err := topic.ConfigOverrides()
		if err != nil {
			continue // the plan is refused
		}
		topic.Spec.Config = map[string]any{}
		for _, values := range []map[string]string{c.running.(*meta.KafkaTopic).Status.Config, overrides} {
			for key, value := range values {
				topic.Spec.Config[key] = value
			}
		}
		bridges = append(bridges, &Change{Action: Update, Name: c.Name, running: c.running, wanted: topic})
	}
	safe, _ := s.safeOf(bridges)
	return s.add(safe)
}

func (s *schedule) pruneEarly() bool {
	prunes := s.prunes
	s.prunes = nil
	return s.add(prunes)
}
