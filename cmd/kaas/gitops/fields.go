package gitops

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/internal/text"
	"kaas/kube/filestore/yamltext"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/registry/serde"
)

// Names of fields that get special treatment.
const (
	aclField        = "acl"
	keysField       = "authentication.scram"
	partitionsField = "partitions"
	referencesField = "references"
	// overriddenPrefix begins the quotas of a spec while those of a request are in force.
	overriddenPrefix = "quotas (overridden)."
	schemaField      = "schema"
	secretField      = "data"
)

// fieldKey names a field. A list without an order has a field for each item.
type fieldKey struct{ name, item string }

type fieldValue struct {
	text string
	// hidden values are compared and never shown.
	hidden bool
}

// fields is the meaning of a resource. Two resources have the same effect if their fields are equal.
// What has no effect, such as spec.replicas, is left out.
type fields map[fieldKey]fieldValue

func (f fields) set(name, value string) {
	if value != "" {
		f[fieldKey{name: name}] = fieldValue{text: value}
	}
}

func (f fields) setHidden(name string, value any) {
	f[fieldKey{name: name}] = fieldValue{jsonText(value), true}
}

func (f fields) addItem(name, item string) { f[fieldKey{name, item}] = fieldValue{text: item} }

// jsonText is for values that were read from YAML or JSON. It sorts the keys of mappings.
func jsonText(value any) string {
	encoded, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value)
	}
	return string(encoded)
}

func fieldsOf(object meta.Object) fields {
	f := fields{}
	f.addMetadata(object.Meta())
	switch o := object.(type) {
	case *meta.KafkaTopic:
		f.addTopic(o)
	case *meta.KafkaUser:
		f.addUser(o)
	case *meta.KafkaBrokerConfig:
		values, err := o.ConfigValues()
		f.addConfig(o.Spec.Config, values, err, config.AnyBrokerKey)
	case *meta.KafkaConfig:
		f.addNamedConfig(o)
	case *meta.KafkaSchema:
		f.addSchema(o)
	case *meta.Secret:
		f.addSecret(o)
	}
	if unresolved := meta.PartsOf(object).Unresolved; unresolved != nil {
		f.set("unresolved", strings.Join(*unresolved, ", "))
	}
	return f
}

func (f fields) addMetadata(m *meta.ObjectMeta) {
	for name, value := range m.Labels {
		if name != meta.ClusterLabel && name != meta.InternalLabel {
			f[fieldKey{name: "labels." + name}] = fieldValue{text: value}
		}
	}
	for name, value := range m.Annotations {
		if !strings.HasPrefix(name, "kaas.io/") && !strings.HasPrefix(name, "kubectl.kubernetes.io/") {
			f[fieldKey{name: "annotations." + name}] = fieldValue{text: value}
		}
	}
}

func (f fields) addTopic(topic *meta.KafkaTopic) {
	if count := partitionsOf(topic); count != nil {
		f.set(partitionsField, strconv.Itoa(int(*count)))
	}
	for _, volume := range topic.Spec.Storage.Volumes {
		f.addItem("storage.volumes", volume)
	}
	values, err := topic.ConfigOverrides()
	f.addConfig(topic.Spec.Config, values, err, config.TopicKey)
}

// partitionsOf returns nil if the count is left to a broker.
func partitionsOf(topic *meta.KafkaTopic) *int32 {
	if topic.Spec.Partitions == nil && topic.Status.PartitionCount > 0 {
		return &topic.Status.PartitionCount
	}
	return topic.Spec.Partitions
}

// addConfig takes the keys as they are written if they could not be read, which validation reports.
func (f fields) addConfig(written map[string]any, values map[string]string, err error, keyOf func(string) *config.Key) {
	if err != nil {
		values = make(map[string]string, len(written))
		for name, value := range written {
			values[name] = jsonText(value)
		}
	}
	for name, value := range values {
		key := keyOf(name)
		if key != nil {
			value = key.Canonical(value)
		}
		if name == "cleanup.policy" || name == "log.cleanup.policy" {
			value = strings.Join(slices.Compact(slices.Sorted(strings.SplitSeq(value, ","))), ",")
		}
		// A slip may have joined a password to its key, or put one into a URL.
		hidden := isSensitive(name, key) || text.RedactSetting(name, value) != value
		f[fieldKey{name: "config." + yamltext.FirstWord(name)}] = fieldValue{value, hidden}
	}
}

// isSensitive judges an unknown key, which is nil, by its name.
func isSensitive(name string, key *config.Key) bool {
	if key != nil {
		return key.Sensitive()
	}
	return meta.IsCredentialKey(name)
}

func (f fields) addNamedConfig(c *meta.KafkaConfig) {
	values, err := c.ConfigValues()
	keys := config.GroupKeys
	if c.Kind == meta.KindClientMetrics {
		keys = config.ClientMetricsKeys
	}
	if c.Kind == meta.KindQuota && err == nil {
		if _, rates, err := quota.ParseConfig(c.KafkaName(), values); err == nil {
			f.addRates("config.", rates)
			return
		}
	}
	f.addConfig(c.Spec.Config, values, err, keys.Key)
}

func (f fields) addRates(prefix string, rates map[string]float64) {
	for name, rate := range rates {
		f.set(prefix+name, strconv.FormatFloat(rate, 'f', -1, 64))
	}
}

func (f fields) addUser(user *meta.KafkaUser) {
	login, _ := user.Spec.Authentication["type"].(string)
	if login == "tls-external" {
		login = auth.TypeTLS
	}
	f.set("authentication.type", login)
	if name, key, explicit := rules.PasswordSecret(user); explicit {
		f.set("authentication.password", fmt.Sprintf("key %s of Secret %s", key, name))
	}
	if hasKeys(user) {
		f.setHidden(keysField, user.Spec.Authentication["scram"])
	}
	parsed, err := parseRights(user)
	if err != nil {
		f.set("authorization", string(user.Spec.Authorization))
		f.set("quotas", jsonText(user.Spec.Quotas))
		return
	}
	if parsed.QuotaOverride, err = auth.ParseQuotaOverride(user); err != nil {
		f.set("annotations."+meta.QuotaOverrideAnnotation, user.Metadata.Annotations[meta.QuotaOverrideAnnotation])
	}
	f.addRates("quotas.", parsed.QuotasInForce())
	if parsed.QuotaOverride != nil {
		f.addRates(overriddenPrefix, parsed.Quotas)
	}
	for _, b := range parsed.Bindings() {
		f.addItem(aclField, fmt.Sprintf("%v %v on %v %v %q from %s",
			b.Permission, b.Operation, b.Resource.Pattern, b.Resource.Type, b.Resource.Name, b.Host))
	}
}

func hasKeys(user *meta.KafkaUser) bool { return user.Spec.Authentication["scram"] != nil }

// parseRights reads the ACLs and quotas. It leaves out the login, of which a broker shows only a part.
func parseRights(user *meta.KafkaUser) (*auth.User, error) {
	rights := *user
	rights.Spec.Authentication, rights.Spec.Unresolved = nil, nil
	return auth.ParseUser(&rights)
}

func (f fields) addSchema(schema *meta.KafkaSchema) {
	spec := schema.Spec
	f.set("type", cmp.Or(spec.Type, "AVRO"))
	f.set("compatibility", spec.Compatibility)
	f.set("compatibilityPolicy", spec.CompatibilityPolicy)
	for _, to := range spec.References {
		version := "latest"
		if to.Version > 0 {
			version = strconv.Itoa(int(to.Version))
		}
		f.addItem(referencesField, fmt.Sprintf("%q is subject %q, version %s", to.Name, to.Subject, version))
	}
	source := strings.ReplaceAll(strings.TrimPrefix(spec.Schema, text.ByteOrderMark), "\r\n", "\n")
	f.set(schemaField, serde.Indented(strings.TrimSpace(source)))
}

func (f fields) addSecret(secret *meta.Secret) {
	values := map[string]string{}
	for _, part := range []map[string]any{secret.Data, secret.StringData} {
		for key := range part {
			value, _ := secret.Value(key)
			values[key] = strconv.Quote(value) // it need not be UTF-8
		}
	}
	f.setHidden(secretField, values)
}
