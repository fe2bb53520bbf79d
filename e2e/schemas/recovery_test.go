//go:build e2e

package schemas

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// issued has the schema of each id that a client was given, by context and id.
type issued map[issuedID]string

type issuedID struct {
	context string
	id      int
}

func record(name string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[]}`, name)
}

// add registers a new schema in the default context and in another one.
func (ids issued) add(t *testing.T, b *harness.Broker, name string) {
	t.Helper()
	for _, context := range []string{"", ":.staging:"} {
		id := newFranz(t, b.SchemaRegistryURL).register(context+name, sr.Schema{Schema: record(name)}).ID
		if earlier, used := ids[issuedID{context, id}]; used {
			t.Errorf("the id %s%d meant %s, and now means %s", context, id, earlier, record(name))
		}
		ids[issuedID{context, id}] = record(name)
	}
}

// check wants the schemas of these names at their ids, and no other schema at any of the ids.
func (ids issued) check(t *testing.T, b *harness.Broker, names ...string) {
	t.Helper()
	c := newFranz(t, b.SchemaRegistryURL)
	kept := map[string]bool{}
	for _, name := range names {
		kept[record(name)] = true
	}
	for key, want := range ids {
		got, err := c.SchemaByID(sr.WithParams(t.Context(), sr.Subject(key.context)), key.id)
		if kept[want] && (err != nil || got.Schema != want) || !kept[want] && c.errorCode(err) != 40403 {
			t.Errorf("the id %v of %s gives %s, %v", key, want, got.Schema, err)
		}
	}
}

func startStandby(t *testing.T, source *harness.Broker) *harness.Broker {
	file := filepath.Join(t.TempDir(), "source.properties")
	testutil.Must(t, os.WriteFile(file, []byte("bootstrap.servers="+source.Address), 0o600))
	return harness.StartBroker(t, harness.Options{
		SchemaRegistry: true,
		Settings:       []string{"mirror.source.config=" + file, "mirror.sync.interval.ms=200"},
	})
}

func awaitSubject(t *testing.T, b *harness.Broker, subject string) {
	t.Helper()
	testutil.Eventually(t, func() error {
		_, err := newFranz(t, b.SchemaRegistryURL).SubjectVersions(t.Context(), subject)
		return err
	})
}

func TestPromotedStandbyUsesNoIDAgain(t *testing.T) {
	t.Parallel()
	ids := issued{}
	source := harness.StartBroker(t, harness.Options{SchemaRegistry: true})
	ids.add(t, source, "Copied")
	standby := startStandby(t, source)
	awaitSubject(t, standby, ":.staging:Copied")
	// A new copy that restarts before it has noted this cannot know that it has all schemas.
	testutil.Await(t, "the copy is complete", func() bool {
		note, err := os.ReadFile(filepath.Join(standby.LogDir, "_schemas-0", "kaas-mirror"))
		return err == nil && strings.Contains(string(note), `"wasComplete":true`)
	})
	standby.StopCleanly()
	ids.add(t, source, "Lost")
	source.Kill()

	standby.Start()
	ids.check(t, standby, "Copied")
	kaas(t, "mirror", "promote", "--all", "--force", "-b", standby.Address)
	ids.add(t, standby, "Promoted")
	standby.Kill()
	standby.Start()
	ids.add(t, standby, "Restarted")
	ids.check(t, standby, "Copied", "Promoted", "Restarted")
	for id, name := range map[int]string{10_002: "Promoted", 10_003: "Restarted"} {
		if got := ids[issuedID{"", id}]; got != record(name) {
			t.Errorf("the id %d has %q, want %s after one gap", id, got, name)
		}
	}
}

func TestRestoreUsesNoIDAgain(t *testing.T) {
	t.Parallel()
	for name, kept := range map[string][]string{"with schemas": {"Saved"}, "before the first schema": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ids, backup := issued{}, t.TempDir()
			b := harness.StartBroker(t, harness.Options{SchemaRegistry: kept != nil})
			for _, name := range kept {
				ids.add(t, b, name)
			}
			kaas(t, "backup", backup, "--config", b.ConfigFile())
			b.StopCleanly()
			b = harness.StartBroker(t, harness.Options{SchemaRegistry: true, LogDir: b.LogDir})
			ids.add(t, b, "Lost")
			// The second restore of one backup loses what the first has gone on with.
			for _, name := range []string{"First", "Second"} {
				b.Kill()
				killed := time.Now()
				testutil.Await(t, "the gap has grown by one id", func() bool { return time.Since(killed) > time.Second })
				logDir := filepath.Join(t.TempDir(), "data")
				kaas(t, "restore", backup, "--override", "log.dirs="+logDir)
				b = harness.StartBroker(t, harness.Options{SchemaRegistry: true, LogDir: logDir})
				ids.add(t, b, name)
				ids.check(t, b, append(kept, name)...)
			}
		})
	}
}

func TestRestoreOfTheTopicAloneUsesNoIDAgain(t *testing.T) {
	t.Parallel()
	ids, backup := issued{}, t.TempDir()
	b := harness.StartBroker(t, harness.Options{SchemaRegistry: true})
	ids.add(t, b, "Saved")
	kaas(t, "backup", backup, "--config", b.ConfigFile())
	ids.add(t, b, "Lost")
	kaas(t, "restore", backup, "--topic", "_schemas", "--config", b.ConfigFile())
	b.StopCleanly()
	b.Start()
	ids.add(t, b, "Replaced") // the download must not move this topic's ids behind the gap
	b.StopCleanly()

	b = harness.StartBroker(t, harness.Options{LogDir: b.LogDir})
	kaas(t, "trash", "restore", "_schemas", "--replace", "--config", b.ConfigFile())
	b.StopCleanly()

	b = harness.StartBroker(t, harness.Options{SchemaRegistry: true, LogDir: b.LogDir})
	ids.add(t, b, "Restored")
	ids.add(t, b, "Next")
	ids.check(t, b, "Saved", "Restored", "Next")
}

func TestRestoreAfterAnUndoneOneUsesNoIDAgain(t *testing.T) {
	t.Parallel()
	ids := issued{}
	b := harness.StartBroker(t, harness.Options{SchemaRegistry: true})
	ids.add(t, b, "Saved")
	swap := func() {
		b.StopCleanly()
		b = harness.StartBroker(t, harness.Options{LogDir: b.LogDir})
		kaas(t, "trash", "restore", "_schemas", "--replace", "--config", b.ConfigFile())
		b.StopCleanly()
		b = harness.StartBroker(t, harness.Options{SchemaRegistry: true, LogDir: b.LogDir})
	}
	restore := func() {
		backup := t.TempDir()
		kaas(t, "backup", backup, "--config", b.ConfigFile())
		kaas(t, "restore", backup, "--topic", "_schemas", "--config", b.ConfigFile())
		swap()
	}
	restore()
	ids.add(t, b, "Undone")
	swap()
	kaas(t, "trash", "purge", "_schemas", "--yes", "--config", b.ConfigFile())
	restore()
	ids.add(t, b, "Restored")
	ids.check(t, b, "Saved", "Restored")
	for key, schema := range ids {
		if schema == record("Restored") && key.id < 20_000 {
			t.Errorf("the id %v is within reach of the first restore's ids", key)
		}
	}
}

// confluentRecords follow the published format of Confluent's _schemas. No such registry wrote them.
var confluentRecords = [][2]string{
	{`{"keytype":"NOOP","magic":0}`, ""},
	{`{"keytype":"CONFIG","subject":null,"magic":0}`, `{"compatibilityLevel":"FULL"}`},
	{`{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}`,
		`{"subject":"orders-value","version":1,"id":41,"schema":"\"int\"","deleted":false}`},
	{`{"keytype":"SCHEMA","subject":"events-value","version":3,"magic":1}`,
		`{"subject":"events-value","version":3,"id":107,"schemaType":"PROTOBUF",` +
			`"schema":"syntax = \"proto3\";\nmessage Event {\n  string name = 1;\n}\n","deleted":false}`},
	{`{"keytype":"SCHEMA","subject":"old-value","version":1,"magic":1}`,
		`{"subject":"old-value","version":1,"id":100001,"schemaType":"JSON","schema":"{}","deleted":false}`},
	{`{"keytype":"DELETE_SUBJECT","subject":"old-value","magic":0}`, `{"subject":"old-value","version":1}`},
}

func TestMovingInKeepsEveryID(t *testing.T) {
	t.Parallel()
	source := harness.StartBroker(t, harness.Options{})
	source.CreateTopic(t, "_schemas", 1, map[string]*string{"cleanup.policy": new("compact")})
	producer := source.Client(t)
	produce := func(records [][2]string) {
		for _, r := range records {
			record := &kgo.Record{Topic: "_schemas", Key: []byte(r[0])}
			if r[1] != "" {
				record.Value = []byte(r[1])
			}
			testutil.Must(t, producer.ProduceSync(t.Context(), record).FirstErr())
		}
	}
	produce(confluentRecords[:3])
	b := startStandby(t, source)
	c := newFranz(t, b.SchemaRegistryURL)
	awaitSubject(t, b, "orders-value")
	produce(confluentRecords[3:])

	// Until the promotion, producers get the ids of known schemas, and no new ones.
	if id := c.register("orders-value", sr.Schema{Schema: `"int"`}).ID; id != 41 {
		t.Errorf("a known schema has the id %d, want 41", id)
	}
	_, err := c.CreateSchema(t.Context(), "new-value", sr.Schema{Schema: record("New")})
	if c.errorCode(err) != 42205 || !strings.Contains(err.Error(), "promote") {
		t.Errorf("a registration in a copy: %v, want 42205 and the remedy", err)
	}

	kaas(t, "mirror", "promote", "--all", "--timeout", "1m", "-b", b.Address)
	for id, want := range map[int]string{41: `"int"`, 107: "message Event", 100001: "{}"} {
		got, err := c.SchemaByID(t.Context(), id)
		if err != nil || !strings.Contains(got.Schema, want) {
			t.Errorf("the id %d gives %q, %v, want %s", id, got.Schema, err, want)
		}
	}
	if subjects, err := c.Subjects(t.Context()); fmt.Sprint(subjects, err) != "[events-value orders-value] <nil>" {
		t.Errorf("the subjects are %v, %v", subjects, err)
	}
	if _, err := c.CreateSchema(t.Context(), "orders-value", sr.Schema{Schema: `"long"`}); c.errorCode(err) != 409 {
		t.Errorf("long after int, at the source's level FULL: %v, want 409", err)
	}
	if id := c.register("new-value", sr.Schema{Schema: record("New")}).ID; id <= 100001 {
		t.Errorf("a new schema has the id %d, which the source may have used", id)
	}
}

func TestRestoreWithoutTheTopicUsesNoIDAgain(t *testing.T) {
	t.Parallel()
	const imported = 50_000 // beyond the gap of a restore
	backup := t.TempDir()
	b := harness.StartBroker(t, harness.Options{SchemaRegistry: true})
	c := newFranz(t, b.SchemaRegistryURL)
	testutil.Must(t, c.SetMode(t.Context(), sr.ModeImport)[0].Err)
	_, err := c.CreateSchemaWithIDAndVersion(t.Context(), "Old", sr.Schema{Schema: record("Old")}, imported, 1)
	testutil.Must(t, err)
	b.StopCleanly()
	b = harness.StartBroker(t, harness.Options{LogDir: b.LogDir})
	kaas(t, "topics", "delete", "_schemas", "--yes", "-b", b.Address)
	kaas(t, "backup", backup, "--config", b.ConfigFile())
	b.StopCleanly()

	logDir := filepath.Join(t.TempDir(), "data")
	kaas(t, "restore", backup, "--override", "log.dirs="+logDir)
	b = harness.StartBroker(t, harness.Options{SchemaRegistry: true, LogDir: logDir})
	if id := newFranz(t, b.SchemaRegistryURL).register("New", sr.Schema{Schema: record("New")}).ID; id <= imported+10_000 {
		t.Errorf("the new schema has the id %d", id)
	}
}
