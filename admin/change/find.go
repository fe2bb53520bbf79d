package change

import (
	"kaas/auth"
	"kaas/kube/rules"
	"kaas/meta"
)

// singleReads is how many topics a request reads one by one from an API server. For more it takes
// them from the cache.
const singleReads = 8

// find returns the resource of an edit, or nil.
func (a *attempt) find(e *Edit) (meta.Object, error) {
	switch {
	case e.Lookup == ByResourceName:
		err := a.list(e.Kind)
		return a.state.Find(e.Kind, e.Name), err
	case e.Lookup == AsServed:
		return a.servedTopic(e.Name), nil
	case e.Kind == meta.KindTopic:
		return a.findTopic(e.Name, e.Lookup == Cached && a.many)
	case e.Kind == meta.KindUser:
		return a.findUser(e)
	}
	err := a.list(e.Kind)
	return a.state.Oldest(e.Kind, e.Name), err
}

func (a *attempt) read(kind meta.Kind, name string) (object meta.Object, err error) {
	a.callStore(func() { object, err = a.get(a.stores, kind, name) })
	return object, err
}

// findTopic tries the name that a request would give the resource, and otherwise searches, since a
// manifest may call it anything.
func (a *attempt) findTopic(name string, cached bool) (meta.Object, error) {
	if cached && a.list(meta.KindTopic) == nil { // otherwise the single read reports the error
		if topic := a.state.InForce(name); topic != nil {
			return topic, nil
		}
	}
	topic, err := a.read(meta.KindTopic, meta.TopicResourceName(name))
	if err != nil || rules.StandsFor(topic, name) {
		return topic, err
	}
	if err := a.list(meta.KindTopic); err != nil {
		return nil, err
	}
	if topic = a.state.InForce(name); topic == nil {
		return nil, nil
	}
	return a.read(meta.KindTopic, topic.Meta().Name) // the list may come from a cache
}

// servedTopic returns the resource that a topic of the image would have, or nil.
func (a *attempt) servedTopic(name string) meta.Object {
	served := a.image.Topic(name)
	if served == nil {
		return nil
	}
	count := int32(len(served.Partitions))
	topic := a.NewTopic(name, count, served.Config)
	topic.Status = meta.KafkaTopicStatus{TopicID: served.ID, TopicName: name, PartitionCount: count, Config: served.Config}
	return topic
}

// findUser returns the resource that is in force, or else the one that a request would have made.
func (a *attempt) findUser(e *Edit) (meta.Object, error) {
	resource := meta.UserResourceName(e.Name)
	if account := a.Users.Account(e.Name); account != nil {
		resource = account.Resource
	}
	user, err := a.read(meta.KindUser, resource)
	if user == nil || user.KafkaName() == e.Name {
		return user, err
	}
	e.Namesake = user.(*meta.KafkaUser)
	user, err = a.read(meta.KindUser, FallbackUserResource(e.Name))
	if user == nil || user.KafkaName() == e.Name {
		return user, err
	}
	return nil, nil
}

// FallbackUserResource is the resource name of a user whose usual one belongs to a KafkaUser with
// another spec.userName.
func FallbackUserResource(name string) string { return meta.UserResourceName(auth.UserPrefix + name) }
