package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/trash"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/registry/state"
)

const schemaTopic = meta.SchemasTopic

// registers expects an id for a schema that is named like its subject.
func (c *configured) registers(name string, id int) {
	c.t.Helper()
	schema := fmt.Sprintf(`{"type":"fixed","name":%q,"size":1}`, name)
	if body := callerOf(c.t, c.Server).register(200, name, schema); !strings.Contains(body, fmt.Sprintf(`"id":%d`, id)) {
		c.t.Fatalf("%s got %s, want the id %d", name, body, id)
	}
}

// refusesSchemas expects a storage error for a lookup and for a registration.
func (c *configured) refusesSchemas(cause string) {
	c.t.Helper()
	caller := callerOf(c.t, c.Server)
	pageHas(c.t, caller.expect(state.CodeStorage, "GET", "/subjects", ""), cause)
	pageHas(c.t, caller.register(state.CodeStorage, "refused", `"string"`), cause)
}

// awaitSchemas waits until the registry has a usable topic.
func (c *configured) awaitSchemas() {
	c.t.Helper()
	testutil.Eventually(c.t, func() error {
		_, err := c.schemaLog.CatchUp(c.t.Context())
		return err
	})
}

func TestSchemaTopicInEachMode(t *testing.T) {
	// The broker's defaults and its policy would all be wrong for the topic.
	settings := []string{plainSchemas, "num.partitions=3", "auto.create.topics.enable=false", "log.flush.interval.messages=1000"}
	check := func(c *configured) {
		c.registers("a", 1)
		topic, log := c.images.Load().Topic(schemaTopic), c.store.Get(schemaTopic, 0).Config()
		if len(topic.Partitions) != 1 || topic.Internal || log.CleanupDelete || !log.CleanupCompact || log.FlushMessages != 1 {
			c.t.Errorf("the topic is %+v, and its log has %+v", topic, log)
		}
	}
	t.Run("standalone", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		c := startIn(t, dir, append(settings, "create.topic.policy=topic.startsWith('team.')")...)
		check(c)
		c.end()
		startIn(t, dir, settings...).registers("b", 2)
	})
	t.Run("cluster", func(t *testing.T) {
		f := newFakeCluster(t)
		c := f.startBroker(settings...)
		c.awaitSchemas()
		check(c)
		c.end()
		c = f.startBroker(settings...)
		c.awaitSchemas()
		c.registers("b", 2)
	})
	for _, mode := range []string{"dev", "ephemeral"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			cfg := loadConfig(t, append(settings, "log.dirs="+t.TempDir())...)
			cfg.Dev, cfg.Ephemeral = mode == "dev", mode == "ephemeral"
			check(&configured{Server: mustStart(t, cfg), t: t})
		})
	}
}

// harmSchemaTopic tries each request that could damage the topic, and returns the errors by name.
func (c *configured) harmSchemaTopic() map[string]error {
	ctx, admin := c.t.Context(), kadm.NewClient(c.client)
	errs := map[string]error{}
	for _, id := range []string{"a client", "__admin_client"} {
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.ClientID(id))
		testutil.Must(c.t, err)
		errs["produce as "+id] = client.ProduceSync(ctx, &kgo.Record{Topic: schemaTopic, Key: []byte("k")}).FirstErr()
		client.Close()
	}
	for name, policy := range map[string]string{"set the policy": "compact,delete", "remove the policy": ""} {
		errs[name] = kerr.ErrorForCode(c.alter(kmsg.ConfigResourceTypeTopic, schemaTopic, "cleanup.policy", policy))
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset(schemaTopic, 0, -1, -1)
	truncated, err := admin.DeleteRecords(ctx, offsets)
	errs["truncate"] = errors.Join(err, truncated.Error())
	grown, err := admin.CreatePartitions(ctx, 1, schemaTopic)
	errs["grow"] = errors.Join(err, grown.Error())
	_, errs["delete"] = admin.DeleteTopic(ctx, schemaTopic)
	return errs
}

func TestSchemaTopicIsProtectedOnlyWhileTheRegistryIsOn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir, plainSchemas)
	c.registers("a", 1)
	want := map[string]error{
		"produce as a client": kerr.InvalidTopicException, "produce as __admin_client": kerr.InvalidTopicException,
		"set the policy": kerr.InvalidConfig, "remove the policy": kerr.InvalidConfig,
		"truncate": kerr.PolicyViolation, "grow": kerr.PolicyViolation, "delete": kerr.PolicyViolation,
	}
	for name, err := range c.harmSchemaTopic() {
		if !errors.Is(err, want[name]) {
			t.Errorf("%s: got %v, want %v", name, err, want[name])
		}
	}
	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.TransactionalID = "writer"
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: schemaTopic, Partitions: []int32{0}}}
	added, err := add.RequestWith(t.Context(), c.client)
	testutil.Must(t, err)
	if code := added.Topics[0].Partitions[0].ErrorCode; code != kerr.TopicAuthorizationFailed.Code {
		t.Errorf("AddPartitionsToTxn has the code %d", code)
	}
	if code := c.alter(kmsg.ConfigResourceTypeTopic, schemaTopic, "segment.ms", "100000"); code != 0 {
		t.Errorf("another setting is refused with the code %d", code)
	}
	c.registers("b", 2)
	c.end()

	c = startIn(t, dir)
	for name, err := range c.harmSchemaTopic() {
		if err != nil {
			t.Errorf("with the registry off, %s: %v", name, err)
		}
	}
}

func TestManifestCannotRemoveSchemas(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), plainSchemas)
	c.registers("a", 1)
	path := c.manifest(schemaTopic)
	text, err := os.ReadFile(path)
	testutil.Must(t, err)
	for _, edit := range []struct{ from, to, refusal string }{
		{"compact", "delete", "must have cleanup.policy=compact"},
		{"partitions: 1", "partitions: 2", "must have one partition"},
	} {
		testutil.Must(t, os.WriteFile(path, []byte(strings.Replace(string(text), edit.from, edit.to, 1)), 0o600))
		c.rescan()
		testutil.Await(t, "the edit is refused: "+edit.refusal, func() bool {
			object, err := c.resources.Get(t.Context(), meta.KindTopic, meta.TopicResourceName(schemaTopic))
			testutil.Must(t, err)
			ready := meta.FindCondition(object.(*meta.KafkaTopic).Status.Conditions, meta.ConditionReady)
			return strings.Contains(ready.Message, edit.refusal)
		})
	}
	c.registers("b", 2)

	c.removeFile(path)
	if _, err := c.resources.Get(t.Context(), meta.KindTopic, meta.TopicResourceName(schemaTopic)); err != nil {
		t.Errorf("the resource has gone with its file: %v", err)
	}
	c.registers("c", 3)
}

func TestExistingSchemaTopicWithRetention(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir)
	c.fill(schemaTopic, 0, map[string]*string{"retention.ms": new("1")})
	c.end()

	c = startIn(t, dir, plainSchemas)
	c.refusesSchemas("set cleanup.policy=compact")
	offsets := kadm.Offsets{}
	offsets.AddOffset(schemaTopic, 0, -1, -1)
	truncated, err := kadm.NewClient(c.client).DeleteRecords(t.Context(), offsets)
	if err != nil || !errors.Is(truncated.Error(), kerr.PolicyViolation) || c.store.Get(schemaTopic, 0).Config().CleanupDelete {
		t.Errorf("records can be removed; DeleteRecords: %v, %v", err, truncated.Error())
	}
	if code := c.alter(kmsg.ConfigResourceTypeTopic, schemaTopic, "cleanup.policy", "compact"); code != 0 {
		t.Fatalf("the remedy is refused with the code %d", code)
	}
	c.registers("a", 1)
}

func TestExistingSchemaTopicWithSeveralPartitions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir)
	_, err := kadm.NewClient(c.client).CreateTopic(t.Context(), 2, 1, map[string]*string{"cleanup.policy": new("compact")}, schemaTopic)
	testutil.Must(t, err)
	c.end()
	startIn(t, dir, plainSchemas).refusesSchemas("it has 2 partitions")
}

// trashSchemaTopic leaves a log directory whose trash has the topic, with the id 1 in it.
func trashSchemaTopic(t *testing.T) (dir string, id meta.UUID) {
	t.Parallel()
	dir = t.TempDir()
	c := startIn(t, dir, plainSchemas)
	c.registers("a", 1)
	c.end()
	c = startIn(t, dir)
	id = c.images.Load().Topic(schemaTopic).ID
	c.moveToTrash(schemaTopic)
	c.end()
	return dir, id
}

func TestTrashedSchemaTopicIsNotCreatedAgain(t *testing.T) {
	dir, id := trashSchemaTopic(t)
	c := startIn(t, dir, plainSchemas)
	c.refusesSchemas("kaas trash restore")
	if c.autoCreates(schemaTopic) {
		t.Error("a client has created the topic")
	}
	testutil.Must(t, c.askTrash(trash.Restore, id.String()))
	c.awaitSchemas()
	c.registers("b", 2)
}

func TestRecreatedSchemaTopicWaitsForThePurge(t *testing.T) {
	dir, id := trashSchemaTopic(t)
	c := startIn(t, dir, plainSchemas)
	c.fill(schemaTopic, 0, map[string]*string{"cleanup.policy": new("compact")})
	c.refusesSchemas("the schemas may be in an earlier topic")
	testutil.Must(t, c.askTrash(trash.Purge, id.String()))
	c.awaitSchemas()
	c.registers("b", 2)
}

func TestSchemaTopicWithoutItsDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir, plainSchemas)
	c.registers("a", 1)
	c.end()
	testutil.Must(t, os.RemoveAll(filepath.Join(dir, schemaTopic+"-0")))
	c = startIn(t, dir, plainSchemas)
	pageHas(t, callerOf(t, c.Server).register(state.CodeStorage, "b", `"string"`), "_schemas")
}

func TestStandbyFollowsTheSchemasUntilItsPromotion(t *testing.T) {
	t.Parallel()
	sourceDir := t.TempDir()
	source := startIn(t, sourceDir)
	address := source.Addr("PLAINTEXT").String()
	file := filepath.Join(t.TempDir(), "source.properties")
	testutil.Must(t, os.WriteFile(file, []byte("bootstrap.servers="+address+"\n"), 0o600))
	standby := startIn(t, t.TempDir(), plainSchemas, "mirror.source.config="+file, "mirror.topics=.*", "mirror.sync.interval.ms=100")
	standby.refusesSchemas("mirror.topics selects _schemas")
	if standby.autoCreates(schemaTopic) {
		t.Fatal("a client has created the topic")
	}

	source.end()
	source = startIn(t, sourceDir, plainSchemas, "listeners=PLAINTEXT://"+address)
	source.registers("a", 1)
	testutil.Await(t, "the standby has the schema", func() bool { return standby.schemaLog.Image().Counts().Versions == 1 })
	callerOf(t, standby.Server).expect(200, "GET", "/schemas/ids/1", "")
	pageHas(t, callerOf(t, standby.Server).register(state.CodeNotPermitted, "b", `"string"`), "kaas mirror promote")

	if code := standby.alter(kmsg.ConfigResourceTypeTopic, schemaTopic, "mirror.state", "promoted"); code != 0 {
		t.Fatalf("the promotion is refused with the code %d", code)
	}
	testutil.Await(t, "the standby is writable", standby.schemaLog.Leads)
	callerOf(t, standby.Server).register(200, "b", `"string"`)
	callerOf(t, standby.Server).expect(200, "GET", "/subjects/a/versions/1", "")
}
