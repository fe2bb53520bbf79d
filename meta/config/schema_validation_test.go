package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestSchemaValidationIsRefusedWhereItCannotHold(t *testing.T) {
	t.Parallel()
	const on = ValueValidationKey + "=true "
	for _, c := range []struct {
		broker                *Broker
		topic, settings, want string
	}{
		{nil, "orders", on + "confluent.key.subject.name.strategy=RecordNameStrategy", "<nil>"},
		{DefaultBroker(), "orders", ValueValidationKey + "=false schema.validation.depth=id", "<nil>"},
		{DefaultBroker(), "orders", on, RegistryListenersKey},
		{DefaultBroker(), "orders", KeyValidationKey + "=TRUE", RegistryListenersKey},
		{nil, "__consumer_offsets", on, "own topic"},
		{nil, "orders", on + "errors.deadletterqueue.group.enable=true", "deadletterqueue"},
		{nil, "orders", "confluent.value.subject.name.strategy=com.example.RecordNameStrategy", "TopicNameStrategy"},
	} {
		overrides := map[string]string{}
		for setting := range strings.FieldsSeq(c.settings) {
			key, value, _ := strings.Cut(setting, "=")
			overrides[key] = value
		}
		if got := fmt.Sprint(CheckTopic(c.broker, c.topic, nil, overrides)); !strings.Contains(got, c.want) {
			t.Errorf("%s with %s: %s, want %s", c.topic, c.settings, got, c.want)
		}
	}
}

// A mirror or an import of Confluent's topics must work without the registry.
func TestForeignValidationIsLeftOutWithoutTheRegistry(t *testing.T) {
	t.Parallel()
	foreign := map[string]string{ValueValidationKey: "true", KeyValidationKey: "false"}
	kept, leftOut, err := FilterForeign(foreign, DefaultBroker().CheckForeignTopicValue)
	if err != nil || len(kept) != 1 || len(leftOut) != 1 || !strings.Contains(leftOut[0], ValueValidationKey) {
		t.Errorf("kept %v, left out %v, %v", kept, leftOut, err)
	}
}
