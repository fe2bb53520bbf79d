package coordinators

import (
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
)

// DeleteGroups (key 42), v0 to v3. Kafka: GroupMetadataManager.deleteGroups.
//
//   - Group Delete for each. A group with members is NON_EMPTY_GROUP, an unknown one
//     GROUP_ID_NOT_FOUND. Its offsets go with it, by tombstones. So does a share
//     group's state.
//   - A name that is there twice is answered once.
//   - v3: error messages, for errors only.
func (c *Coordinators) deleteGroupsAPI() codec.API {
	return codec.API{
		Key: 42, Name: "DeleteGroups", MinVersion: 0, MaxVersion: 3, Class: codec.TwoPhase, Handle: codec.Decoded(c.deleteGroups),
		Refuse: refuseEach(func(request *kmsg.DeleteGroupsRequest) kmsg.Response {
			response := kmsg.NewPtrDeleteGroupsResponse()
			for _, id := range request.Groups {
				response.Groups = append(response.Groups, deletedGroup(id, refusedCode))
			}
			return response
		}),
	}
}

func (c *Coordinators) deleteGroups(r *codec.Request, request *kmsg.DeleteGroupsRequest) {
	ids := unique(request.Groups)
	response := kmsg.NewPtrDeleteGroupsResponse()
	response.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(ids))
	caller := r.Caller()
	all := newGather(len(ids), func() {
		logDeletedGroups(c.logger, response.Groups, caller)
		r.Respond(response)
	})
	for i, id := range ids {
		done := func(code int16) {
			all.part(func() { response.Groups[i] = deletedGroup(id, code) })
		}
		if !c.groupAllowed(r, auth.OperationDelete, id) {
			done(kerr.GroupAuthorizationFailed.Code)
			continue
		}
		c.groups.submit(id, func(m *group.Machine, t *coord.Turn) { m.DeleteGroup(t, id, coord.Once(t, done)) }, done)
	}
}

// deletedNamesBytes ends a log line of deleted groups. Container runtimes split lines at 16 KiB.
const deletedNamesBytes = 8 << 10

// logDeletedGroups names many groups in each line, because a line waits for its write and costs
// more than deleting a group.
func logDeletedGroups(logger *slog.Logger, results []kmsg.DeleteGroupsResponseGroup, caller slog.Attr) {
	for len(results) > 0 {
		var names []string
		for bytes := 0; len(results) > 0 && bytes < deletedNamesBytes; results = results[1:] {
			if results[0].ErrorCode == 0 {
				names = append(names, results[0].Group)
				bytes += len(results[0].Group) + len(`"",`)
			}
		}
		if len(names) == 1 {
			logger.Info("a request deleted a group", "group", names[0], caller)
		} else if len(names) > 1 {
			logger.Info("a request deleted groups", "groups", names, caller)
		}
	}
}

func deletedGroup(id string, code int16) kmsg.DeleteGroupsResponseGroup {
	deleted := kmsg.NewDeleteGroupsResponseGroup()
	deleted.Group, deleted.ErrorCode = id, code
	if err := kerr.TypedErrorForCode(code); err != nil {
		deleted.ErrorMessage = &err.Description
	}
	return deleted
}

// unique keeps the first of equal names, in order.
func unique(names []string) []string {
	seen := make(map[string]struct{}, len(names))
	kept := make([]string, 0, len(names))
	for _, name := range names {
		if _, ok := seen[name]; !ok {
			seen[name] = struct{}{}
			kept = append(kept, name)
		}
	}
	return kept
}
