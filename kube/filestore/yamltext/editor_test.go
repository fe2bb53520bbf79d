package yamltext

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// author writes a random document as people do, and remembers the lines of each entry.
type author struct {
	*rand.Rand
	lines   []string // the last one is being written
	names   int
	entries []*written
}

// written is an entry of a mapping or a list. Its lines count from 0.
type written struct {
	path        []any // keys and positions
	value       any
	first, last int
	parent      *written
	inFlow      bool
}

// lastLines would not survive an encoding of the whole document.
const lastLines = "\n\n# foot\nkind:   Other"

func writeDocument(random *rand.Rand) (_ *author, spec map[string]any) {
	a := &author{Rand: random, lines: []string{"# head", "spec:"}}
	a.newLine(2)
	spec = a.collection(&written{}, false, false, 2).(map[string]any)
	a.lines = append(a.lines, strings.Split(lastLines, "\n")[1:]...)
	return a, spec
}

func (a *author) write(text string) { a.lines[len(a.lines)-1] += text }

func (a *author) name() string {
	a.names++
	return fmt.Sprint("k", a.names)
}

func (a *author) pick(texts ...string) string { return texts[a.IntN(len(texts))] }

// newLine may first write a comment on the old line, a blank line, or a line of comment.
func (a *author) newLine(margin int) {
	a.write(a.pick("", "", "", " # é, "+a.name(), "   #"+a.name()+": ["))
	a.nextEntryLine(margin)
}

func (a *author) nextEntryLine(margin int) {
	spaces := strings.Repeat(" ", margin)
	if a.IntN(4) == 0 {
		a.lines = append(a.lines, "")
	}
	if a.IntN(4) == 0 {
		a.lines = append(a.lines, spaces+"# it's "+a.name())
	}
	a.lines = append(a.lines, spaces)
}

func (a *author) scalar() any {
	name := a.name()
	forms := []struct {
		text  string
		value any
	}{
		{name, name}, {"é " + name, "é " + name}, {"!!str " + name, name}, {"&" + name + " " + name, name},
		{`"` + name + `\", # ]"`, name + `", # ]`}, {"'" + name + "'' }'", name + "' }"},
		{name[1:], json.Number(name[1:])},
	}
	form := forms[a.IntN(len(forms))]
	a.write(form.text)
	return form.value
}

// collection writes the entries of a mapping or a list, from where the line has got to.
func (a *author) collection(parent *written, isList, isFlow bool, margin int) any {
	mapping, list := map[string]any{}, []any{}
	spread := isFlow && a.IntN(3) == 0
	for i, n := 0, 1+a.IntN(3); i < n; i++ {
		switch {
		case spread:
			a.newLine(margin + 2)
		case isFlow && i > 0:
			a.write(" ")
		case i > 0 && strings.HasSuffix(a.lines[len(a.lines)-1], "literal"):
			a.nextEntryLine(margin)
		case i > 0:
			a.newLine(margin)
		}
		entry := &written{first: len(a.lines) - 1, parent: parent, inFlow: isFlow}
		key := a.name()
		if isList {
			entry.path = append(slices.Clone(parent.path), i)
		} else {
			entry.path = append(slices.Clone(parent.path), key)
			a.write(a.pick(key, key, `"`+key+`"`) + ":")
		}
		a.value(entry, isList, margin)
		entry.last = len(a.lines) - 1
		a.entries = append(a.entries, entry)
		mapping[key], list = entry.value, append(list, entry.value)
		if isFlow && (i < n-1 || spread && a.IntN(2) == 0) {
			a.write(",")
		}
	}
	if spread {
		a.newLine(margin + 1)
	}
	if isList {
		return list
	}
	return mapping
}

func (a *author) value(entry *written, inList bool, margin int) {
	isList, nested := !inList && a.IntN(2) == 0, len(entry.path) < 5 && a.IntN(5) < 3
	if inList && !entry.inFlow {
		a.write("-")
	}
	if nested && !entry.inFlow && a.IntN(3) > 0 {
		deeper := margin + 2
		if inList {
			a.write(" ")
		} else {
			if deeper = margin + 2*a.IntN(3); deeper == margin && !isList {
				deeper += 3
			}
			a.newLine(deeper)
		}
		entry.value = a.collection(entry, isList, false, deeper)
		return
	}
	if !inList || !entry.inFlow {
		a.write(a.pick(" ", " ", "   "))
	}
	switch {
	case nested && isList:
		a.write("[")
		entry.value = a.collection(entry, true, true, margin)
		a.write("]")
	case nested:
		a.write("{")
		entry.value = a.collection(entry, false, true, margin)
		a.write("}")
	case !entry.inFlow && a.IntN(6) == 0:
		name := a.name()
		a.write("|-")
		a.lines = append(a.lines, strings.Repeat(" ", margin+8)+"# "+name+" literal")
		entry.value = "# " + name + " literal"
	default:
		entry.value = a.scalar()
	}
}

// changed returns a copy of a tree in which change has replaced the value at a path.
func changed(tree any, path []any, change func(any) any) any {
	if len(path) == 0 {
		return change(tree)
	}
	if key, ok := path[0].(string); ok {
		mapping := maps.Clone(tree.(map[string]any))
		mapping[key] = changed(mapping[key], path[1:], change)
		return mapping
	}
	list, at := slices.Clone(tree.([]any)), path[0].(int)
	list[at] = changed(list[at], path[1:], change)
	return list
}

// randomChange replaces an entry, removes it, or adds one beside it. It also returns the old lines
// that may differ afterwards, apart from commas and from the brackets of what has become empty.
func (a *author) randomChange(tree any) (_ any, first, last int) {
	entry := a.entries[a.IntN(len(a.entries))]
	values := []any{"a,b", "no", "x: y\n", json.Number("0"), []any{"a", "b"}, map[string]any{"new": map[string]any{"a": true}}}
	value, step := values[a.IntN(len(values))], entry.path[len(entry.path)-1]
	key, inMapping := step.(string)
	switch kind := a.IntN(3); {
	case kind == 0 && inMapping:
		return changed(tree, entry.path, func(any) any { return value }), entry.first, entry.last
	case kind == 1:
		return changed(tree, entry.parent.path, func(parent any) any {
			if inMapping {
				mapping := maps.Clone(parent.(map[string]any))
				delete(mapping, key)
				return mapping
			}
			return slices.Delete(slices.Clone(parent.([]any)), step.(int), step.(int)+1)
		}), entry.first, entry.last
	}
	first = len(a.lines)
	for _, sibling := range a.entries {
		if sibling.parent == entry.parent && sibling.inFlow {
			first = sibling.last // the new entry may join the line of the last one
		}
	}
	return changed(tree, entry.parent.path, func(parent any) any {
		if inMapping {
			return MergePatch(maps.Clone(parent.(map[string]any)), map[string]any{"added": value})
		}
		return append(slices.Clone(parent.([]any)), value)
	}), first, first
}

func TestChangeTouchesOnlyTheLinesOfItsValue(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	random := testutil.Rand(t)
	loosely := strings.NewReplacer(",", "", " {}", "", " []", "")
	for range 2000 {
		a, have := writeDocument(random)
		newline := a.pick("\n", "\r\n")
		text := strings.Join(a.lines, newline) + a.pick(newline, "")
		want, first, last := a.randomChange(have)
		patch := DiffPatch(have, want.(map[string]any))
		after, err := Patch(text, []Change{{Key: "spec", Merge: patch}})
		if err != nil {
			t.Fatalf("%v: %v in\n%s", err, patch, text)
		}
		got, _ := json.Marshal(after.Tree["spec"])
		if wanted, _ := json.Marshal(want); string(got) != string(wanted) {
			t.Fatalf("%v made\n%s\nof\n%s", patch, after.Text, text)
		}
		if strings.Count(after.Text, newline) != strings.Count(after.Text, "\n") {
			t.Fatalf("mixed line breaks in %q", after.Text)
		}
		rest := strings.Split(after.Text, newline)
		for i, line := range a.lines {
			if i >= first && i <= last {
				continue
			}
			at := slices.IndexFunc(rest, func(other string) bool { return loosely.Replace(other) == loosely.Replace(line) })
			if at < 0 {
				t.Fatalf("%v lost line %d, %q, and made\n%s\nof\n%s", patch, i+1, line, after.Text, text)
			}
			rest = rest[at+1:]
		}
	}
}

// scrambled removes, adds, reorders and replaces at every level of a tree.
func scrambled(a *author, tree any) any {
	switch tree := tree.(type) {
	case map[string]any:
		mapping := map[string]any{}
		for _, key := range slices.Sorted(maps.Keys(tree)) {
			if a.IntN(4) > 0 {
				mapping[key] = scrambled(a, tree[key])
			}
			if a.IntN(4) == 0 {
				mapping[a.name()] = tree[key]
			}
		}
		return mapping
	case []any:
		list := []any{}
		for range a.IntN(5) {
			item := tree[a.IntN(len(tree))]
			if a.IntN(3) == 0 {
				item = scrambled(a, item)
			}
			list = append(list, item)
		}
		return list
	}
	return []any{tree, a.name()}[a.IntN(2)]
}

func TestManyChangesAtOnceAreEditedInPlace(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	random := testutil.Rand(t)
	for range 1000 {
		a, have := writeDocument(random)
		text, patch := strings.Join(a.lines, "\n"), DiffPatch(have, scrambled(a, have).(map[string]any))
		if after, err := Patch(text, []Change{{Key: "spec", Merge: patch}}); err != nil || !strings.HasSuffix(after.Text, lastLines) {
			t.Fatalf("%v (%v) made\n%s\nof\n%s", patch, err, after.Text, text)
		}
	}
}

func TestReplacedValueKeepsItsComments(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	random := testutil.Rand(t)
	marks := regexp.MustCompile(`# é, k\d+|#k\d+: \[|# it's k\d+`)
	comments := func(text string) []string { return slices.Sorted(slices.Values(marks.FindAllString(text, -1))) }
	for range 2000 {
		a, have := writeDocument(random)
		text := strings.Join(a.lines, a.pick("\n", "\r\n"))
		entry := a.entries[a.IntN(len(a.entries))]
		values := []any{"new", []any{"new"}, []any{map[string]any{"new": true, "too": true}}}
		want := changed(have, entry.path, func(any) any { return values[a.IntN(len(values))] })
		patch := DiffPatch(have, want.(map[string]any))
		after, err := Patch(text, []Change{{Key: "spec", Merge: patch}})
		if err != nil || !slices.Equal(comments(after.Text), comments(text)) ||
			!strings.HasSuffix(strings.ReplaceAll(after.Text, "\r", ""), lastLines) {
			t.Fatalf("%v (%v) made\n%s\nof\n%s", patch, err, after.Text, text)
		}
	}
}

func TestEditsFollowTheAuthorsStyle(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"spec: {a: 1, b: 2, c: 3} # x", `{"a":null,"c":null}`, "spec: {b: 2} # x"},
		{"spec: { a: 1 }", `{"a":null,"b":"x,y"}`, "spec: { b: 'x,y' }"},
		{"spec:\n  a: 'x'   # why\n  b:\n", `{"a":"z","b":1}`, "spec:\n  a: 'z'   # why\n  b: 1\n"},
		{"spec: # why\n  a: 1\n", `{"a":null}`, "spec: {} # why\n"},
		{"spec: {} # why\n", `{"a":{"b":1}}`, "spec: # why\n  a:\n    b: 1\n"},
		{"spec:\n  a: |+\n    x\n\n", `{"b":1}`, "spec:\n  a: |+\n    x\n\n  b: 1\n"},
		{"spec:\n  a:\n  - x # 1\n  - z", `{"a":["w","x","z","v"]}`, "spec:\n  a:\n  - w\n  - x # 1\n  - z\n  - v\n"},
		{"spec: {\n  a: 1, # 1\n  b: 2 # 2\n}", `{"c":3}`, "spec: {\n  a: 1, # 1\n  b: 2, # 2\n  c: 3\n}"},
		{"{kind: A, spec: {a: [x, z]}}", `{"a":["x"],"b":{"c":"d"}}`, "{kind: A, spec: {a: [x], b: {c: d}}}"},
		{"{\n  \"spec\": {\n    \"a\": 1,\n    \"b\": 2\n  }\n}", `{"b":null}`, "{\n  \"spec\": {\n    \"a\": 1\n  }\n}"},
		{"{\n  \"spec\": {\n    \"a\": 1\n  }\n}", `{"b":"x"}`, "{\n  \"spec\": {\n    \"a\": 1,\n    \"b\": \"x\"\n  }\n}"},
		{"x: &d {a: 1}\nspec:\n  c: *d # same\n", `{"c":{"b":2}}`, "x: &d {a: 1}\nspec:\n  c: # same\n    a: 1\n    b: 2\n"},
		{"spec:\n  a: # 1\n    - x # 2\n    # 3\n    - '# z' # 4\n  b: 1\n", `{"a":"w"}`, "spec:\n  a: w # 1\n    # 2\n    # 3\n    # 4\n  b: 1\n"},
		{"spec:\n  a: [x, # 1\n    z#z] # 2\n", `{"a":"w"}`, "spec:\n  # 1\n  a: w # 2\n"},
		{"spec:\n  a: | # 1\n    # x\n", `{"a":"w"}`, "spec:\n  # 1\n  a: w\n"},
		{"spec:\n  a:\n  - x # 1\n  - z\n", `{"a":["w","z"]}`, "spec:\n  a:\n  # 1\n  - w\n  - z\n"},
		{"spec: {a: \"x\n  z\", b: [ # 1\n  ]}", `{"b":1}`, "# 1\nspec: {a: \"x\n  z\", b: 1}"},
		{"spec:\n  ? a\n  : 1 # odd\n", `{"b":2}`, "spec:\n  a: 1 # odd\n  b: 2\n"},
	} {
		change := Change{Key: "spec"}
		testutil.Must(t, DecodeJSON([]byte(c[1]), &change.Merge))
		if got, err := Patch(c[0], []Change{change}); err != nil || got.Text != c[2] {
			t.Errorf("%q with %s is %q (%v), want %q", c[0], c[1], got.Text, err, c[2])
		}
	}
}
