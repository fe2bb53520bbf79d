package config

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// Warning is one line for the operator about settings that do nothing.
type Warning struct {
	// Keys are the keys that the line is about, sorted.
	Keys []string
	// Message names them and says why they do nothing.
	Message string
}

const unknownKeyPrefix = "unknown configuration key "

// IsUnknownKey reports whether the warning is about a key that neither kaas nor Kafka has.
func (w Warning) IsUnknownKey() bool { return strings.HasPrefix(w.Message, unknownKeyPrefix) }

// LoadBroker reads properties files (in order), then the KAFKA_ variables of
// env (as os.Environ returns it), then overrides ("key=value"); what comes
// later wins. The error of a bad value names the key, the value and what is
// allowed; nothing has been touched then. A setting that kaas cannot apply is an
// error too if the broker would be less protected, or keep less data, without it,
// and so is the configuration of one node of a larger Kafka cluster.
func LoadBroker(files, env, overrides []string) (*Broker, []Warning, error) {
	return loadBelow("", files, env, overrides)
}

func loadBelow(root containerRoot, files, env, overrides []string) (*Broker, []Warning, error) {
	return loadWith(nil, root, files, env, overrides)
}

// loadWith takes the value of a key that is not set from defaults.
func loadWith(
	defaults map[string]string, root containerRoot, files, env, overrides []string,
) (*Broker, []Warning, error) {
	in, image, err := imageInput(root, files, env, overrides)
	if err != nil {
		return nil, nil, err
	}
	for key, value := range defaults {
		if _, isSet := in.values[key]; !isSet {
			in.set(key, value, "the default of this mode")
		}
	}
	in.resolveReferences()
	b, warnings, err := build(in)
	if err != nil {
		return nil, nil, in.explain(err)
	}
	b.image = image
	return b, warnings, nil
}

// DefaultBroker is the configuration when nothing is set: a new one each time.
func DefaultBroker() *Broker {
	b := *defaultBroker()
	b.dynamic = &dynamicState{}
	return &b
}

var defaultBroker = sync.OnceValue(func() *Broker {
	b, _, err := build(newInput(nil))
	if err != nil {
		panic("the defaults of the broker's keys do not pass their own checks: " + err.Error())
	}
	return b
})

// build types and checks the settings.
func build(in *input) (*Broker, []Warning, error) {
	b := &Broker{set: make(map[string]string, len(in.values)), dynamic: &dynamicState{}}
	b.ListenersAbsent = !in.has(listenersKey)
	if err := in.deriveKeys(); err != nil {
		return nil, nil, err
	}
	b.LoopbackByDefault = in.onlyLoopback
	if err := b.takeKnownKeys(in); err != nil {
		return nil, nil, err
	}
	if err := b.fill(); err != nil {
		return nil, nil, err
	}
	b.addIOThreads(in)
	if err := b.checkObjectStorage(); err != nil {
		return nil, nil, err
	}
	if err := b.checkTiering(in); err != nil {
		return nil, nil, err
	}
	if err := b.checkOtherNodes(in); err != nil {
		return nil, nil, err
	}
	dropped, err := b.fillListeners()
	if err != nil {
		return nil, nil, err
	}
	if err := b.fillSchemaListeners(); err != nil {
		return nil, nil, err
	}
	b.deriveFromImages(in)
	if err := b.takeListenerKeys(in); err != nil {
		return nil, nil, err
	}
	if err := b.fillMechanisms(in); err != nil {
		return nil, nil, err
	}
	if err := b.checkIgnored(in); err != nil {
		return nil, nil, err
	}
	imageWarnings, err := b.fillFromImageVariables(in.env)
	if err != nil {
		return nil, nil, err
	}
	return b, slices.Concat(b.ignoredWarnings(in, dropped), in.warnings, in.zooKeeperWarnings(), imageWarnings, b.clientAuthWarnings(), b.securityWarnings()), nil
}

// takeKnownKeys checks the value of every key that has a row, and stores it in b.set.
func (b *Broker) takeKnownKeys(in *input) error {
	for _, name := range in.keys() {
		k, value := BrokerKey(name), in.values[name]
		if k == nil || isTLSOrSASLKey(name) {
			continue // see takeListenerKeys
		}
		if err := in.unresolved[name]; err != nil {
			// Earlier releases ignored num.io.threads, and started with such a value.
			if k.Standing == NoEffect || name == ioThreadsKey {
				continue
			}
			return err
		}
		if err := k.Validate(value); err != nil {
			return err
		}
		if name == "broker.id" && value == "-1" {
			continue // Kafka's way to say that it is not set
		}
		b.set[name] = value
	}
	return nil
}

// ignoredWarnings returns a line for each unknown key, and one line for all known keys that have
// no effect. dropped are the listeners of a KRaft controller.
func (b *Broker) ignoredWarnings(in *input, dropped []string) []Warning {
	var warnings []Warning
	without := make(map[string][]string) // reason -> keys
	for _, name := range in.keys() {
		why, known := b.whyIgnored(in, name)
		switch {
		case !known:
			message := unknownKeyPrefix + in.describe(name) + ": it has no effect"
			if meant := meantKey(name, in.values[name]); meant != "" {
				message += fmt.Sprintf(" (did you mean %s?)", meant)
			}
			warnings = append(warnings, Warning{[]string{name}, message})
		case why != "":
			without[why] = append(without[why], name)
		}
	}
	for _, v := range in.shadowed {
		warnings = append(warnings, Warning{[]string{v.key}, fmt.Sprintf("%s has no effect: %s sets %s to another value", v.name, in.origins[v.key], v.key)})
	}
	if len(dropped) > 0 {
		without[whyNoQuorum] = append(without[whyNoQuorum], dropped...)
	}
	return append(warnings, withoutEffect(without)...)
}

// whyIgnored says why a key that is set has no effect; "" if it has one.
func (b *Broker) whyIgnored(in *input, name string) (why string, known bool) {
	if k := BrokerKey(name); k != nil {
		switch {
		case k.Standing == NoEffect || k.Standing == Later:
			return k.Why, true
		case isTLSOrSASLKey(name) && (!b.uses("", name) || !b.IsSet(name)):
			return "no listener uses it", true
		}
		return "", true
	}
	if o, ok := b.overrideOf(name); ok && o.row.Standing == NoEffect {
		return o.row.Why, true
	}
	switch {
	case in.applied[name] || isProviderKey(name):
		return "", true
	case legacyKey(name) != nil:
		return "the keys that replaced it are set", true
	}
	return InertKey(name)
}

// withoutEffect makes the one line about keys that change nothing.
func withoutEffect(without map[string][]string) []Warning {
	if len(without) == 0 {
		return nil
	}
	var parts, keys []string
	for _, why := range slices.Sorted(maps.Keys(without)) {
		parts = append(parts, strings.Join(without[why], ", ")+" ("+why+")")
		keys = append(keys, without[why]...)
	}
	slices.Sort(keys)
	return []Warning{{keys, "accepted without effect: " + strings.Join(parts, "; ")}}
}

var brokerFields = sync.OnceValue(func() map[string]int { return fields(reflect.TypeFor[Broker]()) })

// fill stores every plain key in its field and derives the topic defaults.
func (b *Broker) fill() error {
	if err := b.shareNodeID(); err != nil {
		return err
	}
	structure := reflect.ValueOf(b).Elem()
	for name, i := range brokerFields() {
		k := BrokerKey(name)
		value, ok := b.value(k)
		if !ok {
			continue // null: the field's zero value
		}
		parsed, err := k.parse(value)
		if err != nil {
			return err
		}
		assign(structure.Field(i), parsed)
	}
	b.GroupConsumerAssignors = assignorNames(b.GroupConsumerAssignors)
	dirs, _ := b.value(BrokerKey("log.dirs"))
	b.LogDirs = distinct(splitList(dirs))
	if slices.Contains(b.LogDirs, "") {
		return &ValueError{Key: "log.dirs", Value: dirs, Allowed: "a list of directories without an empty entry"}
	}
	if len(b.LogDirs) == 0 {
		return &ValueError{Key: "log.dirs", Value: dirs, Allowed: "at least one directory"}
	}
	if b.GroupMinSessionTimeoutMs > b.GroupMaxSessionTimeoutMs {
		return &ValueError{Key: "group.min.session.timeout.ms", Value: fmt.Sprint(b.GroupMinSessionTimeoutMs),
			Allowed: fmt.Sprintf("at most group.max.session.timeout.ms, %d", b.GroupMaxSessionTimeoutMs)}
	}
	if err := b.checkGroupTypes(); err != nil {
		return err
	}
	return b.fillTopicDefaults()
}

// shareNodeID: both names of the id must agree where both are set; where one
// is, it sets the other (Kafka's KafkaConfig.populateSynonyms).
func (b *Broker) shareNodeID() error {
	node, nodeSet := b.set["node.id"]
	broker, brokerSet := b.set["broker.id"]
	switch {
	case nodeSet && brokerSet && BrokerKey("node.id").described(node) != BrokerKey("broker.id").described(broker):
		return &ValueError{Key: "broker.id", Value: broker, Allowed: "the value of node.id, " + node}
	case nodeSet:
		b.set["broker.id"] = node
	case brokerSet:
		b.set["node.id"] = broker
	}
	return nil
}

func (b *Broker) fillTopicDefaults() error {
	for i := range topicKeys {
		k := &topicKeys[i]
		value, _, ok := b.topicDefault(k)
		if !ok {
			continue
		}
		parsed, err := k.parse(value)
		if err != nil {
			return b.nameSynonym(k, err)
		}
		b.TopicDefaults.set(k.Name, parsed)
	}
	return b.TopicDefaults.check()
}

// nameSynonym makes the error of a topic key's default name the broker key that has set it.
func (b *Broker) nameSynonym(k *Key, err error) error {
	bad, isValueError := errors.AsType[*ValueError](err)
	for _, s := range k.Synonyms {
		if value, set := b.get(s.Name); set && isValueError {
			return &ValueError{Key: s.Name, Value: value, Allowed: bad.Allowed, Why: bad.Why}
		}
	}
	return err
}

// value is what is in force for a broker key: its own setting, that of a
// synonym, its default. ok is false for null.
func (b *Broker) value(k *Key) (value string, ok bool) {
	if value, ok = b.get(k.Name); ok {
		return value, true
	}
	for _, s := range k.Synonyms {
		if value, ok = b.get(s.Name); ok {
			return convert(value, s.UnitMs), true
		}
	}
	if !k.NullDefault {
		return k.Default, true
	}
	for _, s := range k.Synonyms {
		if row := BrokerKey(s.Name); row != nil && !row.NullDefault {
			return convert(row.Default, s.UnitMs), true
		}
	}
	return "", false
}

// get is what is set for a broker key itself: while the broker runs, else before.
func (b *Broker) get(name string) (string, bool) {
	if value, ok := b.layers().get(name); ok {
		return value, true
	}
	value, ok := b.set[name]
	return value, ok
}

// topicDefault is what a topic key has without an override, and whether a
// broker key set it.
func (b *Broker) topicDefault(k *Key) (value string, set, ok bool) {
	for _, s := range k.Synonyms {
		if value, set := b.get(s.Name); set {
			if k.Name == "retention.ms" && strings.HasPrefix(k.described(value), "-") {
				value = "-1" // at the broker, each negative retention means for ever
			}
			return convert(value, s.UnitMs), true, true
		}
	}
	return k.Default, false, !k.NullDefault
}

// convert multiplies a value in hours or minutes; -1 keeps its meaning.
func convert(value string, unitMs int64) string {
	if unitMs == 0 || strings.HasPrefix(value, "-") {
		return value
	}
	parsed, err := (&Key{Type: Long}).parse(value)
	if err != nil {
		return value // was checked by its own row before
	}
	return fmt.Sprint(parsed.(int64) * unitMs)
}
