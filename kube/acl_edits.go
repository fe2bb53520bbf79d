package kube

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"kaas/meta"
	"kaas/meta/watch"
)

// aclStatusInterval is the least time between two statuses of a user whose ACLs keep changing.
const aclStatusInterval = 250 * time.Millisecond

// aclEdits spaces out the status writes of users that get ACLs one by one. A status for each would
// write the whole manifest a second time, and make the next request meet a conflict. The ACLs
// themselves do not wait for the reconciler. It belongs to the reconciler's goroutine.
type aclEdits struct {
	task *watch.Task
	// recent has the users that were edited in this interval. True: an edit waits for its end.
	recent map[string]bool
}

// postpone reports whether an edit can wait for the task. before may be nil.
func (e *aclEdits) postpone(before, user *meta.KafkaUser) bool {
	if before == nil || !onlyACLsEdited(before, user) {
		return false
	}
	if e.recent == nil {
		e.recent = map[string]bool{}
	}
	_, again := e.recent[user.Metadata.Name]
	e.recent[user.Metadata.Name] = again
	e.task.Schedule(aclStatusInterval)
	return again
}

// due ends an interval and returns the users that have waited for that.
func (e *aclEdits) due() (names []string) {
	for name, waits := range e.recent {
		if !waits {
			delete(e.recent, name)
			continue
		}
		names, e.recent[name] = append(names, name), false
		e.task.Schedule(aclStatusInterval)
	}
	slices.Sort(names)
	return names
}

func onlyACLsEdited(before, user *meta.KafkaUser) bool {
	rest := user.Spec
	rest.Authorization = before.Spec.Authorization
	return before.Metadata.UID == user.Metadata.UID && before.Metadata.Generation < user.Metadata.Generation &&
		maps.Equal(before.Metadata.Annotations, user.Metadata.Annotations) && reflect.DeepEqual(rest, before.Spec)
}
