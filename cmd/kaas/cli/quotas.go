package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/auth"
	"kaas/auth/quota"
)

// QuotaEntity has a name for some of the types user, client-id and ip. nil is the type's default.
type QuotaEntity map[string]*string

type quotaDescription struct {
	Entity QuotaEntity        `json:"entity"`
	Values map[string]float64 `json:"values"`
}

func (e QuotaEntity) String() string {
	var parts []string
	for _, kind := range slices.Backward(slices.Sorted(maps.Keys(e))) {
		parts = append(parts, kind+"="+quota.Named(*cmp.Or(e[kind], new(""))).Shown())
	}
	return strings.Join(parts, ",")
}

// quotasOf returns the entities that have the filter's parts, and if strict no others.
func (s *Session) quotasOf(ctx context.Context, filter QuotaEntity, strict bool) ([]quotaDescription, error) {
	var components []kadm.DescribeClientQuotaComponent
	for kind, name := range filter {
		component := kadm.DescribeClientQuotaComponent{Type: kind, MatchName: name}
		if name == nil {
			component.MatchType = 1 // the default
		}
		components = append(components, component)
	}
	described, err := s.admin.DescribeClientQuotas(ctx, strict, components)
	list := []quotaDescription{}
	for _, d := range described {
		q := quotaDescription{QuotaEntity{}, map[string]float64{}}
		for _, part := range d.Entity {
			q.Entity[part.Type] = part.Name
		}
		for _, v := range d.Values {
			q.Values[v.Key] = v.Value
		}
		list = append(list, q)
	}
	slices.SortFunc(list, func(a, b quotaDescription) int { return strings.Compare(a.Entity.String(), b.Entity.String()) })
	return list, failure("quotas", "", err, "")
}

// ListQuotas prints the quotas of the entities that have the filter's parts.
func (s *Session) ListQuotas(ctx context.Context, filter QuotaEntity) error {
	list, err := s.quotasOf(ctx, filter, false)
	if err != nil {
		return err
	}
	return s.print(list, quotaTable(list))
}

func quotaTable(list []quotaDescription) table {
	rows := table{heading: "ENTITY QUOTA VALUE"}
	for _, q := range list {
		for _, key := range slices.Sorted(maps.Keys(q.Values)) {
			rows.add(q.Entity.String(), key, strconv.FormatFloat(q.Values[key], 'f', -1, 64))
		}
	}
	return rows
}

// SetQuotas takes settings as key=number, and keeps the entity's other quotas.
func (s *Session) SetQuotas(ctx context.Context, entity QuotaEntity, settings []string) error {
	var changes []kadm.AlterClientQuotaOp
	for _, setting := range settings {
		key, text, _ := strings.Cut(setting, "=")
		value, err := strconv.ParseFloat(text, 64)
		if math.IsInf(value, 1) {
			return fmt.Errorf("a quota must be finite; got %q. To lift a limit, use kaas quotas delete", setting)
		}
		if err != nil || key == "" || !(value > 0) {
			return fmt.Errorf("a quota is a key and a positive number without a unit, such as producer_byte_rate=1048576; got %q", setting)
		}
		changes = append(changes, kadm.AlterClientQuotaOp{Key: key, Value: value})
	}
	return s.alterQuotas(ctx, entity, changes, func() (string, error) { return "set", nil })
}

// DeleteQuotas removes some quotas of exactly this entity, or without keys all. One that is not set is an error.
func (s *Session) DeleteQuotas(ctx context.Context, entity QuotaEntity, keys []string) error {
	found, err := s.quotasOf(ctx, entity, true)
	if err != nil {
		return err
	} else if len(found) == 0 {
		return fmt.Errorf("%v has no quotas; see kaas quotas list", entity)
	}
	if len(keys) == 0 {
		keys = slices.Collect(maps.Keys(found[0].Values))
	}
	var changes []kadm.AlterClientQuotaOp
	for _, key := range distinct(keys) {
		if _, set := found[0].Values[key]; !set {
			return fmt.Errorf("%v has no quota %s; see kaas quotas list", entity, key)
		}
		changes = append(changes, kadm.AlterClientQuotaOp{Key: key, Remove: true})
	}
	return s.alterQuotas(ctx, entity, changes, func() (string, error) {
		return s.deletionResult(ctx, entity, keys, found[0].Values)
	})
}

// quotaDeletionWait is how long a broker may take to show that quotas were deleted.
const quotaDeletionWait = 5 * time.Second

// deletionResult looks at what is in force after a deletion. When the last key of an override goes,
// the quotas of the user's manifest apply again.
func (s *Session) deletionResult(ctx context.Context, entity QuotaEntity, keys []string, before map[string]float64) (string, error) {
	for deadline := time.Now().Add(quotaDeletionWait); ; {
		found, err := s.quotasOf(ctx, entity, true)
		switch {
		case err != nil:
			return "", fmt.Errorf("the deletion was accepted, but its result is not known: %w", err)
		case len(found) == 0:
			return "deleted", nil
		}
		now := found[0].Values
		switch {
		case !maps.Equal(now, before) && len(distinct(keys)) < len(before):
			return "deleted", nil
		case !maps.Equal(now, before):
			return "reset to those of its manifest: " + auth.FormatQuotaOverride(now), nil
		case time.Now().After(deadline) || !pause(ctx):
			return "", fmt.Errorf("the deletion was accepted, but %v still has %s; see whether a manifest sets that",
				entity, auth.FormatQuotaOverride(now))
		}
	}
}

func (s *Session) alterQuotas(ctx context.Context, entity QuotaEntity, changes []kadm.AlterClientQuotaOp, result func() (string, error)) error {
	entry := kadm.AlterClientQuotaEntry{Ops: changes}
	for kind, name := range entity {
		entry.Entity = append(entry.Entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: name})
	}
	return s.changeEach("quotas of", []string{entity.String()}, func(name string) (string, error) {
		altered, err := s.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{entry})
		if err != nil || len(altered) != 1 {
			return "", failure("quotas of", name, cmp.Or(err, answered(false)), "")
		}
		if err := failure("quotas of", name, altered[0].Err, altered[0].ErrMessage); err != nil {
			return "", err
		}
		return result()
	})
}

// Check reports an entity that cannot have quotas.
func (e QuotaEntity) Check() error {
	if _, byAddress := e["ip"]; byAddress && len(e) > 1 {
		return errors.New("a quota of an IP address cannot also name a user or a client id")
	}
	if len(e) == 0 {
		return errors.New("say whose quotas are meant: --user, --client-id, --ip, or their --default- forms")
	}
	return nil
}
