package state

import (
	"cmp"
	"iter"
	"strings"

	"k8s.io/utils/third_party/forked/golang/btree"
)

// treeDegree balances the depth of a lookup against the size of the nodes that a change copies.
const treeDegree = 16

// owner marks the trees that an editor has changed since it last gave out an image. No reader can
// have them, so the editor changes them in place. It has a size, or all owners could be equal.
type owner struct{ _ byte }

// tree is a sorted map whose copies share their nodes. The zero value is empty.
type tree[K cmp.Ordered, V any] struct{ root *root[K, V] }

// root has either one entry or many. Most subjects have one version and most schemas one use, and
// a B-tree for each would take several times the memory.
type root[K cmp.Ordered, V any] struct {
	owner *owner
	one   entry[K, V]
	many  *btree.BTree[entry[K, V]]
}

type entry[K cmp.Ordered, V any] struct {
	key   K
	value V
}

func (t tree[K, V]) isEmpty() bool { return t.root == nil }

func (t tree[K, V]) find(key K) (value V, found bool) {
	switch {
	case t.root == nil:
	case t.root.many != nil:
		e, found := t.root.many.Get(entry[K, V]{key: key})
		return e.value, found
	case t.root.one.key == key:
		return t.root.one.value, true
	}
	return value, false
}

// get returns the zero value for a missing key.
func (t tree[K, V]) get(key K) V {
	value, _ := t.find(key)
	return value
}

func (t tree[K, V]) has(key K) bool {
	_, found := t.find(key)
	return found
}

// all yields the entries in ascending order.
func (t tree[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if t.root != nil && t.root.many != nil {
			t.root.many.Ascend(func(e entry[K, V]) bool { return yield(e.key, e.value) })
		} else if t.root != nil {
			yield(t.root.one.key, t.root.one.value)
		}
	}
}

// withPrefix yields the entries whose key begins with prefix, in ascending order.
func withPrefix[V any](t tree[string, V], prefix string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		visit := func(e entry[string, V]) bool {
			return strings.HasPrefix(e.key, prefix) && yield(e.key, e.value)
		}
		if t.root != nil && t.root.many != nil {
			t.root.many.AscendGreaterOrEqual(entry[string, V]{key: prefix}, visit)
		} else if t.root != nil {
			visit(t.root.one)
		}
	}
}

// backward yields the values in descending order.
func (t tree[K, V]) backward() iter.Seq[V] {
	return func(yield func(V) bool) {
		if t.root != nil && t.root.many != nil {
			t.root.many.Descend(func(e entry[K, V]) bool { return yield(e.value) })
		} else if t.root != nil {
			yield(t.root.one.value)
		}
	}
}

// last returns the value with the highest key, or the zero value.
func (t tree[K, V]) last() (value V) {
	switch {
	case t.root == nil:
		return value
	case t.root.many == nil:
		return t.root.one.value
	}
	e, _ := t.root.many.Max()
	return e.value
}

// put returns the value that it has replaced, if any.
func (t *tree[K, V]) put(o *owner, key K, value V) (old V, replaced bool) {
	e := entry[K, V]{key, value}
	if t.root == nil {
		t.root = &root[K, V]{owner: o, one: e}
		return old, false
	}
	if t.root.many != nil || t.root.one.key != key {
		e, replaced = t.editable(o).ReplaceOrInsert(e)
		return e.value, replaced
	}
	old = t.root.one.value
	if t.root.owner != o {
		t.root = &root[K, V]{owner: o}
	}
	t.root.one = e
	return old, true
}

func (t *tree[K, V]) remove(o *owner, key K) {
	if !t.has(key) {
		return
	}
	if t.root.many == nil {
		t.root = nil
		return
	}
	many := t.editable(o)
	many.Delete(entry[K, V]{key: key})
	if many.Len() == 1 {
		t.root = &root[K, V]{owner: o}
		t.root.one, _ = many.Min()
	}
}

// editable returns the entries of a tree that is not empty, in a B-tree that no reader has.
func (t *tree[K, V]) editable(o *owner) *btree.BTree[entry[K, V]] {
	switch old := t.root; {
	case old.many == nil:
		less := func(a, b entry[K, V]) bool { return a.key < b.key }
		// A list of free nodes would keep memory that the image does not count.
		many := btree.NewWithFreeList(treeDegree, less, btree.NewFreeList[entry[K, V]](0))
		many.ReplaceOrInsert(old.one)
		t.root = &root[K, V]{owner: o, many: many}
	case old.owner != o:
		// Clone writes to its receiver, which other goroutines are reading.
		shared := *old.many
		t.root = &root[K, V]{owner: o, many: shared.Clone()}
	}
	return t.root.many
}

// table is a tree whose keys are a text and a number, such as a context and an id.
type table[V any] struct{ rows tree[string, tree[int32, V]] }

func (t table[V]) row(text string) tree[int32, V] { return t.rows.get(text) }

// withPrefix yields the values whose text begins with prefix, by text and then by number.
func (t table[V]) withPrefix(prefix string) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, row := range withPrefix(t.rows, prefix) {
			for _, value := range row.all() {
				if !yield(value) {
					return
				}
			}
		}
	}
}

// put reports whether the key is new.
func (t *table[V]) put(o *owner, text string, number int32, value V) (added bool) {
	// Most texts are new, so trying that first saves the replay a search for each.
	var row tree[int32, V]
	row.put(o, number, value)
	row, existed := t.rows.put(o, text, row)
	if !existed {
		return true
	}
	_, replaced := row.put(o, number, value)
	t.rows.put(o, text, row)
	return !replaced
}

// remove reports whether the table had the key.
func (t *table[V]) remove(o *owner, text string, number int32) (removed bool) {
	row := t.row(text)
	if !row.has(number) {
		return false
	}
	row.remove(o, number)
	if row.isEmpty() {
		t.rows.remove(o, text)
	} else {
		t.rows.put(o, text, row)
	}
	return true
}
