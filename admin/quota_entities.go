package admin

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth/quota"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/internal/parallel"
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
}

// quotaEdit is the entry of a request for one KafkaQuota.
type quotaEdit struct {
	entry   int // its position in the request
	entity  quota.Entity
	changes map[string]*float64

	// The rest is set by each attempt.
	resource *meta.KafkaConfig // nil: there is none yet
	want     map[string]float64
	err      error
}

// alterAll carries out edits of different entities, and sets their errors.
func (w *quotaWriter) alterAll(edits []*quotaEdit) {
	ctx, cancel := w.storeContext(w.request, noTimeout)
	defer cancel()
	for attempts := 1; len(edits) > 0; attempts++ {
		w.callStore(func() { w.attempt(ctx, edits) })
		edits = slices.DeleteFunc(slices.Clone(edits), func(e *quotaEdit) bool { return !changedMeanwhile(e.err) })
		if len(edits) > 0 && !w.retryConflict(ctx, attempts) {
			return
		}
		w.byName = nil
	}
}

func changedMeanwhile(err error) bool {
	return errors.Is(err, meta.ErrConflict) || errors.Is(err, meta.ErrAlreadyExists) || errors.Is(err, meta.ErrNotFound)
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

// parallelQuotaPatches are in flight at a time. The file store makes a batch of the writes that wait.
const parallelQuotaPatches = 16

// attempt writes all deletions as one batch and all new resources as another. They then share the
// sync of their directory, and come into force together.
func (w *quotaWriter) attempt(ctx context.Context, edits []*quotaEdit) {
	var deletions, creations, patches []*quotaEdit
	for _, e := range edits {
		var have map[string]float64
		if have, e.err = w.read(ctx, e); e.err != nil {
			continue
		}
		e.want = quota.Merge(have, e.changes)
		switch {
		case maps.Equal(have, e.want):
		case len(e.want) == 0:
			deletions = append(deletions, e)
		case e.resource == nil:
			creations = append(creations, e)
		default:
			patches = append(patches, e)
		}
	}
	for i, err := range parallel.Map(len(patches), parallelQuotaPatches, func(i int) error { return w.patch(ctx, patches[i]) }) {
		patches[i].err = err
	}
	w.deleteQuotas(ctx, deletions)
	w.createQuotas(ctx, creations)
}

// read sets the resource of an edit, and returns its quotas.
func (w *quotaWriter) read(ctx context.Context, e *quotaEdit) (have map[string]float64, err error) {
	name := e.entity.String()
	if e.resource, err = w.find(ctx, name); e.resource == nil || err != nil {
		return nil, err
	}
	config, err := e.resource.ConfigValues()
	if err == nil {
		_, have, err = quota.ParseConfig(name, config)
	}
	if err != nil {
		return nil, fail(kerr.InvalidRequest, "KafkaQuota %s is invalid; correct or delete it first: %s", e.resource.Metadata.Name, err)
	}
	return have, nil
}

func (w *quotaWriter) patch(ctx context.Context, e *quotaEdit) error {
	changes := quotaConfigPatch(e.resource.Spec.Config, e.changes)
	next := e.resource.Copy()
	next.Spec.Config = patchedConfig(next.Spec.Config, changes)
	if w.giveStatus(next, next.Metadata.Generation+1) {
		_, err := w.Resources.UpdateWithStatus(ctx, next)
		return err
	}
	patch, err := configPatch(e.resource.Metadata.ResourceVersion, changes)
	if err == nil {
		_, err = w.Resources.Patch(ctx, meta.KindQuota, e.resource.Metadata.Name, patch)
	}
	return err
}

func (w *quotaWriter) deleteQuotas(ctx context.Context, edits []*quotaEdit) {
	deletions := make([]meta.Deletion, len(edits))
	for i, e := range edits {
		deletions[i] = meta.Deletion{Kind: meta.KindQuota, Name: e.resource.Metadata.Name, UID: e.resource.Metadata.UID}
	}
	for i, err := range w.Resources.DeleteAll(ctx, deletions) {
		if edits[i].err = err; err == nil {
			w.count--
		}
	}
}

func (w *quotaWriter) createQuotas(ctx context.Context, edits []*quotaEdit) {
	room := min(max(limits.QuotaEntities-w.count, 0), len(edits))
	for _, e := range edits[room:] {
		e.err = tooManyQuotas(w.count + room)
	}
	resources := make([]*meta.KafkaConfig, room)
	for i, e := range edits[:room] {
		resources[i] = w.newQuota(e)
	}
	for i, result := range w.createConfigs(ctx, resources) {
		edits[i].err = result.Err
	}
}

func tooManyQuotas(count int) *failure {
	return fail(kerr.PolicyViolation, "There are %d KafkaQuota resources, which is the limit; remove some, or use a default.", count)
}

// newQuota returns the resource for an entity that has none.
func (w *quotaWriter) newQuota(e *quotaEdit) *meta.KafkaConfig {
	resource := meta.NewKafkaConfig(meta.KindQuota, e.entity.String())
	resource.Spec.Config = make(map[string]any, len(e.want))
	for key, value := range e.want {
		resource.Spec.Config[key] = quotaNumber(value)
	}
	w.giveStatus(resource, 1)
	return resource
}

// giveStatus sets the status that the reconciler would give a valid resource, which saves a second
// write of its file. The reconciler still judges it, and corrects the status if another resource has
// taken the entity meanwhile. An API server takes no status together with a spec.
func (w *quotaWriter) giveStatus(resource *meta.KafkaConfig, generation int64) (given bool) {
	values, err := resource.ConfigValues()
	if err == nil {
		_, _, err = quota.ParseConfig(resource.KafkaName(), values)
	}
	if err != nil || w.RemoteStore || len(resource.Unresolved()) > 0 {
		return false
	}
	resource.Status = meta.AcceptedConfigStatus(values).Stamped(time.Now(), generation, resource.Status.Conditions)
	return true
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
func (w *quotaWriter) awaitWritten(edits []*quotaEdit) {
	written := slices.DeleteFunc(slices.Clone(edits), func(e *quotaEdit) bool { return e.err != nil })
	if len(written) == 0 {
		return
	}
	// An image is published after each change of the quotas in force.
	await := w.shownBy(func(*meta.Image) bool {
		written = slices.DeleteFunc(written, func(e *quotaEdit) bool {
			return maps.Equal(w.Quotas.EntityQuotas(e.entity), e.want)
		})
		return len(written) == 0
	})
	w.awaitChange(w.request, storedChange{await: await})
}
