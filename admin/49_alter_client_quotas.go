package admin

import (
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/auth/quota"
	"kaas/codec"
	"kaas/meta"
	"kaas/meta/capacity"
)

// AlterClientQuotas, key 49, v0 to v1.
//
// The changes of an entry are merged onto what is in force for its user and become an
// override of spec.quotas, which stands in the KafkaUser as an annotation
// (meta.QuotaOverrideAnnotation): one patch for each user, and the answer comes when it
// is in force. An override ends when it loses its last key or says the same as spec.quotas,
// and spec.quotas counts again. Without an override, removing the last key of spec.quotas is refused.
// For a user without a KafkaUser, admin.compatibility=kafka creates one; otherwise the quotas last
// until the broker stops. Every other entity has a KafkaQuota, which is deleted with its last key.
//
//	v1     flexible
func (a *Admin) alterClientQuotasAPI() codec.API {
	return codec.API{
		Key: 49, Name: "AlterClientQuotas", MinVersion: 0, MaxVersion: 1, Class: codec.Pool,
		Handle: codec.Decoded(a.alterClientQuotas), Refuse: codec.DecodedRefusal(refuseAlterClientQuotas),
		Note: "stored in the KafkaUser of a named user, overriding spec.quotas, and in a KafkaQuota for other entities",
	}
}

func refuseAlterClientQuotas(r *codec.Request, request *kmsg.AlterClientQuotasRequest, errorCode int16, throttleMs int32) {
	respondAlterQuotas(r, request, throttleMs, func(int) *failure {
		return &failure{code: kerr.TypedErrorForCode(errorCode)}
	})
}

func respondAlterQuotas(r *codec.Request, request *kmsg.AlterClientQuotasRequest, throttleMs int32, problemOf func(entry int) *failure) {
	response := request.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	response.ThrottleMillis = throttleMs
	for i := range request.Entries {
		entry := kmsg.NewAlterClientQuotasResponseEntry()
		for _, of := range request.Entries[i].Entity {
			entity := kmsg.NewAlterClientQuotasResponseEntryEntity()
			entity.Type, entity.Name = of.Type, of.Name
			entry.Entity = append(entry.Entity, entity)
		}
		if problem := problemOf(i); problem != nil {
			entry.ErrorCode, entry.ErrorMessage = problem.code.Code, &problem.message
		}
		response.Entries = append(response.Entries, entry)
	}
	r.Respond(response)
}

func (a *Admin) alterClientQuotas(r *codec.Request, request *kmsg.AlterClientQuotasRequest) {
	if !a.allowedCluster(r, auth.OperationAlterConfigs) {
		respondAlterQuotas(r, request, 0, func(int) *failure { return fail(kerr.ClusterAuthorizationFailed, clusterDenied) })
		return
	}
	entities, problems := make([]quota.Entity, len(request.Entries)), make([]*failure, len(request.Entries))
	times := map[quota.Entity]int{}
	for i := range request.Entries {
		if entities[i], problems[i] = parseQuotaEntity(request.Entries[i].Entity); problems[i] == nil {
			times[entities[i]]++
		}
	}
	var edits []*change.Edit
	editOf, changes := make([]*change.Edit, len(entities)), make([]map[string]*float64, len(entities))
	for i, entity := range entities {
		if problems[i] == nil {
			changes[i], problems[i] = a.quotaChanges(entity, request.Entries[i].Ops)
		}
		switch {
		case a.Quotas == nil:
			problems[i] = fail(kerr.UnsupportedVersion, "This broker runs without quotas.")
		case problems[i] != nil:
		case times[entity] > 1:
			problems[i] = fail(kerr.InvalidRequest, "The entity %.200s occurs more than once in the request.", entity)
		case a.Backend.Writable() != nil:
			problems[i] = a.asFailure(a.Backend.Writable())
		case request.ValidateOnly || len(changes[i]) == 0:
		default:
			editOf[i] = a.quotaEdit(entity, changes[i])
			edits = append(edits, editOf[i])
		}
	}
	a.write(r, edits...)
	for i, edit := range editOf {
		switch {
		case edit == nil:
		case edit.Kind != meta.KindUser:
			problems[i] = a.asFailure(edit.Err)
		case errors.Is(edit.Err, meta.ErrNotFound):
			problems[i] = a.alterQuotasInMemory(edit.Name, changes[i])
		default:
			problems[i] = a.userFailure(edit.Name, edit.Err, kerr.UnknownServerError)
		}
	}
	respondAlterQuotas(r, request, 0, func(entry int) *failure { return problems[entry] })
}

func (a *Admin) quotaEdit(entity quota.Entity, changes map[string]*float64) *change.Edit {
	if !entity.NamedUser() {
		return entityEdit(entity, changes)
	}
	return a.userEdit(entity.User.Value, func(user *meta.KafkaUser) (bool, error) { return a.changeQuotas(user, changes) })
}

// quotaChanges checks the operations of one entry. In the result, nil removes a key.
func (a *Admin) quotaChanges(entity quota.Entity, ops []kmsg.AlterClientQuotasRequestEntryOp) (map[string]*float64, *failure) {
	changes, seen, keys := map[string]*float64{}, map[string]bool{}, entity.Keys()
	for i := range ops {
		op := &ops[i]
		if seen[op.Key] {
			return nil, fail(kerr.InvalidRequest, "Duplicate quota key %s", op.Key)
		}
		seen[op.Key] = true
		switch known := slices.Contains(keys, op.Key); {
		case !known && !a.Config.KafkaCompatibleAdmin():
			return nil, fail(kerr.InvalidConfig, "Invalid configuration key %s", op.Key)
		case !known && op.Remove: // Kafka does not check the keys that it removes
		case !known:
			return nil, fail(kerr.InvalidRequest, "Invalid configuration key %s", op.Key)
		case op.Remove:
			changes[op.Key] = nil
		default:
			if err := quota.CheckValue(op.Key, op.Value); err != nil {
				return nil, fail(kerr.InvalidRequest, "Invalid value %v: %s.", op.Value, err)
			}
			changes[op.Key] = &op.Value
		}
	}
	return changes, nil
}

// quotasOf returns the quotas that a resource sets, or those in force if it cannot be read.
func (a *Admin) quotasOf(resource *meta.KafkaUser) map[string]float64 {
	spec, override, err := auth.ParseQuotas(resource)
	switch {
	case err != nil:
		return a.Quotas.Effective(resource.KafkaName())
	case override != nil:
		return override
	}
	return spec
}

// changeQuotas changes the override of a user. With admin.compatibility=kafka a removed quota must
// stay removed, so the last key takes spec.quotas with it.
func (a *Admin) changeQuotas(resource *meta.KafkaUser, changes map[string]*float64) (changed bool, _ error) {
	metadata, asKafka := &resource.Metadata, a.Config.KafkaCompatibleAdmin()
	had, overridden := metadata.Annotations[meta.QuotaOverrideAnnotation]
	have := a.quotasOf(resource)
	next := quota.Merge(have, changes)
	delete(metadata.Annotations, meta.QuotaOverrideAnnotation)
	switch {
	case asKafka && maps.Equal(have, next):
		return false, nil
	case asKafka && len(next) == 0:
		resource.Spec.Quotas = nil
		return true, nil
	case len(next) == 0 && len(have) > 0 && !overridden:
		// An override cannot be empty, so the quotas would stay in force.
		return false, fail(kerr.InvalidRequest, "A request cannot remove the last quota that spec.quotas of KafkaUser %s sets; "+
			"remove it from the manifest, or set admin.compatibility=kafka.", metadata.Name)
	case len(next) == 0 || isSpecQuotas(resource, next):
		return overridden, nil
	case metadata.Annotations == nil:
		metadata.Annotations = map[string]string{}
	}
	override := auth.FormatQuotaOverride(next)
	metadata.Annotations[meta.QuotaOverrideAnnotation] = override
	return override != had, nil
}

// isSpecQuotas reports whether an override with these quotas would do nothing but hide later edits
// of spec.quotas.
func isSpecQuotas(resource *meta.KafkaUser, quotas map[string]float64) bool {
	spec, _, _ := auth.ParseQuotas(resource) // nil if it is invalid
	return maps.Equal(spec, quotas)
}

// alterQuotasInMemory: there is no resource to keep the quotas of a user in.
func (a *Admin) alterQuotasInMemory(user string, changes map[string]*float64) *failure {
	err := a.Quotas.Override(user, changes)
	switch {
	case errors.Is(err, quota.ErrNoMemory):
		return a.asFailure(capacity.Refusal())
	case errors.Is(err, quota.ErrTooManyOverrides):
		return fail(kerr.ThrottlingQuotaExceeded, "Too many users without a KafkaUser have quotas; create KafkaUsers, or set admin.compatibility=kafka.")
	case err != nil:
		return fail(kerr.UnknownServerError, "The KafkaUser of %s is being created, renamed or removed; try again.", user)
	}
	if len(a.Quotas.Effective(user)) > 0 {
		a.Logger.Warn("quotas were set for a user without a KafkaUser; they apply until the broker stops. To keep them, set admin.compatibility=kafka or create a KafkaUser of that name (with spec.userName if the name is not a valid resource name) and set them again, or write them into its spec.quotas", "user", user)
	}
	return nil
}
