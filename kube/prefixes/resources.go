package prefixes

import (
	"fmt"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/meta"
)

// ownTopics belong to the brokers, whatever the prefixes are.
var ownTopics = []string{meta.ConsumerOffsetsTopic, meta.TransactionStateTopic, meta.ShareGroupStateTopic, meta.SchemasTopic}

// Check returns an error that names the prefixes if an object of the store breaks the rule.
func (r *Rule) Check(object meta.Object) error {
	o := r.ownerOf(object.Meta().Name)
	if o == nil {
		return nil
	}
	if err := o.checkNames(object); err != nil {
		return err
	}
	switch resource := object.(type) {
	case *meta.KafkaUser:
		return auth.DropACLs(new(*resource), o.checkACL)
	case *meta.KafkaTopic:
		return o.checkTopic(resource.ClaimedName())
	}
	return nil
}

// Allows reports whether a resource of that namespace could have the object's name, and whether
// that is because of a prefix. Otherwise the namespace is trusted with all names.
func (r *Rule) Allows(namespace string, object meta.Object) (allowed, byPrefix bool) {
	o := r.ownerOf(namespace + "/")
	if o == nil {
		return true, false
	}
	allowed = o.checkNames(object) == nil
	return allowed, allowed
}

// Confine takes from an object what it must not have. If it returns an error, the object must have
// no effect at all, and is unchanged.
//
// A user whose own name is allowed loses only the ACLs on other names, and its spec is refused like
// any that is not whole. To drop all of it would lift the denials and guards of its other ACLs.
func (r *Rule) Confine(object meta.Object) error {
	o := r.ownerOf(object.Meta().Name)
	if o == nil {
		return nil
	}
	if err := o.checkNames(object); err != nil {
		return err
	}
	switch resource := object.(type) {
	case *meta.KafkaUser:
		if err := auth.DropACLs(resource, o.checkACL); err != nil {
			problem := meta.ReasonOutsidePrefixes + ": " + strings.ReplaceAll(err.Error(), "\n", "; ")
			resource.Spec.Unresolved = slices.Concat([]string{problem}, resource.Spec.Unresolved)
		}
	case *meta.KafkaTopic:
		// Brokers serve the status, and the operator has not written one like this.
		status := &resource.Status
		if status.TopicName != "" && o.checkTopic(status.TopicName) != nil || status.PartitionCount > limits.MaxPartitionsPerBroker {
			*status = meta.KafkaTopicStatus{}
		}
	}
	return nil
}

// checkNames refuses a kind that it does not know, so that a new one is not unconfined by mistake.
func (o *owner) checkNames(object meta.Object) error {
	switch resource := object.(type) {
	case *meta.KafkaTopic:
		return o.checkTopic(resource.KafkaName())
	case *meta.KafkaUser:
		return o.checkUser(resource.KafkaName())
	case *meta.KafkaSchema:
		err := o.checkSubject("subject", resource.KafkaName())
		// A reference shows the other schema, and keeps its owner from deleting it.
		for _, reference := range resource.Spec.References {
			if err == nil {
				err = o.checkSubject("the reference to subject", reference.Subject)
			}
		}
		return err
	}
	return o.refuse("a %s belongs in the cluster's own namespace", object.ResourceKind())
}

func (o *owner) checkTopic(name string) error {
	return o.checkTopics(fmt.Sprintf("topic %.250q", name), pattern{name: name})
}

func (o *owner) checkTopics(what string, p pattern) error {
	p.topic = true
	if err := o.check(what, p); err != nil {
		return err
	}
	for _, name := range ownTopics {
		if fold(p.name) == fold(name) || p.prefixed && strings.HasPrefix(name, p.name) {
			return o.refuse("%s would include the internal topic %s", what, name)
		}
	}
	return nil
}

// checkSubject treats a subject as the registry's ACLs do: T-key and T-value count as topic T, and any
// other as a topic of its own name, in whichever context it is.
func (o *owner) checkSubject(what, subject string) error {
	name := subject
	if qualified, found := strings.CutPrefix(subject, ":."); found {
		_, name, _ = strings.Cut(qualified, ":")
	}
	topic, found := strings.CutSuffix(name, "-value")
	if !found {
		topic = strings.TrimSuffix(name, "-key")
	}
	return o.checkTopics(fmt.Sprintf("%s %.250q", what, subject), pattern{name: topic})
}

// checkUser judges the subject of a certificate by its common name, unless a prefix covers "CN=" too.
func (o *owner) checkUser(name string) error {
	what := fmt.Sprintf("user %.250q", name)
	if name == "ANONYMOUS" || slices.Contains(o.config.SuperUserList(), auth.UserPrefix+name) {
		return o.refuse("%s is a super user or the anonymous one", what)
	}
	p := pattern{name: name}
	covers := func(g grant) bool { return p.overlaps(g.prefix) }
	if !slices.ContainsFunc(o.own, covers) && !slices.ContainsFunc(o.grants, covers) {
		p.name = strings.TrimPrefix(name, "CN=")
	}
	return o.check(what, p)
}

func (o *owner) checkACL(resource auth.Resource) error {
	if resource.Type == auth.ResourceCluster {
		return o.refuse("it gets no ACL on the cluster")
	}
	p := pattern{name: resource.Name, prefixed: resource.Pattern == auth.PatternPrefixed}
	what := fmt.Sprintf("the ACL on %s %s %.250q", resource.Pattern, resource.Type, resource.Name)
	if resource.Type == auth.ResourceTopic {
		return o.checkTopics(what, p)
	}
	return o.check(what, p)
}
