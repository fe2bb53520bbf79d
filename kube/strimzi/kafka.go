package strimzi

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"kaas/internal/text"
	"kaas/kube/filestore"
	"kaas/meta"
	"kaas/meta/config"
)

const (
	authorizerSetting = "the Helm value authorization.enabled or the key authorizer.class.name"
	// inBrokerConfig is where the settings go that a broker reads only at its start.
	inBrokerConfig = "in the Helm value config or in server.properties"
)

// convertKafka turns the settings of a Kafka resource that can change at run time into a
// KafkaBrokerConfig. It reports every other field.
func (r *resource) convertKafka() {
	r.Kind, r.namespace = kindKafka, at[string](r.Tree, "metadata", "namespace")
	kafka := at[map[string]any](r.Tree, "spec", "kafka")
	if kafka == nil || !meta.IsResourceName(r.cluster) {
		r.reportf(Error, "", "a Kafka resource needs a valid metadata.name and spec.kafka")
		return
	}
	for _, name := range slices.Sorted(maps.Keys(r.Tree)) {
		if !slices.Contains([]string{"apiVersion", "kind", "metadata", "spec", "status"}, name) {
			r.reportOtherField(name, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(at[map[string]any](r.Tree, "spec"))) {
		if name != "kafka" {
			r.reportOtherField("spec."+name, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(kafka)) {
		switch field := "spec.kafka." + name; name {
		case "config":
			r.convertBrokerConfig(kafka[name])
		case "listeners":
			r.reportListeners(kafka[name])
		case "authorization":
			r.reportAuthorization(kafka[name])
		case "tieredStorage":
			r.reportf(Warning, field, "not converted: kaas runs no plug-in and cannot read its segments; set objectStorage.url to an empty prefix, and objectStorage.tiering, in the Helm values")
		case "quotas":
			r.reportf(Warning, field, "kaas has no quota plug-ins; set quotas in KafkaUser resources")
		case "replicas":
			r.reportf(Note, field, "no effect: kaas keeps one copy, on its volume")
		case "storage", "resources", "template":
			r.reportf(Note, field, "not converted: set it in the Helm values")
		default:
			r.reportOtherField(field, name)
		}
	}
}

// unusedKafkaFields are fields of spec and spec.kafka about the JVM and Strimzi's own components.
var unusedKafkaFields = []string{
	"zookeeper", "entityOperator", "topicOperator", "clusterCa", "clientsCa", "cruiseControl", "kafkaExporter", "jmxTrans", "maintenanceTimeWindows",
	"version", "metadataVersion", "image", "rack", "brokerRackInitImage", "livenessProbe", "readinessProbe", "jvmOptions", "jmxOptions", "metrics", "metricsConfig", "logging",
}

func (r *resource) reportOtherField(field, name string) {
	if slices.Contains(unusedKafkaFields, name) {
		r.reportf(Note, field, "no effect in kaas")
	} else if meant := meta.Nearest(name, "config", "listeners", "authorization"); meant != "" {
		r.reportf(Error, field, "unknown field (did you mean spec.kafka.%s?)", meant)
	} else if config.BrokerKey(name) != nil {
		r.reportf(Error, field, "unknown field (did you mean spec.kafka.config.%s?)", name)
	} else {
		r.reportf(Warning, field, "dropped this unknown field")
	}
}

func (r *resource) reportListeners(value any) {
	listeners, ok := value.([]any)
	if !ok {
		r.reportf(Warning, "spec.kafka.listeners", "not converted: declare the listeners and their authentication in the Helm values")
	}
	for i, listener := range listeners {
		field := fmt.Sprintf("spec.kafka.listeners[%d]", i)
		r.reportf(Note, field, "not converted: declare the %s listener %s on port %v in the Helm value listeners", at[string](listener, "type"), at[string](listener, "name"), valueAt(listener, "port"))
		if tls := valueAt(listener, "tls"); tls != nil && tls != false {
			r.reportf(Warning, field+".tls", "give the listener tls.secretName or tls.issuerRef in the Helm values; otherwise connections are not encrypted")
		}
		if kind := at[string](listener, "authentication", "type"); kind == "scram-sha-512" || kind == "tls" || kind == "oauth" {
			r.reportf(Warning, field+".authentication", "give the listener authentication: %s in the Helm values; otherwise nobody has to log in", kind)
		} else if valueAt(listener, "authentication") != nil {
			r.reportf(Warning, field+".authentication", "kaas has no logins of the type %q; give the listener another authentication in the Helm values", kind)
		}
		if valueAt(listener, "networkPolicyPeers") != nil {
			r.reportf(Warning, field+".networkPolicyPeers", "not converted: copy it to the listener in the Helm values, and set networkPolicy.enabled")
		}
		for _, name := range slices.Sorted(maps.Keys(at[map[string]any](listener, "configuration"))) {
			r.reportf(Warning, field+".configuration."+name, "not converted")
		}
	}
}

func (r *resource) reportAuthorization(authorization any) {
	const field = "spec.kafka.authorization"
	if kind := at[string](authorization, "type"); kind == "simple" {
		r.reportf(Warning, field, "set %s, or everybody may do everything", authorizerSetting)
	} else if authorization != nil {
		r.reportf(Warning, field, "kaas has no authorizer of the type %q; write its rules as ACLs of KafkaUsers and set %s", kind, authorizerSetting)
	}
	var principals []string
	for _, user := range at[[]any](authorization, "superUsers") {
		principals = append(principals, fmt.Sprint("User:", user))
	}
	if principals != nil {
		r.reportf(Warning, field+".superUsers", "list %s in the Helm value authorization.superUsers or the key super.users", strings.Join(principals, ";"))
	}
}

func (r *resource) convertBrokerConfig(written any) {
	const field = "spec.kafka.config"
	name := meta.NewKafkaBrokerConfig(nil).Metadata.Name
	if r.conversion.ClusterLabel {
		name = r.cluster + "-" + name
	}
	object, _, err := filestore.Document{APIVersion: meta.APIVersion, Kind: meta.KindBrokerConfig, Tree: map[string]any{
		"metadata": map[string]any{"name": name, "namespace": r.namespace}, "spec": map[string]any{"config": written},
	}}.Decode()
	var values map[string]string
	if err == nil {
		values, err = object.(*meta.KafkaBrokerConfig).ConfigValues()
	}
	if err != nil {
		r.reportf(Error, field, "%v", err)
		return
	}
	r.useMilliseconds(values)
	carried := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if r.carries(field+"."+key, key, values[key]) {
			carried[key] = values[key]
		}
	}
	if err := config.DefaultBroker().CheckDynamic(config.ForCluster, carried); err != nil {
		r.reportf(Error, field, "%v", err)
	}
	if len(carried) == 0 {
		return
	}
	spec := &object.(*meta.KafkaBrokerConfig).Spec
	spec.Config = map[string]any{}
	for key, value := range carried {
		spec.Config[key] = value
	}
	r.object = object
	r.convertMetadata()
}

// coarseKeys are read only at the start, but have a synonym in milliseconds that a
// KafkaBrokerConfig can hold. They are in Kafka's order of precedence.
var coarseKeys = []struct {
	name, synonym string
	unitMs        int64
}{
	{"log.retention.minutes", "log.retention.ms", 60_000},
	{"log.retention.hours", "log.retention.ms", 3_600_000},
	{"log.roll.hours", "log.roll.ms", 3_600_000},
	{"log.roll.jitter.hours", "log.roll.jitter.ms", 3_600_000},
	{"log." + timestampDifferenceKey, "log.message.timestamp.before.max.ms", 1},
	{"log." + timestampDifferenceKey, "log.message.timestamp.after.max.ms", 1},
}

func (r *resource) useMilliseconds(values map[string]string) {
	written := maps.Clone(values)
	for _, key := range coarseKeys {
		text, ok := written[key.name]
		if !ok {
			continue
		}
		delete(values, key.name)
		field := "spec.kafka.config." + key.name
		n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		if err != nil || n > math.MaxInt64/key.unitMs {
			r.reportf(Error, field, "%q is not a whole number in the range of this key", text)
		} else if _, set := values[key.synonym]; set {
			r.reportf(Note, field, "dropped: another key sets %s and takes precedence", key.synonym)
		} else {
			values[key.synonym] = strconv.FormatInt(max(max(n, -1)*key.unitMs, -1), 10)
		}
	}
}

// carries reports whether a setting goes into the KafkaBrokerConfig, and says why if it does not.
func (r *resource) carries(field, name, value string) bool {
	if strings.Contains(value, "${") || strings.HasPrefix(name, "config.providers") {
		r.reportf(Warning, field, "not converted: it depends on a configuration provider; set it %s", inBrokerConfig)
		return false
	}
	key := config.BrokerKey(name)
	why, inert := config.InertKey(name)
	if key != nil {
		why, inert = key.Why, key.Standing == config.NoEffect || key.Standing == config.Later
	}
	switch {
	case key != nil && key.Standing == config.Honoured && key.Changeable() && !config.IsListenerKey(name):
		return true
	case key != nil && key.Standing == config.Honoured && key.Validate(value) == nil:
		if key.Sensitive() {
			r.reportf(Warning, field, "a broker reads it at its start; set it %s", inBrokerConfig)
		} else if value != key.Default {
			r.reportf(Warning, field, "a broker reads it at its start; set %s=%s %s", name, text.RedactSetting(name, value), inBrokerConfig)
		}
		return false
	}
	// The broker's own check knows which settings must not be ignored.
	_, _, err := config.LoadBroker(nil, nil, []string{name + "=" + value})
	switch {
	case err != nil && !inert && (key == nil || key.Standing == config.Honoured && key.Type != config.String && key.Type != config.List):
		r.reportf(Error, field, "%s", strings.ReplaceAll(err.Error(), " (--override)", ""))
	case err != nil && key == nil:
		r.reportf(Warning, field, "dropped, so what it asks for is not enforced: %s", why)
	case err != nil:
		r.reportf(Warning, field, "dropped: %s", strings.ReplaceAll(err.Error(), " (--override)", ""))
	case inert || key != nil:
		r.reportf(Note, field, "no effect: %s", why)
	default:
		r.reportf(Warning, field, "dropped: kaas does not know this key%s", suggestion(name, config.BrokerKeys()))
	}
	return false
}
