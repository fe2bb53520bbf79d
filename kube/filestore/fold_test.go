//go:build linux

package filestore

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"kaas/auth"
	"kaas/internal/testkit/testutil"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// aclStyles are ways to write entry number %d, with its dash in the column of the margin.
var aclStyles = []string{
	"- resource:\n    name: t%d\n    type: topic\n  operations:\n    - Read\n",
	"# before t%[1]d\n- {resource: {type: topic, name: 't%[1]d'}, operations: [Read]} # beside t%[1]d\n",
	"- operations: [Write]\n  resource:\n    type: topic\n    name: |-\n      t%d\n",
	"- resource: {type: group, name: \"t%d\"}\n  # inside\n  operations: [Read]\n",
}

func userWithACLs(n, margin int) string {
	var text strings.Builder
	text.WriteString("# the shop\napiVersion: kaas.io/v1alpha1\nkind: KafkaUser\nmetadata:\n  name: a\n")
	text.WriteString("spec:\n  authorization:\n    type: simple\n    acls:\n")
	for i := range n {
		for line := range strings.Lines(fmt.Sprintf(aclStyles[i%len(aclStyles)], i)) {
			text.WriteString(strings.Repeat(" ", margin) + line)
		}
	}
	return text.String() + "  quotas: {requestPercentage: 5} # the end\n"
}

func withoutComments(text string) string {
	return regexp.MustCompile(`(?m)^ *#.*\n| #.*`).ReplaceAllString(text, "")
}

func TestSplicedACLsLeaveEveryOtherByte(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	path := filepath.Join(dir, "a.yaml")
	text := strings.ReplaceAll(withoutComments(userWithACLs(24, 4)), "type: ", "type:   ")
	write(t, path, text)
	s := openStore(t, dir)
	user := storedUser(t, s)
	_, err := auth.AddBindings(user, nil, readingOf("new", auth.OperationRead))
	testutil.Must(t, err)
	_, err = s.Update(t.Context(), user)
	testutil.Must(t, err)
	user = storedUser(t, s)
	removed, err := auth.RemoveBindings(user, nil, func(b *auth.Binding) bool { return b.Resource.Name == "new" })
	testutil.Must(t, err)
	_, err = s.Update(t.Context(), user)
	if got := read(t, path); err != nil || len(removed) != 1 || got != text {
		t.Errorf("%v, removed %v:\n%s", err, removed, got)
	}
}

func readingOf(name string, operation auth.Operation) []auth.Binding {
	resource := auth.Resource{Type: auth.ResourceTopic, Name: name, Pattern: auth.PatternLiteral}
	return []auth.Binding{{Resource: resource, Host: "*", Operation: operation, Permission: auth.PermissionAllow}}
}

func storedUser(t *testing.T, s *Store) *meta.KafkaUser {
	t.Helper()
	object, err := s.Get(t.Context(), meta.KindUser, "a")
	testutil.Must(t, err)
	return object.(*meta.KafkaUser)
}

// After each write the file has what the editor makes of the whole text, and the store remembers what
// a parser finds in it.
func TestFoldedWritesEqualWholeOnes(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"indented":  userWithACLs(24, 6),
		"compact":   userWithACLs(24, 4),
		"bare":      withoutComments(userWithACLs(24, 6)),
		"bare CRLF": strings.ReplaceAll(withoutComments(userWithACLs(24, 6)), "\n", "\r\n"),
		"CRLF":      strings.ReplaceAll(userWithACLs(24, 6), "\n", "\r\n"),
		"an anchor": strings.Replace(userWithACLs(24, 6), "[Write]", "&w [Write]", 1),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := testutil.MemoryDir(t)
			path := filepath.Join(dir, "a.yaml")
			write(t, path, text)
			s, random := openStore(t, dir), testutil.Rand(t)
			for step := range 40 {
				before, user := read(t, path), storedUser(t, s)
				if !editACLs(t, random, user) {
					continue
				}
				var authorization map[string]any
				testutil.Must(t, yamltext.DecodeJSON([]byte(user.Spec.Authorization), &authorization))
				user.Status.ObservedGeneration = int64(step + 1)
				status, _ := encodeStatus(user)
				whole, err := yamltext.Patch(before, []yamltext.Change{
					{Key: "spec", Merge: map[string]any{"authorization": map[string]any{"acls": authorization["acls"]}}},
					{Key: "status", Replace: status},
				})
				testutil.Must(t, err)
				stored, err := s.Update(t.Context(), user)
				testutil.Must(t, err)
				user.Metadata = *stored.Meta()
				_, err = s.UpdateStatus(t.Context(), user)
				testutil.Must(t, err)
				got := read(t, path)
				if got != whole.Text {
					t.Fatalf("step %d: got\n%s\nwant\n%s", step, got, whole.Text)
				}
				parsed, err := parseFile(got)
				testutil.Must(t, err)
				s.writeMu.Lock()
				remembered := s.index.files[path].documents
				s.writeMu.Unlock()
				if a, b := parsed[0].acls, remembered[0].acls; a != nil && b != nil && max(a.values-b.values, b.values-a.values) <= 4*(step+1) {
					a.values = b.values // the estimate for an entry depends a little on the one before
				}
				if !reflect.DeepEqual(parsed, remembered) || storedUser(t, s).Spec.Authorization != user.Spec.Authorization {
					t.Fatalf("step %d: the store has %+v, and the file %+v", step, remembered[0].acls, parsed[0].acls)
				}
			}
		})
	}
}

func editACLs(t *testing.T, random *rand.Rand, user *meta.KafkaUser) bool {
	name := fmt.Sprint("t", random.IntN(30))
	if random.IntN(3) == 0 {
		removed, err := auth.RemoveBindings(user, nil, func(b *auth.Binding) bool { return b.Resource.Name == name })
		testutil.Must(t, err)
		return len(removed) > 0
	}
	changed, err := auth.AddBindings(user, nil, readingOf(name, auth.OperationRead+auth.Operation(random.IntN(4))))
	testutil.Must(t, err)
	return changed
}

// Not parallel: it counts the allocations of the whole process.
func TestOneMoreACLIsParsedAlone(t *testing.T) {
	allocations := func(acls int) float64 {
		dir := testutil.MemoryDir(t)
		write(t, filepath.Join(dir, "a.yaml"), userWithACLs(acls, 6))
		s := openStore(t, dir)
		var parsed *auth.User
		return testing.AllocsPerRun(6, func() {
			user := storedUser(t, s)
			generation := user.Metadata.Generation
			var err error
			if generation%2 == 0 {
				_, err = auth.AddBindings(user, parsed, readingOf(fmt.Sprint("new", generation), auth.OperationRead))
			} else {
				name := fmt.Sprint("t", 20+generation)
				_, err = auth.RemoveBindings(user, parsed, func(b *auth.Binding) bool { return b.Resource.Name == name })
			}
			testutil.Must(t, err)
			stored, err := s.Update(t.Context(), user)
			testutil.Must(t, err)
			user = stored.(*meta.KafkaUser)
			parsed, err = auth.ParseEdited(user, parsed)
			testutil.Must(t, err)
			user.Status.ObservedGeneration = user.Metadata.Generation
			_, err = s.UpdateStatus(t.Context(), user)
			testutil.Must(t, err)
			look(s, 0)
		})
	}
	if few, many := allocations(50), allocations(1000); many > 1.5*few {
		t.Errorf("a change allocates %.0f times among 50 ACLs, and %.0f times among 1,000", few, many)
	}
}
