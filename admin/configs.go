package admin

import (
	"errors"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/codec"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

// This file has what AlterConfigs and IncrementalAlterConfigs share. The changes of one resource are
// one write, all or nothing.

// alteration is what a request wants of the configuration of one topic, broker, group or subscription.
type alteration struct {
	kind kmsg.ConfigResourceType
	name string
	// next returns the new value of each key that the request sets, and nil for one that it removes.
	// have are the values that are set.
	next func(have map[string]string) (map[string]*string, error)

	failure *failure
	edit    *change.Edit
}

// alterAll carries out the alterations that have a next and no failure, and sets their failures.
func (a *Admin) alterAll(r *codec.Request, validateOnly bool, alterations []*alteration) {
	options := change.Options{Source: rules.Request, DryRun: validateOnly}
	var edits []*change.Edit
	for _, x := range alterations {
		switch named := namedKindOf(x.kind); {
		case x.failure != nil || x.next == nil:
		case x.kind == kmsg.ConfigResourceTypeTopic:
			x.edit, x.failure = a.topicAlteration(r, x)
		case x.kind == kmsg.ConfigResourceTypeBroker:
			x.failure = a.alterBroker(r, options, x)
		case named != nil:
			x.edit, x.failure = a.namedAlteration(r, named, x)
		default:
			x.failure = unknownResource(x.kind)
		}
		if x.edit != nil {
			edits = append(edits, x.edit)
		}
	}
	a.writer.Write(r, options, edits...)
	for _, x := range alterations {
		if x.edit == nil {
			continue
		}
		x.failure = a.asFailure(x.edit.Err)
		if refusal, ok := errors.AsType[*rules.Refusal](x.edit.Err); ok {
			x.failure = manifestRefusal(refusal) // a fault that is not in the values was in the manifest before
		}
	}
}

// values returns those that are set for a resource, which may be nil, and those that shall be.
func (x *alteration) values(resource meta.Object) (have, want map[string]string, keys map[string]*string, err error) {
	switch o := resource.(type) {
	case *meta.KafkaTopic:
		have, err = o.ConfigOverrides()
	case rules.ConfigResource:
		have, err = o.ConfigValues()
	}
	if err != nil {
		return nil, nil, nil, fail(kerr.InvalidConfig, "%s", err)
	}
	keys, err = x.next(have)
	want = make(map[string]string, len(have)+len(keys))
	maps.Copy(want, have)
	for key, value := range keys {
		if value == nil {
			delete(want, key)
		} else {
			want[key] = *value
		}
	}
	return have, want, keys, err
}

func (a *Admin) topicAlteration(r *codec.Request, x *alteration) (*change.Edit, *failure) {
	missing := func() *failure { return fail(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", x.name) }
	switch {
	case x.name == "":
		return nil, fail(kerr.InvalidRequest, "Default topic resources are not allowed.")
	case !a.allowed(r, auth.OperationAlterConfigs, auth.ResourceTopic, x.name):
		return nil, fail(kerr.TopicAuthorizationFailed, "Topic authorization failed.")
	case a.Backend.Writable() != nil:
		return nil, a.asFailure(a.Backend.Writable())
	case a.Images.Load().Topic(x.name) == nil:
		return nil, missing()
	}
	edit := &change.Edit{Kind: meta.KindTopic, Name: x.name}
	edit.Apply = func(before meta.Object) (meta.Object, error) {
		if before == nil {
			return nil, missing()
		}
		_, want, keys, err := x.values(before)
		if err != nil {
			return nil, err
		}
		edit.Keys = keys
		return change.WithValues(before, want, config.TopicKey), nil
	}
	return edit, nil
}

// checkBrokerName says whether a request may name this broker resource.
// Kafka's words for it differ between requests.
func (a *Admin) checkBrokerName(name, what, format string) *failure {
	if name == "" {
		return nil
	}
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return fail(kerr.InvalidRequest, "%s id must be an integer, but it is: %s", what, name)
	}
	if int32(id) != a.Config.NodeID {
		return fail(kerr.InvalidRequest, format, a.Config.NodeID, name)
	}
	return nil
}

// alterLogger changes the level of the broker's log.
func (a *Admin) alterLogger(r *codec.Request, name string, validateOnly bool, levels map[string]string) *failure {
	if !a.allowedCluster(r, auth.OperationAlterConfigs) {
		return fail(kerr.ClusterAuthorizationFailed, "Authorization failed.")
	}
	if failure := a.checkLogger(name); failure != nil {
		return failure
	}
	for logger, level := range levels {
		if logger != rootLogger {
			return fail(kerr.InvalidConfig, "Logger %s does not exist!", logger)
		}
		parsed, ok := parseLevel(level)
		if !ok {
			return fail(kerr.InvalidConfig, "Cannot set the log level of %s to %s as it is not a supported log level. Valid log levels are DEBUG, INFO, WARN, ERROR", logger, level)
		}
		if !validateOnly {
			a.LogLevel.Set(parsed)
			a.Logger.Warn("the log level was changed by an admin request", "level", parsed.String(), "principal", r.Session.Principal)
		}
	}
	return nil
}

func (a *Admin) checkLogger(name string) *failure {
	if a.LogLevel == nil {
		return fail(kerr.UnsupportedVersion, "The log level of this broker can't be read or changed.")
	}
	if name == "" {
		return fail(kerr.InvalidRequest, "Broker id must not be empty")
	}
	return a.checkBrokerName(name, "Broker", "Unexpected broker id, expected %d but received %s")
}

// unknownResource answers for a resource type that nobody knows.
func unknownResource(kind kmsg.ConfigResourceType) *failure {
	return fail(kerr.InvalidRequest, "Unknown resource type %d", int8(kind))
}
