package admin

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/capacity"
)

// CreateAcls, key 30, v0 to v3.
//
// All bindings of one principal become one update of its KafkaUser, which must
// exist unless admin.compatibility=kafka. An ACL that is there is a success and no change. The answer comes when
// the ACLs are in force. In dev mode: success, and nothing is kept.
//
//	v0     literal patterns
//	v1     pattern types (KIP-290)
//	v2     flexible
//	v3     user resource type, refused: no KafkaUser can express it
func (a *Admin) createACLsAPI() codec.API {
	return codec.API{
		Key: 30, Name: "CreateAcls", MinVersion: 0, MaxVersion: 3, Class: codec.Pool,
		Handle: codec.Decoded(a.createACLs), Refuse: codec.DecodedRefusal(refuseCreateACLs),
		Note: "adds to spec.authorization.acls of a KafkaUser, which admin.compatibility=kafka creates if needed",
	}
}

func refuseCreateACLs(r *codec.Request, request *kmsg.CreateACLsRequest, errorCode int16, throttleMs int32) {
	respondCreateACLs(r, request, throttleMs, func(int) *failure { return &failure{code: kerr.TypedErrorForCode(errorCode)} })
}

func respondCreateACLs(r *codec.Request, request *kmsg.CreateACLsRequest, throttleMs int32, problemOf func(i int) *failure) {
	response := request.ResponseKind().(*kmsg.CreateACLsResponse)
	response.ThrottleMillis = throttleMs
	for i := range request.Creations {
		result := kmsg.NewCreateACLsResponseResult()
		if problem := problemOf(i); problem != nil {
			result.ErrorCode = problem.code.Code
			if problem.message != "" {
				result.ErrorMessage = &problem.message
			}
		}
		response.Results = append(response.Results, result)
	}
	r.Respond(response)
}

func (a *Admin) createACLs(r *codec.Request, request *kmsg.CreateACLsRequest) {
	if problem := a.aclsDenied(r, auth.OperationAlter); problem != nil {
		respondCreateACLs(r, request, 0, func(int) *failure { return problem })
		return
	}
	problems := make([]*failure, len(request.Creations))
	byUser := map[string][]int{}
	var users []string
	bindings := make([]auth.Binding, len(request.Creations))
	for i := range request.Creations {
		if bindings[i], problems[i] = bindingOf(r.Version, &request.Creations[i]); problems[i] != nil {
			continue
		}
		user := userOf(bindings[i].Principal)
		if byUser[user] == nil {
			users = append(users, user)
		}
		byUser[user] = append(byUser[user], i)
	}
	if excess := a.excessOfBindings(bindings, problems); excess != nil {
		respondCreateACLs(r, request, 0, func(int) *failure { return excess })
		return
	}
	if a.Backend.Writable() == nil {
		a.addACLs(r, users, byUser, bindings, problems)
	}
	respondCreateACLs(r, request, 0, func(i int) *failure { return problems[i] })
}

// addACLs stores the bindings at the indexes of each user, and sets their problems. If there is no
// memory for all of a user's, those that deny are tried alone.
func (a *Admin) addACLs(r *codec.Request, users []string, byUser map[string][]int, bindings []auth.Binding, problems []*failure) {
	edits, denials := make([]*change.Edit, len(users)), map[string][]int{}
	for n, user := range users {
		var of []auth.Binding
		for _, i := range byUser[user] {
			of = append(of, bindings[i])
			if bindings[i].Permission == auth.PermissionDeny {
				denials[user] = append(denials[user], i)
			}
		}
		edits[n] = a.userEdit(user, func(resource *meta.KafkaUser) (bool, error) {
			return addBindings(resource, a.Users.User(user), of)
		})
		edits[n].Priority = func(meta.Object) capacity.Priority {
			if len(denials[user]) == len(of) {
				return capacity.Urgent
			}
			return capacity.Ordinary
		}
	}
	a.write(r, edits...)
	var again []string
	for n, user := range users {
		problem := a.userFailure(user, edits[n].Err, kerr.InvalidRequest)
		for _, i := range byUser[user] {
			problems[i] = problem
		}
		if count := len(denials[user]); errors.Is(edits[n].Err, capacity.ErrFull) && count > 0 && count < len(byUser[user]) {
			again = append(again, user)
		}
	}
	if len(again) > 0 {
		a.addACLs(r, again, denials, bindings, problems)
	}
}

// excessOfBindings refuses a request with more new bindings than Kafka takes in one.
func (a *Admin) excessOfBindings(bindings []auth.Binding, problems []*failure) *failure {
	if len(bindings) <= limits.ACLsPerRequest {
		return nil
	}
	created := make(map[auth.Binding]bool, len(bindings))
	for i := range bindings {
		if problems[i] == nil {
			created[bindings[i]] = true
		}
	}
	for _, account := range a.Users.Accounts() {
		for _, b := range account.Bindings() {
			delete(created, b)
		}
	}
	if len(created) <= limits.ACLsPerRequest {
		return nil
	}
	return fail(kerr.PolicyViolation, "Unable to perform excessively large batch operation: %d new ACLs, at most %d.", len(created), limits.ACLsPerRequest)
}

// addBindings refuses a spec that is broken: what it would mean is unknown.
func addBindings(resource *meta.KafkaUser, earlier *auth.User, bindings []auth.Binding) (bool, error) {
	changed, err := auth.AddBindings(resource, earlier, bindings)
	if errors.Is(err, auth.ErrTooManyACLs) {
		return false, fail(kerr.InvalidRequest, "KafkaUser %s: %s", resource.Metadata.Name, err)
	}
	if err != nil {
		return false, fail(kerr.InvalidRequest, "KafkaUser %s is not in effect: %s", resource.Metadata.Name, err)
	}
	return changed, nil
}
