package auth

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"kaas/auth/quota"
	"kaas/meta"
)

type quotaSpec struct {
	Producer   *float64 `json:"producerMaxByteRatePerBroker"`
	Consumer   *float64 `json:"consumerMaxByteRatePerBroker"`
	Percentage *float64 `json:"requestPercentage"`
	// Strimzi's names. Its byte rates are per broker, too.
	ProducerByteRate *float64 `json:"producerByteRate"`
	ConsumerByteRate *float64 `json:"consumerByteRate"`
	MutationRate     *float64 `json:"controllerMutationRate"`
}

// QuotasInForce are the override, else those of the spec.
func (u *User) QuotasInForce() map[string]float64 {
	if u.QuotaOverride != nil {
		return u.QuotaOverride
	}
	return u.Quotas
}

// HidesSpecQuotas reports whether an override keeps quotas of a resource's spec out of force.
func HidesSpecQuotas(resource *meta.KafkaUser) bool {
	if _, overridden := resource.Metadata.Annotations[meta.QuotaOverrideAnnotation]; !overridden {
		return false
	}
	quotas, override, err := ParseQuotas(resource)
	return err == nil && !maps.Equal(quotas, override) && len(quotas) > 0
}

// ParseQuotas reads what a resource says of quotas, in its spec and over it.
func ParseQuotas(resource *meta.KafkaUser) (quotas, override map[string]float64, err error) {
	if quotas, err = specQuotas(resource.Spec.Quotas); err == nil {
		override, err = ParseQuotaOverride(resource)
	}
	return quotas, override, err
}

func specQuotas(part map[string]any) (map[string]float64, error) {
	var spec quotaSpec
	if err := remarshal(part, &spec); err != nil {
		return nil, fmt.Errorf("spec.quotas: %w", err)
	}
	if spec.Producer != nil && spec.ProducerByteRate != nil || spec.Consumer != nil && spec.ConsumerByteRate != nil {
		return nil, errors.New("spec.quotas: a rate is given twice, as ByteRate and as MaxByteRatePerBroker; remove one")
	}
	spec.Producer, spec.Consumer = cmp.Or(spec.Producer, spec.ProducerByteRate), cmp.Or(spec.Consumer, spec.ConsumerByteRate)
	if spec.MutationRate != nil && *spec.MutationRate <= 0 {
		spec.MutationRate = nil // Strimzi allows 0, and it must not invalidate the user
	}
	var quotas map[string]float64
	for key, value := range map[string]*float64{
		quota.ProducerByteRate: spec.Producer, quota.ConsumerByteRate: spec.Consumer,
		quota.RequestPercentage: spec.Percentage, quota.ControllerMutationRate: spec.MutationRate,
	} {
		if value == nil {
			continue
		}
		if err := checkRate(key, *value); err != nil {
			return nil, fmt.Errorf("spec.quotas: %w", err)
		}
		if quotas == nil {
			quotas = map[string]float64{}
		}
		quotas[key] = *value
	}
	return quotas, nil
}

func checkRate(key string, value float64) error {
	if math.IsInf(value, 1) {
		return quota.CheckValue(key, value)
	}
	if !(value > 0) {
		return fmt.Errorf("%s is %v; it must be above 0", key, value)
	}
	return nil
}

// ParseQuotaOverride reads meta.QuotaOverrideAnnotation, which is there for hands to
// edit, too. nil: there is none.
func ParseQuotaOverride(resource *meta.KafkaUser) (map[string]float64, error) {
	text, ok := resource.Metadata.Annotations[meta.QuotaOverrideAnnotation]
	if !ok {
		return nil, nil
	}
	override := map[string]float64{}
	for part := range strings.SplitSeq(text, ",") {
		if err := readQuota(strings.TrimSpace(part), override); err != nil {
			return nil, fmt.Errorf("annotation %s: %w", meta.QuotaOverrideAnnotation, err)
		}
	}
	return override, nil
}

// readQuota takes one key=value into a map.
func readQuota(part string, into map[string]float64) error {
	key, text, ok := strings.Cut(part, "=")
	if !ok {
		return fmt.Errorf("%.100q is not key=value; remove the annotation to end the override", part)
	}
	key = strings.TrimSpace(key)
	switch key {
	case quota.ProducerByteRate, quota.ConsumerByteRate, quota.RequestPercentage, quota.ControllerMutationRate:
	default:
		return fmt.Errorf("%.100q is not a quota; valid keys are %s, %s, %s and %s", key,
			quota.ProducerByteRate, quota.ConsumerByteRate, quota.RequestPercentage, quota.ControllerMutationRate)
	}
	if _, twice := into[key]; twice {
		return errors.New(key + " is given twice")
	}
	value, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil {
		return fmt.Errorf("%s is %.100q, which is not a number", key, text)
	}
	into[key] = value
	return checkRate(key, value)
}

// FormatQuotaOverride writes what ParseQuotaOverride reads.
func FormatQuotaOverride(override map[string]float64) string {
	parts := make([]string, 0, len(override))
	for _, key := range slices.Sorted(maps.Keys(override)) {
		parts = append(parts, key+"="+strconv.FormatFloat(override[key], 'f', -1, 64))
	}
	return strings.Join(parts, ",")
}
