package cache

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
)

// topicState is what decisions about topics need besides the entries of the file.
type topicState struct {
	// listed is set by the first list. Before it, resources and claims say nothing.
	listed bool
	// resources are those of the upstream store, by resource name.
	resources map[string]*meta.KafkaTopic
	// claims are the names of the resources that claim a Kafka name.
	claims map[string][]string
	// unseen has the namespaces whose resources the last list may have lacked, and unseenResources
	// the resource names of the cached topics that it did lack in those.
	unseen          map[string]error
	unseenResources map[string]bool
	// unclaimed is the data that the start found without a cached topic, by Kafka name.
	unclaimed map[string]topicData
	// replaced are the resources of unclaimed internal topics that are being deleted and created again,
	// with the status that they are to get.
	replaced map[string]*meta.KafkaTopic
	// owners are the Kafka names of cached, unclaimed and departed topics.
	owners map[meta.UUID]string
	// departed are the ids of the topics that have an entry with key.Gone.
	departed map[meta.UUID]bool
	// deleting counts the calls of Delete that are in flight, by Kafka name.
	deleting map[string]int
	// retry are the Kafka names that wait for something on the volume.
	retry map[string]bool
	// tornDown is set while the internal topics have no resources and the API server refuses new ones.
	tornDown bool
	// lostAt is when a list last showed that Kubernetes was rebuilt or restored.
	lostAt time.Time
}

// topicData describes a topic's partitions on the volume.
type topicData struct {
	id         meta.UUID
	partitions int32
	// config is what was in force, or nil if that is not known.
	config map[string]string
}

func dataOf(topic *meta.KafkaTopic) topicData {
	return topicData{topic.Status.TopicID, topic.Status.PartitionCount, topic.Status.Config}
}

func topicKey(name string) key { return key{Kind: meta.KindTopic, Name: name} }

func departureKey(id meta.UUID) key { return key{Kind: meta.KindTopic, Name: id.String(), Gone: true} }

func inForce(topic *meta.KafkaTopic) bool {
	return topic != nil && !topic.Status.TopicID.IsZero() && topic.Status.PartitionCount > 0 && topic.Status.TopicName != ""
}

// cached returns the topic that has this Kafka name in the file, or nil.
// +checklocks:c.writeMu
func (c *Cache) cached(name string) *meta.KafkaTopic {
	topic, _ := c.file.entries[topicKey(name)].object.(*meta.KafkaTopic)
	return topic
}

// loadTopics compares the entries of the file with the data on the volume.
// +checklocks:c.writeMu
func (c *Cache) loadTopics() {
	t := topicState{
		unclaimed: map[string]topicData{}, owners: map[meta.UUID]string{}, departed: map[meta.UUID]bool{},
		deleting: map[string]int{}, retry: map[string]bool{}, replaced: map[string]*meta.KafkaTopic{},
	}
	for k, e := range c.file.entries {
		if topic, ok := e.object.(*meta.KafkaTopic); ok {
			t.owners[topic.Status.TopicID] = topic.Status.TopicName
			if k.Gone {
				t.departed[topic.Status.TopicID] = true
			}
		}
	}
	claimed := map[string]bool{}
	for _, p := range c.options.Volume.Partitions() {
		data := topicData{id: p.TopicID, partitions: p.Index + 1}
		if topic := c.cached(p.Topic); topic != nil && data.id == topic.Status.TopicID {
			claimed[p.Topic] = true
		} else if !p.TopicID.IsZero() && !t.departed[p.TopicID] {
			if first, ok := t.unclaimed[p.Topic]; ok {
				data = topicData{id: first.id, partitions: max(first.partitions, data.partitions)}
			}
			t.unclaimed[p.Topic] = data
		}
	}
	for name, data := range t.unclaimed {
		if claimed[name] {
			delete(t.unclaimed, name)
			continue
		}
		t.owners[data.id] = name
		if c.cached(name) != nil { // the name has passed to another topic, or a directory was copied in
			c.file.set(topicKey(name), entry{})
		}
	}
	c.topics = t
}

// +checklocks:c.writeMu
func (c *Cache) syncTopics(objects []meta.Object, unseen map[string]error) {
	t := &c.topics
	names := slices.Collect(maps.Keys(t.claims))
	t.listed, t.resources, t.claims = true, make(map[string]*meta.KafkaTopic, len(objects)), make(map[string][]string, len(objects))
	for _, object := range objects {
		names = t.note(meta.Event{Type: meta.Added, Object: object}, names)
	}
	for k := range c.file.entries {
		if k.Kind == meta.KindTopic && !k.Gone {
			names = append(names, k.Name)
		}
	}
	c.noteUnseen(unseen)
	c.noteLosses()
	why := causeMissing
	if len(objects) == 0 {
		why = causeEmptyList
	}
	c.reconcile(names, why)
}

// +checklocks:c.writeMu
func (c *Cache) applyTopics(events []meta.Event) {
	var names []string
	for _, event := range events {
		names = c.topics.note(event, names)
	}
	why := causeRemoved
	if c.topics.tornDown {
		why = causeEmptyList
	}
	c.reconcile(names, why)
}

// note records an event and appends the Kafka names that it concerns.
func (t *topicState) note(event meta.Event, names []string) []string {
	topic, ok := event.Object.(*meta.KafkaTopic)
	if !ok {
		return names
	}
	resource := topic.Metadata.Name
	delete(t.unseenResources, resource)
	if old := t.resources[resource]; old != nil {
		name := old.ClaimedName()
		if t.claims[name] = slices.DeleteFunc(t.claims[name], func(other string) bool { return other == resource }); len(t.claims[name]) == 0 {
			delete(t.claims, name)
		}
		delete(t.resources, resource)
		names = append(names, name)
	}
	if event.Type != meta.Deleted {
		name := topic.ClaimedName()
		t.resources[resource], t.claims[name] = topic, append(t.claims[name], resource)
		t.tornDown = t.tornDown && !meta.IsInternalTopicName(name)
		names = append(names, name)
	}
	return names
}

func (c *Cache) retry() {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.mu.Lock()
	names := slices.Collect(maps.Keys(c.held))
	c.mu.Unlock()
	c.reconcile(slices.AppendSeq(names, maps.Keys(c.topics.retry)), causeRemoved)
}

// reconcile decides about these Kafka names, writes the result with one sync, and publishes it. why
// is the cause for topics that turn out to be gone.
// +checklocks:c.writeMu
func (c *Cache) reconcile(names []string, why cause) {
	slices.Sort(names)
	d := &decisions{why: why, names: slices.Compact(names), holds: map[string]string{}}
	requests := map[string]*request{}
	for _, name := range d.names {
		if c.topics.listed && c.topics.deleting[name] == 0 {
			delete(c.topics.retry, name)
			d.holds[name], requests[name] = c.decide(d, name)
		}
	}
	if c.flush() != nil {
		c.postponeGrowth(d)
	}
	for name, wanted := range requests {
		if wanted == nil {
			wanted = c.report(name, d.holds[name])
		}
		c.requests.set(name, wanted)
	}
	c.publishDecisions(d)
}

// report returns the write that tells the operator why a resource is not served, or that it is again.
// Only the controller writes, so that brokers which disagree do not take turns.
// +checklocks:c.writeMu
func (c *Cache) report(name, held string) *request {
	claim := c.claimant(name, c.cached(name))
	if c.options.IsController == nil || !inForce(claim) || asksForOther(claim, claim.Status.TopicID) {
		return nil // it is the operator's turn
	}
	wanted := reportRequest(claim, held)
	if wanted != nil && !c.options.IsController() {
		c.topics.retry[name] = true // it may become the controller
		return nil
	}
	return wanted
}

// rank orders the resources that claim the name of a cached topic, which may be nil.
func rank(topic, cached *meta.KafkaTopic) int {
	switch {
	case inForce(topic) && cached != nil && topic.Status.TopicID == cached.Status.TopicID:
		return 2
	case inForce(topic):
		return 1
	}
	return 0
}

// claimant returns the resource that counts for a Kafka name, or nil.
// +checklocks:c.writeMu
func (c *Cache) claimant(name string, cached *meta.KafkaTopic) (best *meta.KafkaTopic) {
	for _, resource := range c.topics.claims[name] {
		topic := c.topics.resources[resource]
		if e := c.file.entries[departureKey(topic.Status.TopicID)]; e.cause == causeDeleted && e.object.Meta().UID == topic.Metadata.UID &&
			!e.at.Before(c.topics.lostAt) && c.options.Clock().Sub(e.at) < limits.ResourceCacheDepartureAge {
			c.topics.retry[name] = true
			continue // the watch has not shown its deletion yet; one that stays is from a snapshot of etcd
		}
		if best == nil || rank(topic, cached) > rank(best, cached) || rank(topic, cached) == rank(best, cached) && meta.CompareAge(topic, best) < 0 {
			best = topic
		}
	}
	return best
}

// decisions collects the changes of one batch.
type decisions struct {
	why     cause
	names   []string // sorted
	changes []change
	growths []growth
	holds   map[string]string // the new values of Cache.held; "" removes one
	// namesInUse is Volume.NamesInUse, asked for when it is first needed.
	namesInUse map[string]meta.UUID
	// lost is the result of lostTopics, made when it is first needed.
	lost map[string]topicData
	// kept is the result of Options.KeptTopics, likewise.
	kept map[string]*meta.KafkaTopic
}

// growth is a new topic or a higher partition count. It must be durable before it is served.
type growth struct {
	before, after *meta.KafkaTopic // before is nil for a new topic
	// hasData is set if the partitions may exist already.
	hasData bool
}

// +checklocks:c.writeMu
func (c *Cache) stage(d *decisions, k key, e entry) {
	c.file.set(k, e)
	d.changes = append(d.changes, change{k, e})
}

// decide also returns why the topic does not follow its resource, and the write that would end that.
// +checklocks:c.writeMu
func (c *Cache) decide(d *decisions, name string) (held string, wanted *request) {
	cached := c.cached(name)
	claim := c.claimant(name, cached)
	if held, wanted = c.whyItMustBeReplaced(name, claim); held != "" {
		return held, wanted
	}
	if cached != nil && !(inForce(claim) && claim.Status.TopicID == cached.Status.TopicID) {
		if held, wanted = c.whyItStays(cached, claim); held != "" {
			return held, wanted
		}
		why := d.why
		if c.options.Volume.Removed(name, cached.Status.TopicID) { // the broker that did so knew why
			why = causeRemoved
		}
		c.depart(d, cached, why)
		cached = nil
	}
	switch {
	case claim == nil && c.topics.replaced[name] != nil:
		wanted = recreateRequest(c.topics.replaced[name])
	case claim == nil:
	case cached != nil:
		if wanted = rolledBackCleanup(cached, claim); wanted != nil {
			return "Kubernetes has gone back to an older resource; it gets the retention that was in force", wanted
		}
		c.update(d, cached, claim)
		if claim.Status.PartitionCount < cached.Status.PartitionCount {
			wanted = newRequest(claim, dataOf(cached))
		}
	default:
		if held, wanted = c.whyItWaits(d, name, claim); held == "" && inForce(claim) {
			held = c.addIfNameIsFree(d, claim)
		}
	}
	return held, wanted
}

// whyItMustBeReplaced finds a resource that has the id of an internal topic and another partition count,
// with which groups and transactions would not be found. Neither the CRD nor the operator lets the count
// of such a resource change.
// +checklocks:c.writeMu
func (c *Cache) whyItMustBeReplaced(name string, claim *meta.KafkaTopic) (string, *request) {
	if !meta.IsInternalTopicName(name) || c.options.InternalTopicsMayGrow || !inForce(claim) {
		return "", nil
	}
	count := int32(0)
	for _, p := range c.options.Volume.Partitions() {
		if p.Topic == name && p.TopicID == claim.Status.TopicID {
			count = max(count, p.Index+1)
		}
	}
	if count == 0 || count == claim.Status.PartitionCount {
		return "", nil
	}
	successor := claim.Copy()
	successor.Status.PartitionCount = count
	c.topics.replaced[name] = successor
	return fmt.Sprintf("it is an internal topic with %d partitions, and its resource has %d; the resource is created again", count, claim.Status.PartitionCount),
		&request{resource: claim, delete: true}
}

// whyItStays says why a topic stays although no resource has its id, or returns "".
// +checklocks:c.writeMu
func (c *Cache) whyItStays(cached, claim *meta.KafkaTopic) (string, *request) {
	name, data := cached.Status.TopicName, dataOf(cached)
	if c.options.Volume.Removed(name, data.id) { // by a broker that has seen more than this one
		return "", nil
	}
	reason := ""
	if meta.IsInternalTopicName(name) {
		reason = "it is an internal topic"
	} else if err := c.options.Prefixes.Check(cached); err != nil {
		// The upstream store hides that resource, and its deletion must not touch another team's name.
		if reason = err.Error(); claim == nil {
			return fmt.Sprintf("it is served as before (%s); declare it in a namespace that may use the name", reason), nil
		}
	} else if err := c.topics.whyUnseen(cached, claim); err != nil {
		return fmt.Sprintf("it is served as before, because KafkaTopic %s cannot be seen: %v", cached.Metadata.Name, err), nil
	} else if e := c.file.entries[topicKey(name)]; e.cause == causeLost && c.options.Volume.HasData(name, data.id) {
		if reason = "Kubernetes has lost its resource"; claim == nil {
			return c.awaitManifest(cached, e.at)
		}
	} else if err := c.options.VetRemoval(cached); err != nil {
		reason = err.Error()
	} else if inForce(claim) && claim.Metadata.UID == cached.Metadata.UID && c.options.Volume.Trashed(claim.Status.TopicID) == nil {
		// Only a restore may change the id of a resource. This is a mistyped annotation or a lost status.
		reason = fmt.Sprintf("the id %s of its resource is not in the trash", claim.Status.TopicID)
	}
	switch {
	case reason == "" && claim != nil && !inForce(claim) && (claim.Metadata.UID == cached.Metadata.UID || asksFor(claim, data.id)):
		return "it is served as before until the operator has given its resource a status", nil
	case reason == "":
		return "", nil
	case claim != nil:
		return fmt.Sprintf("it is served as before (%s); %s", reason, needsID(claim, data)), newRequest(claim, data)
	case meta.IsInternalTopicName(name):
		return "it is an internal topic and is served without its resource until that is created again", recreateRequest(cmp.Or(c.topics.replaced[name], cached))
	}
	return fmt.Sprintf("it is served without its resource (%s); apply its manifest again", reason), nil
}

// whyItWaits says why a resource whose name is free cannot be served yet, or returns "".
// +checklocks:c.writeMu
func (c *Cache) whyItWaits(d *decisions, name string, claim *meta.KafkaTopic) (string, *request) {
	id, volume := claim.Status.TopicID, c.options.Volume
	if data, ok := c.topics.unclaimed[name]; ok && volume.Removed(name, data.id) {
		delete(c.topics.unclaimed, name)
	} else if ok && !(inForce(claim) && data.id == id && claim.Status.PartitionCount >= data.partitions) {
		if held := c.whyReserved(claim); held != "" {
			return held, nil
		}
		wanted := newRequest(claim, data)
		if wanted != nil && wanted.delete {
			successor := claim.Copy()
			successor.Status.TopicID, successor.Status.PartitionCount = data.id, data.partitions
			c.topics.replaced[name] = successor
		}
		return "the volume has records of this name; " + needsID(claim, data), wanted
	}
	if d.lost == nil {
		d.lost = c.lostTopics()
	}
	// A topic that other brokers have begun to serve keeps its name.
	if data, ok := d.lost[name]; ok && data.id != id && !volume.HasData(name, id) && !c.asksForTrashed(claim, data.id) {
		if held := c.whyReserved(claim); held != "" {
			return held, nil
		}
		return "the trash has the records of this name, whose resource was lost; " + needsID(claim, data), newRequest(claim, data)
	}
	if d.kept == nil && c.options.KeptTopics != nil {
		d.kept = c.options.KeptTopics()
	}
	// Another cluster's operator, or a conflict of names, may have cleared the status while it was away.
	if kept := d.kept[claim.Metadata.UID]; kept != nil && kept.Status.TopicName == name && volume.Trashed(id) == nil &&
		!volume.HasData(name, id) && !c.asksForTrashed(claim, kept.Status.TopicID) {
		return "the trash has the records of this resource; " + needsID(claim, dataOf(kept)), newRequest(claim, dataOf(kept))
	}
	if !inForce(claim) {
		return "", nil
	}
	owner, trashed := c.topics.owners[id], volume.Trashed(id)
	if trashed != nil {
		owner = trashed.Status.TopicName
	} else if owner == "" && c.options.NameOf != nil { // this cache may not have that topic yet
		owner = c.options.NameOf(id)
	}
	reason := ""
	switch {
	case owner != "" && owner != name:
		reason = fmt.Sprintf("its id %s belongs to the records of topic %s; create the resource again without the annotation %s", id, owner, meta.TopicIDAnnotation)
	case c.file.entries[departureKey(id)].cause == causeDeleted && volume.HasData(name, id):
		reason = "the records of a deleted topic with the same id are still being removed"
	case trashed == nil:
		return "", nil
	case !volume.Reserve(name, id):
		reason = "its entry in the trash is being purged or has no partitions on disk"
	case claim.Status.PartitionCount < trashed.Status.PartitionCount:
		return "it is in the trash; " + needsID(claim, dataOf(trashed)), newRequest(claim, dataOf(trashed))
	default:
		return "", nil
	}
	c.topics.retry[name] = true
	return reason, nil
}

// +checklocks:c.writeMu
func (c *Cache) depart(d *decisions, topic *meta.KafkaTopic, why cause) {
	c.topics.departed[topic.Status.TopicID] = true
	c.stage(d, departureKey(topic.Status.TopicID), entry{topic, why, c.options.Clock()})
	c.stage(d, topicKey(topic.Status.TopicName), entry{})
}

// +checklocks:c.writeMu
func (c *Cache) update(d *decisions, cached, claim *meta.KafkaTopic) {
	delete(c.topics.replaced, claim.Status.TopicName)
	if sameVersion(cached, claim) && c.file.entries[topicKey(claim.Status.TopicName)].cause != causeLost {
		return
	}
	switch have := cached.Status.PartitionCount; {
	case claim.Status.PartitionCount < have: // such as after a restore of etcd; it must not hide records
		claim = claim.Copy()
		claim.Status.PartitionCount = have
	case claim.Status.PartitionCount > have:
		d.growths = append(d.growths, growth{before: cached, after: claim})
	}
	c.stage(d, topicKey(claim.Status.TopicName), entry{object: claim})
}

// addIfNameIsFree returns a reason only if the wait is not the ordinary one for a removal to finish.
// +checklocks:c.writeMu
func (c *Cache) addIfNameIsFree(d *decisions, claim *meta.KafkaTopic) (held string) {
	if d.namesInUse == nil {
		d.namesInUse = c.options.Volume.NamesInUse(d.names)
	}
	name := claim.Status.TopicName
	other, inUse := d.namesInUse[name]
	if !inUse || other == claim.Status.TopicID {
		c.add(d, claim)
		return ""
	}
	c.topics.retry[name] = true
	if c.topics.departed[other] || c.options.Volume.Removed(name, other) {
		return ""
	}
	return fmt.Sprintf("the volume has records of this name with the id %s", other)
}

// +checklocks:c.writeMu
func (c *Cache) add(d *decisions, claim *meta.KafkaTopic) {
	name, id := claim.Status.TopicName, claim.Status.TopicID
	// The first list of a start without a cache may have topics of any age.
	hasData := !c.file.exists || c.topics.owners[id] != "" || asksFor(claim, id) || c.options.Volume.Trashed(id) != nil
	if c.topics.departed[id] {
		delete(c.topics.departed, id)
		c.stage(d, departureKey(id), entry{})
	}
	c.topics.owners[id] = name
	d.growths = append(d.growths, growth{after: claim, hasData: hasData})
	c.stage(d, topicKey(name), entry{object: claim})
}

// postponeGrowth takes back what must not be served because the file could not be written.
// +checklocks:c.writeMu
func (c *Cache) postponeGrowth(d *decisions) {
	postponed := map[meta.Object]bool{}
	for _, g := range d.growths {
		name, before := g.after.Status.TopicName, entry{}
		if g.before != nil {
			before.object = g.before
		}
		c.file.set(topicKey(name), before)
		c.topics.retry[name], postponed[g.after] = true, true
		d.holds[name] = "the resource cache cannot be written"
	}
	d.growths = nil
	d.drop(postponed)
}

func (d *decisions) drop(objects map[meta.Object]bool) {
	d.changes = slices.DeleteFunc(d.changes, func(next change) bool { return objects[next.object] })
}

// +checklocks:c.writeMu
func (c *Cache) publishDecisions(d *decisions) {
	for _, g := range d.growths {
		delete(c.topics.unclaimed, g.after.Status.TopicName)
		delete(c.topics.replaced, g.after.Status.TopicName)
		if g.before != nil {
			c.options.Volume.Accepted(g.after.Status.TopicID, g.before.Status.PartitionCount)
		} else if !g.hasData {
			c.options.Volume.Accepted(g.after.Status.TopicID, 0)
		}
	}
	affectsServed := false
	c.mu.Lock()
	for name, reason := range d.holds {
		switch {
		case reason == c.held[name]:
			delete(d.holds, name)
			continue
		case reason == "":
			delete(c.held, name)
		default:
			c.held[name] = reason
		}
		affectsServed = affectsServed || c.views[meta.KindTopic].objects[name] != nil
	}
	c.mu.Unlock()
	c.publish(meta.KindTopic, d.changes)
	if len(d.changes) > 0 {
		c.topicsChanged()
	}
	if affectsServed {
		c.options.DefaultsChanged() // no event tells the broker that MayClean has changed
	}
	for name, reason := range d.holds {
		if reason != "" {
			c.logger.Warn("a topic does not follow its resource", "topic", name, "reason", reason)
		}
	}
}

// sweep forgets the topics that are gone and whose records the broker has dealt with.
func (c *Cache) sweep() {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if !c.options.Volume.Complete() {
		return // a tombstone is needed when the directory is back
	}
	d, undecided := &decisions{}, c.undecidedRemovals()
	for id := range c.topics.departed {
		e, name := c.file.entries[departureKey(id)], c.topics.owners[id]
		if undecided(e) {
			continue
		}
		resource := c.topics.resources[e.object.Meta().Name]
		stillListed := resource != nil && resource.Status.TopicID == id && resource.Metadata.UID == e.object.Meta().UID
		if c.options.Clock().Sub(e.at) >= limits.ResourceCacheDepartureAge && !stillListed && !c.options.Volume.HasData(name, id) {
			delete(c.topics.departed, id)
			delete(c.topics.owners, id)
			c.stage(d, departureKey(id), entry{})
		}
	}
	_ = c.flush() // logged and retried
	c.publishDecisions(d)
}

func (c *Cache) departure(id meta.UUID) cause {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.gone[departureKey(id)].cause
}

// TopicDeleted implements meta.History. It is true if the volume has a tombstone for the id.
func (c *Cache) TopicDeleted(id meta.UUID) bool { return c.departure(id) == causeDeleted }

// TopicRemoved implements meta.History.
func (c *Cache) TopicRemoved(id meta.UUID) bool {
	why := c.departure(id)
	return why != "" && why != causeDeleted
}

// MayClean reports whether retention and compaction may act on this state of a topic. They must
// not while the state may be out of date, or while an edit waits for the operator.
func (c *Cache) MayClean(topic *meta.KafkaTopic) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := topic.Status.TopicName
	current := c.views[meta.KindTopic].objects[name]
	return c.confirmed() && !c.defaultsPending && c.held[name] == "" && current != nil && sameVersion(current, topic) &&
		topic.Status.ObservedGeneration >= topic.Metadata.Generation
}
