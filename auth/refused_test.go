package auth

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/kube/filestore"
	"kaas/meta"
)

// userFile is the file of one KafkaUser with a directory that follows it.
type userFile struct {
	t         *testing.T
	path      string
	store     *filestore.Store
	directory *Directory
}

func newUserFile(t *testing.T) *userFile {
	t.Helper()
	dir := t.TempDir()
	store, err := filestore.Open(filestore.Options{Dir: dir, Logger: quiet(), NoNotify: true})
	if err != nil {
		t.Fatal(err)
	}
	directory, err := StartDirectory(t.Context(), DirectoryOptions{Store: store, Logger: quiet(), IndexResources: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		directory.Close()
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return &userFile{t, filepath.Join(dir, "alice.yaml"), store, directory}
}

func (f *userFile) write(spec string) *meta.KafkaUser {
	f.t.Helper()
	if err := os.WriteFile(f.path, []byte("apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaUser\nmetadata: {name: alice}\nspec:\n  "+spec+"\n"), 0o600); err != nil {
		f.t.Fatal(err)
	}
	f.store.Rescan(time.Now().Add(time.Minute))
	object, err := f.store.Get(f.t.Context(), meta.KindUser, "alice")
	return awaited(f.t, f.directory, object, err)
}

// mayRead is the decision with allow.everyone.if.no.acl.found.
func (f *userFile) mayRead(user, topic string) bool {
	return NewStandardAuthorizer(f.directory, nil, true).Authorize(UserPrefix+user, "10.0.0.1", OperationRead, ResourceTopic, topic)
}

func TestMisspeltDenialStillDenies(t *testing.T) {
	t.Parallel()
	const (
		allow = "{resource: {type: topic, name: '*'}, operation: All}"
		deny  = "{resource: {type: topic, name: sec, patternType: prefix}, operation: Read, host: 10.0.0.1, type: deny}"
		good  = "authorization: {type: simple, acls: [" + allow + "]}"
		meant = "authorization: {type: simple, acls: [" + allow + ", " + deny + "]}"
	)
	for _, slip := range [][2]string{
		{"host", "hots"}, {"type: deny", "tpye: deny"}, {"deny", "dney"}, {"name: sec", "nmae: sec"}, {"patternType", "paternType"}, {"prefix", "prefx"},
		{"operation: Read", "operatoin: Read"}, {"Read", "Raed"}, {"topic, name: sec", "topc, name: sec"}, {"resource: {type: topic, name: sec", "resorce: {type: topic, name: sec"},
		{"acls", "acl"}, {"authorization", "authorizaton"}, {"authorization: {type: simple, acls", "authorization: {type: simple}\n  x: {acls"},
	} {
		for _, running := range []bool{false, true} {
			t.Run(fmt.Sprint(slip[1], " ", running), func(t *testing.T) {
				t.Parallel()
				f := newUserFile(t)
				if running {
					f.write(good)
				}
				f.write(strings.Replace(meant, slip[0], slip[1], 1))
				if f.mayRead("alice", "secret") || f.mayRead("bob", "secret") {
					t.Errorf("the topic can be read: %+v", f.directory.Account("alice").ACLs)
				}
				if f.write(good); !f.mayRead("alice", "secret") {
					t.Error("the denial outlived its spec")
				}
			})
		}
	}
}

func TestMisspeltAllowRuleOpensNothing(t *testing.T) {
	t.Parallel()
	f := newUserFile(t)
	f.write("authorization: {acls: [{resource: {type: topic, name: a}, operation: Read, hots: 10.0.0.2}, {resource: {type: topic, name: b}, operation: Read}]}")
	if f.mayRead("alice", "a") || f.mayRead("bob", "a") || f.mayRead("bob", "b") || !f.mayRead("bob", "unnamed") {
		t.Errorf("%+v", f.directory.Account("alice").User)
	}
}

func TestStrimziUserStaysConsistent(t *testing.T) {
	t.Parallel()
	f := newUserFile(t)
	resource := f.write(`quotas: {producerByteRate: 1024, consumerByteRate: 2048, controllerMutationRate: 10}
  authorization:
    type: simple
    acls:
      - resource: {type: topic, name: a}
        operation: Read
      - resource: {type: cluster, name: my-cluster, patternType: literal}
        operation: Describe # kept`)
	write := Binding{Resource{ResourceTopic, "a", PatternLiteral}, "User:alice", Wildcard, OperationWrite, PermissionAllow}
	if _, err := AddBindings(resource, nil, []Binding{write}); err != nil {
		t.Fatal(err)
	}
	stored, err := f.store.Update(t.Context(), resource)
	awaited(t, f.directory, stored, err)
	account := f.directory.Account("alice")
	if fmt.Sprint(account.Quotas) != "map[consumer_byte_rate:2048 controller_mutation_rate:10 producer_byte_rate:1024]" || len(account.Bindings()) != 3 || account.ACLs[1].Resource.Name != ClusterName {
		t.Errorf("%+v", account.User)
	}
	text, err := os.ReadFile(f.path)
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{"kafka.strimzi.io/v1beta2": true, "producerByteRate: 1024": true, "operation: Describe # kept": true, "operation: Read": false, "- Write": true} {
		if strings.Contains(string(text), part) != want {
			t.Errorf("%q: want %v in\n%s", part, want, text)
		}
	}
}
