package grouplog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Role is what a member does with a task.
type Role int8

// The roles, in the order of their lists in records and requests.
const (
	Active Role = iota
	Standby
	Warmup
)

// Roles are all roles.
var Roles = [...]Role{Active, Standby, Warmup}

// TaskID names one partition of a subtopology.
type TaskID struct {
	Subtopology string
	Partition   int32
}

// Compare orders by subtopology and partition.
func (id TaskID) Compare(o TaskID) int {
	return cmp.Or(strings.Compare(id.Subtopology, o.Subtopology), cmp.Compare(id.Partition, o.Partition))
}

// Task is a task in a role.
type Task struct {
	TaskID
	Role Role
	// Epoch is the member epoch in which an active task of a current assignment was given. It is 0 elsewhere.
	Epoch int32
}

func compareTasks(a, b Task) int { return cmp.Or(cmp.Compare(a.Role, b.Role), a.Compare(b.TaskID)) }

func sameTask(a, b Task) bool { return a.Role == b.Role && a.TaskID == b.TaskID }

// Tasks is a set, sorted by role and id. It is immutable once it is sorted.
type Tasks []Task

// TasksFromLists takes one list for each role.
func TasksFromLists(lists ...[]kmsg.TaskIDs) Tasks {
	var tasks Tasks
	for i, list := range lists {
		for _, ids := range list {
			for _, partition := range ids.Partitions {
				tasks = append(tasks, Task{TaskID: TaskID{ids.SubtopologyID, partition}, Role: Roles[i]})
			}
		}
	}
	return tasks.Sort()
}

// Sort makes a set of a list, in place.
func (t Tasks) Sort() Tasks {
	slices.SortFunc(t, compareTasks)
	return slices.CompactFunc(t, sameTask)
}

// Find returns the task if the set has it in the role.
func (t Tasks) Find(role Role, id TaskID) (Task, bool) {
	if i, found := slices.BinarySearchFunc(t, Task{TaskID: id, Role: role}, compareTasks); found {
		return t[i], true
	}
	return Task{}, false
}

// Has reports whether the set has the task in its role.
func (t Tasks) Has(task Task) bool {
	_, found := t.Find(task.Role, task.TaskID)
	return found
}

// Same compares two sets without their epochs.
func (t Tasks) Same(o Tasks) bool { return slices.EqualFunc(t, o, sameTask) }

// List returns the tasks of a role by subtopology. It is never nil.
func (t Tasks) List(role Role) []kmsg.TaskIDs {
	list := []kmsg.TaskIDs{}
	for _, task := range t {
		if task.Role != role {
			continue
		}
		if len(list) == 0 || list[len(list)-1].SubtopologyID != task.Subtopology {
			list = append(list, kmsg.TaskIDs{SubtopologyID: task.Subtopology})
		}
		last := &list[len(list)-1]
		last.Partitions = append(last.Partitions, task.Partition)
	}
	return list
}

// appendTasks writes one list for each role.
func appendTasks(dst []byte, t Tasks, withEpochs bool) []byte {
	for _, role := range Roles {
		dst = appendArray(dst, t.List(role), func(dst []byte, ids *kmsg.TaskIDs) []byte {
			dst = appendInts(kbin.AppendCompactString(dst, ids.SubtopologyID), ids.Partitions)
			if !withEpochs || role != Active {
				return append(dst, noTags)
			}
			epochs := make([]int32, len(ids.Partitions))
			for i := range epochs {
				epochs[i] = t[i].Epoch
			}
			t = t[len(epochs):] // the active tasks come first
			return appendTag(dst, appendInts(nil, epochs))
		})
	}
	return dst
}

// readTasks gives defaultEpoch to active tasks without one, which Kafka 4.1 wrote.
func readTasks(d *decoder, defaultEpoch int32) Tasks {
	var tasks Tasks
	for _, role := range Roles {
		for range d.Length(3) {
			subtopology, partitions := d.CompactString(), d.Ints()
			var epochs []int32
			d.Tags(func(tag uint32, r *decoder) {
				if tag == 0 {
					epochs = r.Ints()
				}
			})
			for i, partition := range partitions {
				task := Task{TaskID: TaskID{subtopology, partition}, Role: role}
				if role == Active {
					if task.Epoch = defaultEpoch; len(epochs) == len(partitions) {
						task.Epoch = epochs[i]
					}
				}
				tasks = append(tasks, task)
			}
		}
	}
	return tasks.Sort()
}
