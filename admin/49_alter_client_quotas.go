package admin

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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
	var changed []*meta.KafkaUser
	var edits []*quotaEdit
	for i, entity := range entities {
		var changes map[string]*float64
		if problems[i] == nil {
			changes, problems[i] = a.quotaChanges(entity, request.Entries[i].Ops)
		}
		switch {
		case a.Quotas == nil:
			problems[i] = fail(kerr.UnsupportedVersion, "This broker runs without quotas.")
		case problems[i] != nil:
		case times[entity] > 1:
			problems[i] = fail(kerr.InvalidRequest, "The entity %.200s occurs more than once in the request.", entity)
		case a.DropTopic != nil:
			problems[i] = a.asFailure(meta.ErrDevMode)
		case request.ValidateOnly || len(changes) == 0:
		case entity.NamedUser():
			var stored *meta.KafkaUser
			if stored, problems[i] = a.alterQuotas(r, entity.User.Value, changes); stored != nil {
				changed = append(changed, stored)
			}
		default:
			edits = append(edits, &quotaEdit{entry: i, entity: entity, changes: changes})
		}
	}
	writer := &quotaWriter{Admin: a, request: r}
	writer.alterAll(edits)
	for _, edit := range edits {
		problems[edit.entry] = a.asFailure(edit.err)
	}
	a.awaitUsers(r, changed)
	writer.awaitWritten(edits)
	respondAlterQuotas(r, request, 0, func(entry int) *failure { return problems[entry] })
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

// alterQuotas changes the override of a user, all or nothing. It returns the resource
// that was written, if there is one.
func (a *Admin) alterQuotas(r *codec.Request, user string, changes map[string]*float64) (*meta.KafkaUser, *failure) {
	if a.Config.KafkaCompatibleAdmin() {
		stored, err := a.growUser(r, user, urgentIfStored, func(resource *meta.KafkaUser) (bool, error) {
			return a.changeQuotas(resource, changes), nil
		})
		return stored, a.userFailure(user, err, kerr.UnknownServerError)
	}
	stored, err := a.rewriteUser(r, user, func(ctx context.Context, resource *meta.KafkaUser) (meta.Object, error) {
		patch, err := a.quotaPatch(resource, changes)
		if err != nil {
			return nil, err
		}
		return a.Resources.Patch(ctx, meta.KindUser, resource.Metadata.Name, patch)
	})
	if errors.Is(err, meta.ErrNotFound) {
		return nil, a.alterQuotasInMemory(user, changes)
	}
	return stored, a.userFailure(user, err, kerr.UnknownServerError)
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

// changeQuotas serves admin.compatibility=kafka, where a removed quota must stay removed. The last
// key therefore takes spec.quotas with it.
func (a *Admin) changeQuotas(resource *meta.KafkaUser, changes map[string]*float64) (changed bool) {
	have := a.quotasOf(resource)
	next := quota.Merge(have, changes)
	switch {
	case maps.Equal(have, next):
		return false
	case len(next) == 0:
		delete(resource.Metadata.Annotations, meta.QuotaOverrideAnnotation)
		resource.Spec.Quotas = nil
		return true
	case isSpecQuotas(resource, next):
		delete(resource.Metadata.Annotations, meta.QuotaOverrideAnnotation)
		return true
	case resource.Metadata.Annotations == nil:
		resource.Metadata.Annotations = map[string]string{}
	}
	resource.Metadata.Annotations[meta.QuotaOverrideAnnotation] = auth.FormatQuotaOverride(next)
	return true
}

// isSpecQuotas reports whether an override with these quotas would do nothing but hide later edits
// of spec.quotas.
func isSpecQuotas(resource *meta.KafkaUser, quotas map[string]float64) bool {
	spec, _, _ := auth.ParseQuotas(resource) // nil if it is invalid
	return maps.Equal(spec, quotas)
}

// quotaPatch is a JSON merge patch that merges changes onto the quotas which a resource
// puts into force.
func (a *Admin) quotaPatch(resource *meta.KafkaUser, changes map[string]*float64) ([]byte, error) {
	metadata := map[string]any{"resourceVersion": resource.Metadata.ResourceVersion}
	_, overridden := resource.Metadata.Annotations[meta.QuotaOverrideAnnotation]
	have := a.quotasOf(resource)
	switch next := quota.Merge(have, changes); {
	case len(next) == 0 && len(have) > 0 && !overridden:
		// An override cannot be empty, so the quotas would stay in force.
		return nil, fail(kerr.InvalidRequest, "A request cannot remove the last quota that spec.quotas of KafkaUser %s sets; "+
			"remove it from the manifest, or set admin.compatibility=kafka.", resource.Metadata.Name)
	case len(next) > 0 && !isSpecQuotas(resource, next):
		metadata["annotations"] = map[string]any{meta.QuotaOverrideAnnotation: auth.FormatQuotaOverride(next)}
	case overridden && len(resource.Metadata.Annotations) == 1 && !a.RemoteStore:
		// This leaves no empty mapping in the file. An API server may have an annotation of kubectl
		// that the store does not show.
		metadata["annotations"] = nil
	case overridden:
		metadata["annotations"] = map[string]any{meta.QuotaOverrideAnnotation: nil}
	}
	return json.Marshal(map[string]any{"metadata": metadata})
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
