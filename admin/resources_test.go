package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/admin/policy"
	"kaas/admin/resourceapi"
	"kaas/auth"
	"kaas/auth/audit"
	"kaas/codec"
	"kaas/codec/extension"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

const registryOn = "schema.registry.listeners=http://127.0.0.1:0"

// Request implements kmsg.Requestor.
func (h *harness) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	return h.call(request, request.MaxVersion()), nil
}

func (h *harness) page(list resourceapi.List) resourceapi.Page {
	h.t.Helper()
	page, err := extension.Ask[resourceapi.Page](h.t.Context(), h, extension.ListResources, list)
	testutil.Must(h.t, err)
	return page
}

func (h *harness) writeAll(set string, dryRun bool, changes ...resourceapi.Change) []resourceapi.Result {
	h.t.Helper()
	written, err := extension.Ask[resourceapi.Written](h.t.Context(), h, extension.WriteResources,
		resourceapi.Write{Set: set, DryRun: dryRun, Changes: changes})
	testutil.Must(h.t, err)
	return written.Results
}

func (h *harness) mustApply(change resourceapi.Change) resourceapi.Result {
	h.t.Helper()
	result := h.writeAll("shop", false, change)[0]
	if result.Error != nil {
		h.t.Fatalf("%s %s: %v", change.Kind, change.Name, result.Error)
	}
	return result
}

// mustRefuse checks that a dry run and a write agree.
func (h *harness) mustRefuse(set string, change resourceapi.Change, want string) {
	h.t.Helper()
	for _, dryRun := range []bool{true, false} {
		if got := h.writeAll(set, dryRun, change)[0].Error; got == nil || !strings.Contains(got.Message, want) {
			h.t.Errorf("%s %s, dry run %t: got %v, want %q", change.Name, change.Object, dryRun, got, want)
		}
	}
}

// change replaces the resource, or creates it. Without a body it is a prune.
func (h *harness) change(kind meta.Kind, name, metadata, body string) resourceapi.Change {
	c := resourceapi.Change{Kind: kind, Name: name, Prune: body == ""}
	if current, err := h.store.Get(h.t.Context(), kind, name); err == nil {
		c.ResourceVersion = manifestVersion(current)
	}
	version := meta.APIVersion
	if kind == meta.KindSecret {
		version = meta.SecretAPIVersion
	}
	if !c.Prune {
		c.Object = fmt.Appendf(nil, `{"apiVersion": %q, "kind": %q, "metadata": {"name": %q%s}, %s}`, version, kind, name, metadata, body)
	}
	return c
}

func (h *harness) withSpec(kind meta.Kind, name, spec string) resourceapi.Change {
	return h.change(kind, name, "", `"spec": {`+spec+`}`)
}

func (h *harness) storedText(kind meta.Kind, name string) string {
	h.t.Helper()
	object, err := h.store.Get(h.t.Context(), kind, name)
	testutil.Must(h.t, err)
	text, err := json.Marshal(object)
	testutil.Must(h.t, err)
	return string(text)
}

func TestResourceChangesNeedTheRightsOfTheirRequests(t *testing.T) {
	t.Parallel()
	rights := &asked{}
	h := newHarness(t, harnessOptions{overrides: []string{enforce, registryOn}, authorizer: rights, quotas: true})
	const (
		alter, alterConfigs = "ALTER CLUSTER kafka-cluster", "ALTER_CONFIGS CLUSTER kafka-cluster"
		acls                = `"authorization": {"acls": [{"resource": {"type": "topic", "name": "t"}, "operations": ["Read"]}]}`
		schema              = `"schema": "\"string\""`
	)
	spec := func(text string) string { return `"spec": {` + text + `}` }
	for _, step := range []struct {
		kind       meta.Kind
		name, body string
		// needs are all the rights to write that the step may ask for.
		needs []string
	}{
		{meta.KindTopic, "t", spec(`"partitions": 1`), nil},
		{meta.KindTopic, "t", spec(`"partitions": 2`), []string{"ALTER TOPIC t"}},
		{meta.KindTopic, "t", spec(`"partitions": 2, "config": {"retention.ms": 1}`), []string{"ALTER_CONFIGS TOPIC t"}},
		{meta.KindTopic, "t", "", []string{"DELETE TOPIC t"}},
		{meta.KindUser, "u", spec(""), []string{alter}},
		{meta.KindUser, "u", spec(acls), []string{alter}},
		{meta.KindUser, "u", spec(acls + `, "quotas": {"producerByteRate": 1000}`), []string{alterConfigs}},
		{meta.KindUser, "u", "", []string{alter, alterConfigs}},
		{meta.KindSecret, "s", `"stringData": {"password": "a"}`, []string{alter}},
		{meta.KindSecret, "s", "", []string{alter}},
		{meta.KindBrokerConfig, "b", spec(`"config": {"log.retention.ms": 1000}`), []string{alterConfigs}},
		{meta.KindBrokerConfig, "b", "", []string{alterConfigs}},
		{meta.KindGroupConfig, "g", spec(`"config": {"consumer.session.timeout.ms": 50000}`), []string{"ALTER_CONFIGS GROUP g"}},
		{meta.KindGroupConfig, "g", spec(`"name": "h"`), []string{"ALTER_CONFIGS GROUP g", "ALTER_CONFIGS GROUP h"}},
		{meta.KindGroupConfig, "g", "", []string{"ALTER_CONFIGS GROUP h"}},
		{meta.KindClientMetrics, "m", spec(`"config": {"interval.ms": 1000}`), []string{alterConfigs}},
		{meta.KindQuota, "q", spec(`"name": "clients/a", "config": {"producer_byte_rate": 1000}`), []string{alterConfigs}},
		{meta.KindSchema, "o-value", spec(schema), []string{"WRITE TOPIC o"}},
		{meta.KindSchema, "o-value", spec(schema + `, "compatibility": "NONE"`), []string{"WRITE TOPIC o", "ALTER_CONFIGS TOPIC o"}},
		{meta.KindSchema, "p", spec(schema + `, "references": [{"name": "a", "subject": "o-value"}]`), []string{"WRITE TOPIC p", "DESCRIBE TOPIC o"}},
		{meta.KindSchema, "p", "", []string{"WRITE TOPIC p"}},
	} {
		change := h.change(step.kind, step.name, "", step.body)
		for _, rights.denied = range step.needs {
			h.mustRefuse("shop", change, "needs an ACL")
		}
		rights.denied = ""
		rights.taken()
		h.mustApply(change)
		for question := range strings.SplitSeq(rights.taken(), ", ") {
			if !strings.HasPrefix(question, "DESCRIBE") && !strings.HasPrefix(question, "CREATE") && !strings.Contains(strings.Join(step.needs, ","), question) {
				t.Errorf("%s %s asks for %s", step.kind, step.body, question)
			}
		}
		if !change.Prune && !h.mustApply(h.change(step.kind, step.name, "", step.body)).Unchanged {
			t.Errorf("%s %s changes again", step.kind, step.body)
		}
	}
}

func TestResourcesOfOtherTopicsAreOutOfReach(t *testing.T) {
	t.Parallel()
	var confined atomic.Bool
	h := newHarness(t, harnessOptions{authorizer: denier(func(_ auth.Operation, _ auth.ResourceType, name string) bool {
		return confined.Load() && !strings.HasPrefix(name, "mine")
	})})
	h.mustApply(h.withSpec(meta.KindTopic, "theirs", ""))
	confined.Store(true)
	h.mustApply(h.withSpec(meta.KindTopic, "mine", ""))
	h.mustRefuse("shop", h.withSpec(meta.KindTopic, "mine2", `"topicName": "other"`), "CREATE")
	h.mustRefuse("shop", h.withSpec(meta.KindTopic, "mine", `"topicName": "theirs"`), "renamed")
	h.mustRefuse("shop", h.withSpec(meta.KindTopic, "theirs", `"topicName": "mine3"`), "may not describe")
	if page := h.page(resourceapi.List{Kind: meta.KindTopic}); len(page.Objects) != 1 {
		t.Errorf("the list is %s", page.Objects)
	}
}

func TestResourceRefusals(t *testing.T) {
	t.Parallel()
	const protects = `"protected" in labels ? "It is protected." : ""`
	rights := &asked{}
	h := newHarness(t, harnessOptions{authorizer: rights, overrides: []string{"delete.topic.policy=" + protects}, policies: policy.Set{
		policy.CreateTopic: mustCompile(t, policy.CreateTopic, `partitions > 9 ? "Too many." : ""`),
		policy.AlterConfig: mustCompile(t, policy.AlterConfig, `"retention.ms" in configs ? "No retention." : ""`),
		policy.DeleteTopic: mustCompile(t, policy.DeleteTopic, protects),
	}})
	h.mustApply(h.change(meta.KindTopic, "t", `, "labels": {"protected": "yes"}`, `"spec": {"partitions": 2}`))
	h.mustApply(h.withSpec(meta.KindTopic, "offsets", `"topicName": "__consumer_offsets"`))
	h.mustCreate("plain", 1)
	_, err := h.store.Create(t.Context(), &meta.Secret{APIVersion: "v1", Kind: meta.KindSecret, StringData: map[string]any{"password": "p"},
		Metadata: meta.ObjectMeta{Name: "alice", Annotations: map[string]string{meta.UserAnnotation: "alice"}}})
	testutil.Must(t, err)
	passwordIn := func(secret string) resourceapi.Change {
		return h.withSpec(meta.KindUser, "u", `"authentication": {"type": "scram-sha-512", "password": {"name": "`+secret+`"}}`)
	}
	annotated := func(kind meta.Kind, annotation string) resourceapi.Change {
		return h.change(kind, "n", `, "annotations": {`+annotation+`}`, `"spec": {}`)
	}
	stale := h.withSpec(meta.KindTopic, "t", "")
	stale.ResourceVersion = "1"
	for want, change := range map[string]resourceapi.Change{
		"cannot be removed":     h.withSpec(meta.KindTopic, "t", `"partitions": 1`),
		"at least 1":            h.withSpec(meta.KindTopic, "n", `"partitions": -1`),
		"retention.bytes":       h.withSpec(meta.KindTopic, "n", `"config": {"retention.bytes": "x"}`),
		"belongs to the older":  h.withSpec(meta.KindTopic, "n", `"topicName": "t"`),
		"unknown field":         h.withSpec(meta.KindTopic, "n", `"confg": {}`),
		"correct the manifest":  h.withSpec(meta.KindTopic, "n", `"unresolved": ["x"]`),
		"Too many.":             h.withSpec(meta.KindTopic, "n", `"partitions": 10`),
		"No retention.":         h.withSpec(meta.KindTopic, "plain", `"config": {"retention.ms": 1}`),
		"It is protected.":      h.change(meta.KindTopic, "t", "", ""),
		"no set owns":           h.change(meta.KindTopic, "plain", "", ""),
		"cannot be pruned":      h.change(meta.KindTopic, "offsets", "", ""),
		"cannot grow":           h.withSpec(meta.KindTopic, "offsets", `"topicName": "__consumer_offsets", "partitions": 5`),
		"since it was listed":   stale,
		"is not valid":          h.withSpec(meta.KindTopic, "a/b", ""),
		"unknown kind":          h.withSpec("Pod", "n", ""),
		"kaas.io/topic-id":      annotated(meta.KindTopic, `"kaas.io/topic-id": "x"`),
		"strimzi.io/managed":    annotated(meta.KindTopic, `"strimzi.io/managed": "false"`),
		"spec.quotas":           annotated(meta.KindUser, `"kaas.io/quota-override": "x"`),
		"generated password":    passwordIn("alice"),
		"broker's passwords":    passwordIn("kaas-broker-passwords"),
		"there is no Secret":    passwordIn("absent"),
		"no authorizer":         h.withSpec(meta.KindUser, "u", `"authorization": {"acls": [{"type": "deny", "resource": {"type": "cluster"}, "operation": "All"}]}`),
		"registry is off":       h.withSpec(meta.KindSchema, "s", `"schema": "\"int\""`),
		"when the broker start": h.withSpec(meta.KindBrokerConfig, "b", `"config": {"log.dirs": "/x"}`),
		"no such broker":        h.withSpec(meta.KindBrokerConfig, "b", `"brokerId": 77`),
	} {
		h.mustRefuse("shop", change, want)
	}
	h.mustRefuse("other", h.withSpec(meta.KindTopic, "t", `"partitions": 3`), `the set "shop"`)
	h.mustRefuse("other", h.change(meta.KindTopic, "t", "", ""), `the set "shop"`)
	rights.denied = "ALTER CLUSTER kafka-cluster"
	h.mustRefuse("shop", h.withSpec(meta.KindTopic, "t", `"partitions": 2`), "a policy reads the labels")

	// What is the broker's own cannot be set.
	h.mustApply(h.change(meta.KindTopic, "plain", `, "labels": {"kaas.io/internal": "true"}, "annotations": {"kaas.io/created-by-set": "forged"}`,
		`"spec": {"partitions": 2}, "status": {"partitionCount": 77}`))
	if text := h.storedText(meta.KindTopic, "plain"); strings.Contains(text, "forged") || strings.Contains(text, "internal") || strings.Contains(text, `Count":77`) {
		t.Errorf("the resource is %s", text)
	}
}

func TestResourceCallsRefuseBadInput(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{})
	for question, want := range map[string]string{
		`{"force": true}`: "unknown field",
		`[1]`:             "cannot read the JSON",
		`{"changes": [{"name": "a"}, {"name": "a"}]}`:                             "two changes",
		`{"changes": [` + strings.Repeat("{},", limits.ResourcesPerCall) + `{}]}`: "more than",
		`{"set": "` + strings.Repeat("x", limits.ResourceCallBytes) + `"}`:        "the limit is",
	} {
		_, err := extension.Ask[resourceapi.Written](t.Context(), h, extension.WriteResources, json.RawMessage(question))
		if !errors.Is(err, kerr.InvalidRequest) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.50s: got %v, want %q", question, err, want)
		}
	}
	for _, broken := range []string{"", "{", `{"set": "a"} x`} {
		if decodeResourceCall([]byte(broken), &resourceapi.Write{}) == nil {
			t.Errorf("%q is accepted", broken)
		}
	}
	testutil.Must(t, h.admin.Close(t.Context()))
	for _, call := range []extension.Call{extension.ListResources, extension.WriteResources} {
		if _, err := extension.Ask[any](t.Context(), h, call, struct{}{}); !kerr.IsRetriable(err) {
			t.Errorf("a refused request: %v", err)
		}
	}
}

func TestResourcesKeepTheirSecrets(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: []string{enforce}})
	var lines bytes.Buffer
	log := audit.Start(slog.New(slog.NewJSONHandler(&lines, nil)), func(string) bool { return false })
	h.admin.Audit, h.apis[44] = log, log.Wrap([]codec.API{h.apis[44]})[0]
	keys, err := auth.NewScramKeys("hunter2")
	testutil.Must(t, err)
	keysText, err := json.Marshal(keys)
	testutil.Must(t, err)
	h.mustApply(h.withSpec(meta.KindUser, "u", `"authentication": {"type": "scram-sha-512", "scram": `+string(keysText)+`}`))
	h.mustApply(h.change(meta.KindSecret, "s", "", `"stringData": {"password": "hunter2"}`))
	h.mustApply(h.change(meta.KindSecret, "s", "", `"stringData": {"password": "hunter2"}`))
	log.Close()
	h.admin.Audit, h.apis[44] = nil, h.admin.incrementalAlterConfigsAPI()
	if count := strings.Count(lines.String(), "\n"); count != 2 {
		t.Errorf("two changes have %d lines: %s", count, &lines)
	}

	_, err = h.store.Patch(t.Context(), meta.KindUser, "u", []byte(`{"metadata": {"annotations": {"kaas.io/quota-override": "producer_byte_rate=1"}}}`))
	testutil.Must(t, err)
	broker := meta.NewKafkaBrokerConfig(&h.admin.Config.NodeID)
	broker.Spec.Config = map[string]any{"listener.name.plaintext.ssl.key.password": "hunter2"}
	typo := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser, Metadata: meta.ObjectMeta{Name: "typo"}}
	typo.Spec.Authentication = map[string]any{"password": "hunter2"}
	for _, result := range h.store.CreateAll(t.Context(), []meta.Object{broker, typo}) {
		testutil.Must(t, result.Err)
	}
	shown := lines.String()
	for _, kind := range []meta.Kind{meta.KindUser, meta.KindSecret, meta.KindBrokerConfig} {
		shown += fmt.Sprintf("%s", h.page(resourceapi.List{Kind: kind}).Objects)
	}
	if strings.Contains(shown, "hunter2") || strings.Contains(shown, "storedKey") || !strings.Contains(shown, "typo") {
		t.Errorf("lists and audit lines show %s", shown)
	}

	for _, spec := range []string{`"authentication": {"type": "scram-sha-512"}`, ""} {
		h.mustApply(h.withSpec(meta.KindUser, "u", spec))
		if text := h.storedText(meta.KindUser, "u"); !strings.Contains(text, "storedKey") || !strings.Contains(text, "quota-override") {
			t.Errorf("after {%s} the user is %s", spec, text)
		}
	}
	h.mustApply(h.withSpec(meta.KindUser, "u", `"authentication": {"type": "tls"}`))
	if text := h.storedText(meta.KindUser, "u"); strings.Contains(text, "storedKey") {
		t.Errorf("a user with a certificate is %s", text)
	}
}

// batchCounter counts the batches that are not empty.
type batchCounter struct {
	meta.ResourceStore
	batches atomic.Int32
}

func (s *batchCounter) CreateAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	s.batches.Add(int32(min(len(objects), 1)))
	return s.ResourceStore.CreateAll(ctx, objects)
}

func (s *batchCounter) DeleteAll(ctx context.Context, deletions []meta.Deletion) []error {
	s.batches.Add(int32(min(len(deletions), 1)))
	return s.ResourceStore.DeleteAll(ctx, deletions)
}

func TestManyResourcesAreBatchedAndPaged(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	h := newHarness(t, harnessOptions{quiet: true})
	store := &batchCounter{ResourceStore: h.store}
	h.admin.writer.Backend = change.Files{Storage: change.Storage{Store: store}}
	const count = 1000
	var creations, prunes []resourceapi.Change
	for i := range count {
		creations = append(creations, h.change(meta.KindTopic, fmt.Sprint("t", i), `, "annotations": {"a": "`+strings.Repeat("x", 500)+`"}`, `"spec": {}`))
	}
	mustPass := func(results []resourceapi.Result) {
		t.Helper()
		for _, result := range results {
			if result.Error != nil {
				t.Fatal(result.Error)
			}
		}
	}
	mustPass(h.writeAll("shop", false, creations...))
	pages := 0
	for list := (resourceapi.List{Kind: meta.KindTopic}); pages == 0 || list.After != ""; pages++ {
		page := h.page(list)
		for _, text := range page.Objects {
			var topic meta.KafkaTopic
			testutil.Must(t, json.Unmarshal(text, &topic))
			prunes = append(prunes, resourceapi.Change{Kind: meta.KindTopic, Name: topic.Metadata.Name, ResourceVersion: topic.Metadata.ResourceVersion, Prune: true})
		}
		list.After = page.Next
	}
	mustPass(h.writeAll("shop", false, prunes...))
	if len(prunes) != count || pages < 2 || store.batches.Load() != 2 {
		t.Errorf("%d topics on %d pages, in %d batches", len(prunes), pages, store.batches.Load())
	}
}

func TestAStatusIsNoConflict(t *testing.T) {
	t.Parallel()
	store := &awayStore{}
	h := newHarness(t, harnessOptions{wrap: func(s meta.ResourceStore) meta.ResourceStore { store.ResourceStore = s; return store }})
	h.mustApply(h.withSpec(meta.KindUser, "u", ""))
	change := h.withSpec(meta.KindUser, "u", `"quotas": {"producerByteRate": 1000}`)
	user, err := h.store.Get(t.Context(), meta.KindUser, "u")
	testutil.Must(t, err)
	user.(*meta.KafkaUser).Status.ObservedGeneration = 1
	_, err = h.store.UpdateStatus(t.Context(), user)
	testutil.Must(t, err)
	store.conflicts.Store(2)
	if got := h.mustApply(change).Generation; got != 2 {
		t.Errorf("the generation is %d", got)
	}
	if !h.writeAll("shop", false, change)[0].Conflict {
		t.Error("a change of an older spec is no conflict")
	}
}
