package rules

import (
	"errors"
	"strings"

	"kaas/auth/quota"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/config"
)

// These are the rules of the kinds that hold only configuration: of brokers, groups, client metrics
// and quotas.
var configRules = []rule{hasItsName, isResolved, brokerExists, valuesAreValid, quotaFits, noteValuesInForce}

var configDeletionRules = []rule{noteValuesInForce}

// ConfigResource is a resource of one of those kinds.
type ConfigResource interface {
	meta.Object
	ConfigValues() (map[string]string, error)
	ConfigStatus() *meta.ConfigStatus
}

// brokerExists lets a stored manifest be one for another broker, which this one leaves alone.
func brokerExists(d *decision) *Refusal {
	resource := As[*meta.KafkaBrokerConfig](d.After)
	if resource == nil || resource.Spec.BrokerID == nil || d.Source == File {
		return nil
	}
	if id := *resource.Spec.BrokerID; id < 0 || id != d.config().NodeID && !d.Kubernetes {
		return &Refusal{Rule: UnknownBroker}
	}
	return nil
}

func valuesAreValid(d *decision) *Refusal {
	values, err := d.After.(ConfigResource).ConfigValues()
	if err != nil {
		return because(InvalidConfig, err)
	}
	if refusal := d.checkValues(values); refusal != nil {
		return refusal
	}
	if d.CheckValues != nil {
		err = d.CheckValues(d.After, values)
	}
	for key, value := range values {
		values[key] = strings.TrimSpace(value)
	}
	d.Accepted.Config = values
	return because(InvalidConfig, err)
}

// checkValues returns InvalidSetting where Kafka takes the request for the fault, and not the value.
func (d *decision) checkValues(values map[string]string) *Refusal {
	var err error
	switch d.After.ResourceKind() {
	case meta.KindBrokerConfig:
		err = d.config().CheckDynamic(LayerOf(d.After), values)
		if _, unknown := errors.AsType[config.UnknownKeyError](err); !unknown {
			return because(InvalidSetting, err)
		}
	case meta.KindGroupConfig:
		err = config.GroupKeys.Check(d.config(), values)
	case meta.KindClientMetrics:
		err = config.ClientMetricsKeys.Check(d.config(), values)
	case meta.KindQuota:
		_, _, err = quota.ParseConfig(d.After.KafkaName(), values)
	default:
		panic("BUG: no rules for the kind " + d.After.ResourceKind())
	}
	if _, ofRequest := errors.AsType[*config.RequestError](err); ofRequest {
		return because(InvalidSetting, err)
	}
	return because(InvalidConfig, err)
}

// LayerOf returns the layer of the brokers' configuration that a KafkaBrokerConfig sets.
func LayerOf(brokerConfig meta.Object) config.Layer {
	if brokerConfig.KafkaName() == "" {
		return config.ForCluster
	}
	return config.ForBroker
}

func quotaFits(d *decision) *Refusal {
	if d.Before != nil || d.After.ResourceKind() != meta.KindQuota || d.Quotas == nil {
		return nil
	}
	if count := d.Quotas(); count >= limits.QuotaEntities {
		return &Refusal{Rule: TooManyQuotas, Have: int64(count)}
	}
	return nil
}

func noteValuesInForce(d *decision) *Refusal {
	if d.Before != nil {
		d.HadConfig = d.Before.(ConfigResource).ConfigStatus().Config
	}
	return nil
}

// ValuesOf returns spec.config under dotted keys. It is empty for nil, and for a spec that cannot
// be read, which Decide refuses.
func ValuesOf(object meta.Object) (values map[string]string) {
	switch o := object.(type) {
	case *meta.KafkaTopic:
		values, _ = o.ConfigOverrides()
	case ConfigResource:
		values, _ = o.ConfigValues()
	}
	return values
}

// ValueChange is what turns one set of values into another. It has nil for a key that is removed.
func ValueChange(have, want map[string]string) map[string]*string {
	change := map[string]*string{}
	for key := range have {
		if _, stays := want[key]; !stays {
			change[key] = nil
		}
	}
	for key, value := range want {
		if before, was := have[key]; !was || before != value {
			change[key] = &value
		}
	}
	return change
}
