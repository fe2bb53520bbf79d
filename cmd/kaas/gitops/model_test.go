//go:build linux

package gitops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"

	"kaas/cmd/kaas/cli"
	"kaas/cmd/kaas/validate"
	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
	"kaas/kube/rules"
	"kaas/meta"
)

// files are those of one set, by name.
type files map[string]string

func (f files) read(t *testing.T) *validate.Set {
	dir := t.TempDir()
	for name, text := range f {
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	set, err := validate.ReadSet([]string{dir}, nil)
	testutil.Must(t, err)
	return set
}

func avroRecord(name string, fields ...string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"namespace":"shop","fields":[%s]}`, name, strings.Join(fields, ","))
}

// edited returns the files with one of them written again or removed. Both sets may list the topics
// and users, and each has its own schema, which imports a type that they share.
func (f files) edited(random *rand.Rand, set string) files {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	n, value := pick("0", "1"), pick("1", "2", "3")
	login := pick("", "authentication: {type: scram-sha-512},", "authentication: {type: scram-sha-512},",
		"authentication: {type: scram-sha-512, password: {name: pw"+n+"}},")
	user := manifest("KafkaUser", "u"+n, login+pick("", "quotas: {producerByteRate: "+value+"000},")+
		"authorization: {acls: [{resource: {type: topic, name: t"+value+"}, operations: [Read]}]}")
	header := []string{`{"name":"at","type":"long"}`, `{"name":"by","type":"string","default":""}`, `{"name":"id","type":"int"}`}
	choices := [][2]string{
		{"t" + n + ".yaml", topic("t"+n, "partitions: "+value+pick("", ", config: {retention.ms: "+value+"000000000}"))},
		{"u" + n + ".yaml", user + secret("pw"+n, "of-the-secret")},
		{"u" + n + ".yaml", user + secret("pw"+n, "of-the-secret")},
		{"defaults.yaml", manifest("KafkaBrokerConfig", "defaults", "config: {log.retention.ms: "+value+"000000000}")},
		{"group.yaml", manifest("KafkaGroupConfig", "g", "config: {consumer.session.timeout.ms: 5000"+value+"}")},
		{"metrics.yaml", manifest("KafkaClientMetrics", "m", "config: {interval.ms: "+value+"000}")},
		{"quota.yaml", manifest("KafkaQuota", "q", "name: clients/c, config: {producer_byte_rate: "+value+"000}")},
		{"schema.yaml", manifest("KafkaSchema", set, "schemaFile: event.avsc"+pick("", ", compatibility: FULL", ", compatibility: NONE"))},
		{"header.avsc", avroRecord("Header", header[:1+random.IntN(len(header))]...)},
	}
	next, chosen := maps.Clone(f), choices[random.IntN(len(choices))]
	if next[chosen[0]] = chosen[1]; random.IntN(6) == 0 && strings.HasSuffix(chosen[0], ".yaml") {
		delete(next, chosen[0])
	}
	return next
}

// model is what must hold after any sequence of applies and requests.
type model struct {
	*rig
	// newest is the password that a request has set last. replaced are those before it.
	newest   map[string]requested
	replaced map[string][]string
}

// requested is a password, and the Secret that the user named when it was set.
type requested struct{ password, secret string }

// snapshot has the fields of each resource, as a plan names them.
func (m *model) snapshot() map[Name]fields {
	all := map[Name]fields{}
	for _, kind := range meta.AllKinds() {
		objects, err := m.Resources(m.t.Context(), kind)
		testutil.Must(m.t, err)
		for _, object := range objects {
			if name := nameOf(object); name.Name != meta.SchemasTopic {
				all[name] = shownFields(object)
				all[name].set("set", rules.SetOf(object))
			}
		}
	}
	return all
}

// applyAsPlanned checks that the state changes by exactly what the plan says.
func (m *model) applyAsPlanned(options Options, f files) (applied bool) {
	before := m.snapshot()
	m.writes = 0
	run := Run{Options: options, Broker: m.rig, Dir: f.read(m.t), Patience: time.Minute}
	p, err := run.Apply(m.t.Context(), func(*Plan) error { return nil })
	after := m.snapshot()
	if err != nil {
		if p == nil || m.writes > 0 || !reflect.DeepEqual(before, after) {
			m.t.Fatalf("an apply has failed after %d writes: %v\n%v", m.writes, err, f)
		}
		return false
	}
	for _, c := range p.Changes {
		planned := slices.DeleteFunc(slices.Clone(c.Fields), func(f FieldChange) bool { return f.Hidden })
		isAsPlanned := (c.Action == Prune) == (after[c.Name] == nil)
		if isAsPlanned && c.Action == Update {
			made := changedFields(before[c.Name], after[c.Name])
			isAsPlanned = len(planned)+len(made) == 0 || reflect.DeepEqual(planned, made)
		}
		switch {
		case c.Kind == meta.KindSecret:
		case !isAsPlanned:
			m.t.Fatalf("%v is now %v, after this plan:\n%s", c.Name, after[c.Name], textOf(m.t, p))
		case c.Action == Prune && c.Kind == meta.KindUser:
			delete(m.newest, c.Name.Name)
			delete(m.replaced, c.Name.Name)
		}
		delete(before, c.Name)
		delete(after, c.Name)
	}
	if !reflect.DeepEqual(before, after) {
		m.t.Fatalf("%v became %v, which this plan lacks:\n%s", before, after, textOf(m.t, p))
	}
	run = Run{Options: options, Broker: m.rig, Dir: f.read(m.t), Patience: time.Minute}
	if again, err := run.Diff(m.t.Context()); err != nil || len(again.Changes) > 0 {
		m.t.Fatalf("a second plan has %v and:\n%s", err, textOf(m.t, again))
	}
	m.checkSchema(options.Set, f)
	m.checkPasswords()
	return true
}

// checkSchema finds the files' own texts in the version that the manifest reports, and its level.
func (m *model) checkSchema(set string, f files) {
	objects, err := m.Resources(m.t.Context(), meta.KindSchema, set)
	if testutil.Must(m.t, err); len(objects) == 0 {
		return
	}
	resource := objects[0].(*meta.KafkaSchema)
	testutil.Eventually(m.t, func() error {
		return m.WithRegistry(m.t.Context(), func(ctx context.Context, remote *cli.SchemaSession) error {
			objects, err := m.Resources(ctx, meta.KindSchema, set)
			if err != nil {
				return err
			}
			var own, imported cli.SchemaVersion
			var config struct{ CompatibilityLevel string }
			err = remote.Get(ctx, fmt.Sprintf("/subjects/%s/versions/%d", set, objects[0].(*meta.KafkaSchema).Status.Version), &own)
			if err == nil {
				err = remote.Get(ctx, fmt.Sprint("/subjects/shop.Header/versions/", own.References[0].Version), &imported)
			}
			if err == nil {
				err = remote.Get(ctx, "/config/"+set, &config, sr.DefaultToGlobal)
			}
			if err == nil && (imported.Schema != f["header.avsc"] || config.CompatibilityLevel != cmp.Or(resource.Spec.Compatibility, "BACKWARD")) {
				err = fmt.Errorf("%s imports %s at the level %s, want %v", set, imported.Schema, config.CompatibilityLevel, f)
			}
			return err
		})
	})
}

func (m *model) logsIn(user, password string) bool {
	client, err := kgo.NewClient(kgo.SeedBrokers(m.Bootstrap), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	testutil.Must(m.t, err)
	defer client.Close()
	if err = client.Ping(m.t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		testutil.Must(m.t, err)
	}
	return err == nil
}

// login returns whether a user may log in, and the Secret that it names.
func (m *model) login(user string) (hasLogin bool, secret string) {
	users, err := m.Resources(m.t.Context(), meta.KindUser, user)
	if testutil.Must(m.t, err); len(users) == 0 {
		return false, ""
	}
	resource := users[0].(*meta.KafkaUser)
	secret, _, _ = rules.PasswordSecret(resource)
	return rules.HasPassword(resource), strings.TrimPrefix(secret, user) // a generated one has its name
}

func (m *model) setPassword(user, password string) {
	hasLogin, secret := m.login(user)
	if !hasLogin {
		return
	}
	upsert := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}
	altered, err := m.admin.AlterUserSCRAMs(m.t.Context(), nil, []kadm.UpsertSCRAM{upsert})
	testutil.Must(m.t, errors.Join(err, altered.Error()))
	if old, isSet := m.newest[user]; isSet {
		m.replaced[user] = append(m.replaced[user], old.password)
	} else if secret != "" {
		m.replaced[user] = append(m.replaced[user], "of-the-secret")
	}
	m.newest[user] = requested{password, secret}
}

func (m *model) checkPasswords() {
	for user, newest := range m.newest {
		if hasLogin, secret := m.login(user); hasLogin && secret != newest.secret {
			delete(m.newest, user) // a Secret may bring a newer password
		} else if m.logsIn(user, newest.password) != hasLogin {
			m.t.Fatalf("%s has a login: %v, and its newest password does the opposite", user, hasLogin)
		}
	}
	for user, replaced := range m.replaced {
		for _, password := range []string{replaced[0], replaced[len(replaced)-1]} {
			if m.logsIn(user, password) {
				m.t.Fatalf("%s logs in with the replaced password %s", user, password)
			}
		}
	}
}

func TestRandomChangesOfTwoSets(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	broker := kaastest.Start(t, kaastest.WithSchemaRegistry(), kaastest.WithUser("admin", "admin-password"),
		kaastest.WithConfig("connection.failed.authentication.delay.ms", "0"))
	onBroker(t, broker, func(r *rig) {
		m := &model{rig: r, newest: map[string]requested{}, replaced: map[string][]string{}}
		random, sets := testutil.Rand(t), map[string]files{}
		for _, set := range []string{"sales", "billing"} {
			sets[set] = files{
				"own.yaml": topic(set, ""), "header.avsc": avroRecord("Header", `{"name":"at","type":"long"}`),
				"event.avsc":  avroRecord(strings.ToUpper(set), `{"name":"header","type":"Header"}`),
				"schema.yaml": manifest("KafkaSchema", set, "schemaFile: event.avsc"),
			}
		}
		applied, reverted := 0, 0
		for round := range testutil.Size(25, 300) {
			set, other := "sales", "billing"
			if random.IntN(2) == 0 {
				set, other = other, set
			}
			options := Options{Set: set, Prune: true, AllowDataLoss: true}
			if random.IntN(2) == 0 {
				options.TakeOver = other
			}
			if random.IntN(3) == 0 {
				m.setPassword(fmt.Sprint("u", random.IntN(2)), fmt.Sprint("password-", round))
			}
			// The other set may have taken or changed what this one lists, so start from a state that it has made.
			isCurrent := m.applyAsPlanned(options, sets[set])
			before, next := m.snapshot(), sets[set].edited(random, set)
			if m.applyAsPlanned(options, next) {
				applied++
				if isCurrent && random.IntN(3) == 0 && m.applyAsPlanned(options, sets[set]) {
					reverted++
					m.checkRevert(before, set)
				} else {
					sets[set] = next
				}
			}
		}
		if applied == 0 || reverted == 0 {
			t.Errorf("%d changes were applied, and %d reverted", applied, reverted)
		}
	}, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", "sasl.username=admin", "sasl.password=admin-password",
		"basic.auth.credentials.source=SASL_INHERIT")
}

// checkRevert compares what the set had before a change. An import may be the other set's by now.
func (m *model) checkRevert(before map[Name]fields, set string) {
	after := m.snapshot()
	for name, had := range before {
		if had[fieldKey{name: "set"}].text == set && name.Kind != meta.KindSchema && !maps.Equal(had, after[name]) {
			m.t.Fatalf("after a revert %v is %v, and it was %v", name, after[name], had)
		}
	}
}
