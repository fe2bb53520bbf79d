package filestore

import (
	"fmt"
	"strings"
	"testing"
)

func TestMalformedSecretsAreNotQuoted(t *testing.T) {
	t.Parallel()
	const secret = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: a\n"
	const other = "apiVersion: kaas.io/v1alpha1\nmetadata: {name: a}\nkind: "
	for text, want := range map[string]string{
		secret + "stringData: hunter2":                                          "stringData is a string, a mapping is needed",
		secret + "stringData:\n  password:hunter2":                              "stringData is a string",
		secret + "data:\n- key: hunter2":                                        "data is a list",
		secret + "type: {key: hunter2}":                                         "type is a mapping",
		secret + "  annotations: {copy: [hunter2]}":                             "metadata.annotations",
		secret + "    hunter2":                                                  "metadata.name",
		secret + "stringData:\nhunter2: b":                                      "unknown field",
		secret + "stringData: {a=hunter2, a=hunter2}":                           "given twice",
		other + "KafkaUser\nspec: {authentication: hunter2}":                    "spec.authentication is a string",
		other + "KafkaBrokerConfig\nspec: {config: [ssl.key.password=hunter2]}": "spec.config is a list",
	} {
		_, note, err := parseManifest(text)
		if said := fmt.Sprint(note, err); strings.Contains(said, "hunter2") || !strings.Contains(said, want) {
			t.Errorf("%q: got %q, want %q without the password", text, said, want)
		}
	}
}
