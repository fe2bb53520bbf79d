package admin

import (
	"context"
	"errors"
	"maps"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth/quota"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/meta"
)

// quotaEntityPart returns the part of an entity that has this type, or nil for an unknown type.
func quotaEntityPart(entity *quota.Entity, entityType string) *quota.Name {
	switch entityType {
	case quotaEntityUser:
		return &entity.User
	case quotaEntityClientID:
		return &entity.ClientID
	case quotaEntityIP:
		return &entity.IP
	}
	return nil
}

// parseQuotaEntity makes the checks of Kafka's controller, except that it resolves no host names.
func parseQuotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) (entity quota.Entity, _ *failure) {
	if len(parts) == 0 {
		return entity, fail(kerr.InvalidRequest, "Invalid empty client quota entity")
	}
	for _, part := range parts {
		name := quotaEntityPart(&entity, part.Type)
		switch {
		case name == nil:
			return entity, fail(kerr.InvalidRequest, "Unhandled client quota entity type: %.100s", part.Type)
		case name.Present:
			return entity, fail(kerr.InvalidRequest, "Invalid client quota entity, duplicate entity entry %s", part.Type)
		case part.Name == nil:
			*name = quota.Named("")
		case *part.Name == "":
			return entity, fail(kerr.InvalidRequest, "Empty %s not supported", part.Type)
		case len(*part.Name) > limits.QuotaNameBytes:
			return entity, fail(kerr.InvalidRequest, "The %s has %d bytes; at most %d are allowed.", part.Type, len(*part.Name), limits.QuotaNameBytes)
		default:
			*name = quota.Named(*part.Name)
		}
	}
	if entity.IP.Present && len(parts) > 1 {
		return entity, fail(kerr.InvalidRequest, "Invalid entity combination, IP entity should not be combined with User or ClientId")
	}
	if entity.IP.Value != "" {
		var err error
		if entity.IP.Value, err = quota.CanonicalIP(entity.IP.Value); err != nil {
			return entity, fail(kerr.InvalidRequest, "%s; host names are not resolved.", err)
		}
	}
	return entity, nil
}

// quotaWriter writes the KafkaQuota resources of one request. Without Options.Configs it lists
// them once, and again only after a conflict.
type quotaWriter struct {
	*Admin
	request *codec.Request
	byName  map[string][]meta.Object // nil: not listed
	count   int
	written map[quota.Entity]map[string]float64
}

func (w *quotaWriter) alter(entity quota.Entity, changes map[string]*float64) *failure {
	ctx, cancel := w.storeContext(w.request, noTimeout)
	defer cancel()
	for attempts := 1; ; attempts++ {
		var err error
		w.callStore(func() { err = w.alterOnce(ctx, entity, changes) })
		changedMeanwhile := errors.Is(err, meta.ErrConflict) || errors.Is(err, meta.ErrAlreadyExists) || errors.Is(err, meta.ErrNotFound)
		if !changedMeanwhile || !w.retryConflict(ctx, attempts) {
			return w.asFailure(err)
		}
		w.byName = nil
	}
}

func (w *quotaWriter) list(ctx context.Context) error {
	objects, _, err := w.Resources.List(ctx, meta.KindQuota)
	if err != nil {
		return err
	}
	w.byName, w.count = make(map[string][]meta.Object, len(objects)), len(objects)
	for _, object := range objects {
		if resource, ok := object.(*meta.KafkaConfig); ok {
			w.byName[resource.KafkaName()] = append(w.byName[resource.KafkaName()], resource)
		}
	}
	return nil
}

// find returns the resource that counts for an entity, or nil. It also sets count.
func (w *quotaWriter) find(ctx context.Context, name string) (resource *meta.KafkaConfig, err error) {
	if w.Configs != nil {
		resource, w.count = w.Configs.ConfigFor(meta.KindQuota, name)
		return resource, nil
	}
	if w.byName == nil {
		err = w.list(ctx)
	}
	return meta.ConfigFor(w.byName[name], name), err
}

func (w *quotaWriter) alterOnce(ctx context.Context, entity quota.Entity, changes map[string]*float64) error {
	name := entity.String()
	resource, err := w.find(ctx, name)
	if err != nil {
		return err
	}
	var have map[string]float64
	if resource != nil {
		config, err := resource.ConfigValues()
		if err == nil {
			_, have, err = quota.ParseConfig(name, config)
		}
		if err != nil {
			return fail(kerr.InvalidRequest, "KafkaQuota %s is invalid; correct or delete it first: %s", resource.Metadata.Name, err)
		}
	}
	want := quota.Merge(have, changes)
	switch {
	case maps.Equal(have, want):
	case len(want) == 0:
		err = w.Resources.Delete(ctx, meta.KindQuota, resource.Metadata.Name, resource.Metadata.UID)
	case resource != nil:
		var patch []byte
		if patch, err = configPatch(resource.Metadata.ResourceVersion, quotaConfigPatch(resource.Spec.Config, changes)); err == nil {
			_, err = w.Resources.Patch(ctx, meta.KindQuota, resource.Metadata.Name, patch)
		}
	case w.count >= limits.QuotaEntities:
		return fail(kerr.PolicyViolation, "There are %d KafkaQuota resources, which is the limit; remove some, or use a default.", w.count)
	default:
		resource = meta.NewKafkaConfig(meta.KindQuota, name)
		resource.Spec.Config = make(map[string]any, len(want))
		for key, value := range want {
			resource.Spec.Config[key] = quotaNumber(value)
		}
		if _, err = w.createConfig(ctx, resource); err == nil {
			w.count++
		}
	}
	if err == nil {
		w.written[entity] = want
	}
	return err
}

// quotaConfigPatch returns a merge patch of spec.config in which keys keep their spelling.
func quotaConfigPatch(spec map[string]any, changes map[string]*float64) map[string]any {
	spelling := map[string]string{}
	for written, value := range spec {
		if value != nil {
			spelling[quota.ConfigKey(meta.DottedConfigKey(written))] = written
		}
	}
	patch := make(map[string]any, len(changes))
	for key, value := range changes {
		if written, ok := spelling[key]; ok {
			key = written
		}
		if patch[key] = nil; value != nil {
			patch[key] = quotaNumber(*value)
		}
	}
	return patch
}

// quotaNumber keeps whole numbers from being written with an exponent.
func quotaNumber(value float64) any {
	if value == math.Trunc(value) && value < 1<<53 {
		return int64(value)
	}
	return value
}

// awaitWritten waits a moment for the changes to be in force. A stored change counts as accepted.
func (w *quotaWriter) awaitWritten(r *codec.Request) {
	if len(w.written) == 0 {
		return
	}
	// An image is published after each change of the quotas in force.
	await := w.shownBy(func(*meta.Image) bool {
		maps.DeleteFunc(w.written, func(entity quota.Entity, want map[string]float64) bool {
			return maps.Equal(w.Quotas.EntityQuotas(entity), want)
		})
		return len(w.written) == 0
	})
	w.awaitChange(r, storedChange{await: await})
}
