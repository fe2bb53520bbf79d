package cli

import (
	"os"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestFlagsDecideTheCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("KAAS_PROFILES", "profiles")
	for name, content := range map[string]string{
		"prod":     "bootstrap.servers=prod:1,prod:2\nschema.registry.url=http://prod",
		"staging":  "bootstrap.servers=staging:1",
		"login":    "client.id=a",
		"registry": "schema.registry.url=http://prod",
		"profiles": `{"current": "prod", "profiles": {"file": {"commandConfig": "prod"},
			"prod": {"bootstrap": "prod:1", "properties": {"schema.registry.url": "http://prod"}}}}`,
	} {
		testutil.Must(t, os.WriteFile(name, []byte(content), 0o600))
	}
	for given, want := range map[string]string{
		"":                        "prod:1 http://prod",
		"b=staging:1":             "staging:1 ",
		"$b=prod:1 file=staging":  "staging:1 ",
		"$b=prod:1 file=login":    "prod:1 ",
		"$b=prod:1 file=registry": "prod:1 http://prod",
		"$b=prod:1 X=metadata.broker.list=other:1":  "other:1 ",
		"$b=prod:1 X=bootstrap.servers=":            "is empty",
		"b=prod:1 X=bootstrap.servers=staging:1":    "different brokers",
		"$profile=prod X=bootstrap.servers=other:1": "other:1 ",
		"$profile=prod file=staging":                "staging:1 ",
		"$profile=prod $b=staging:1":                "prod:1 http://prod",
		"$file=prod":                                "prod:1,prod:2 http://prod",
		"$file=prod b=PLAINTEXT://PROD:2":           "PLAINTEXT://PROD:2 http://prod",
		"$file=prod b=staging:1":                    "staging:1 refused",
		"$file=prod $b=staging:1":                   "staging:1 refused",
		"$file=prod file=staging":                   "staging:1 ",
		"$file=registry":                            " http://prod",
		"$file=registry $b=prod:1":                  "prod:1 http://prod",
		"$file=registry b=staging:1":                "staging:1 refused",
		"$file=registry $b=prod:1 b=staging:1":      "staging:1 refused",
		"file=registry b=staging:1":                 "staging:1 http://prod",
		"file=prod b=staging:1":                     "staging:1 refused",
		"profile=prod $b=staging:1":                 "prod:1 http://prod",
		"profile=prod b=staging:1":                  "staging:1 refused",
		"profile=prod file=login":                   "prod:1 http://prod",
		"profile=prod file=staging":                 "different brokers",
		"profile=file b=staging:1":                  "staging:1 refused",
		"profile=file":                              "prod:1,prod:2 http://prod",

		"$file=prod b=staging:1 X=schema.registry.url=http://staging": "staging:1 http://staging",
	} {
		values := map[string]string{}
		for word := range strings.FieldsSeq(given) {
			key, value, _ := strings.Cut(word, "=")
			values[key] = value
		}
		o := Options{
			Bootstrap: values["b"], CommandConfig: values["file"], Profile: values["profile"], Overrides: strings.Fields(values["X"]),
			Variables: Variables{Bootstrap: values["$b"], CommandConfig: values["$file"], Profile: values["$profile"]},
		}
		found, err := o.target()
		registry := found.config.RegistryProperties()[registryURLKey]
		if found.foreignRegistry != nil {
			registry = "refused"
		}
		if got := found.bootstrap + " " + registry; err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %q and %v, want %q", given, got, err, want)
		}
	}
}
