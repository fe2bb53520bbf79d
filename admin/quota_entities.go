package admin

import (
	"cmp"
	"maps"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth/quota"
	"kaas/internal/limits"
	"kaas/kube/rules"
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

// entityEdit changes the KafkaQuota of an entity, which is deleted with its last key.
func entityEdit(entity quota.Entity, changes map[string]*float64) *change.Edit {
	name := entity.String()
	return &change.Edit{Kind: meta.KindQuota, Name: name, Apply: func(before meta.Object) (meta.Object, error) {
		var have map[string]float64
		resource := meta.NewKafkaConfig(meta.KindQuota, name)
		if before != nil {
			resource = before.(*meta.KafkaConfig).Copy()
			values, err := resource.ConfigValues()
			if err == nil {
				_, have, err = quota.ParseConfig(name, values)
			}
			if err != nil {
				return nil, fail(kerr.InvalidRequest, "KafkaQuota %s is invalid; correct or delete it first: %s", resource.Metadata.Name, err)
			}
		}
		switch want := quota.Merge(have, changes); {
		case maps.Equal(have, want):
			return before, nil
		case len(want) == 0:
			return nil, nil
		}
		resource.Spec.Config = withQuotas(resource.Spec.Config, changes)
		isSet := make(map[string]bool, len(changes))
		for key, value := range changes {
			isSet[key] = value != nil
		}
		rules.NoteRequestedQuotas(resource, isSet)
		return resource, nil
	}}
}

// withQuotas returns spec.config after the changes. Its keys keep their spelling.
func withQuotas(spec map[string]any, changes map[string]*float64) map[string]any {
	spelling, next := map[string]string{}, map[string]any{}
	for written, value := range spec {
		if next[written] = value; value != nil {
			spelling[quota.ConfigKey(meta.DottedConfigKey(written))] = written
		}
	}
	for key, value := range changes {
		if written := cmp.Or(spelling[key], key); value == nil {
			delete(next, written)
		} else {
			next[written] = quotaNumber(*value)
		}
	}
	return next
}

// quotaNumber keeps whole numbers from being written with an exponent.
func quotaNumber(value float64) any {
	if value == math.Trunc(value) && value < 1<<53 {
		return int64(value)
	}
	return value
}
