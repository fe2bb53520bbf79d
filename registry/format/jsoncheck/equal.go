package jsoncheck

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"math"
	"math/bits"
	"slices"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/jsontree"
	"kaas/registry/format/jsondialect"
)

// Up to these numbers of names and of constants, comparing each is faster than hashing.
const (
	scannedNames     = 12
	scannedConstants = 3
)

// rehashedTokens is the largest value of a record whose hash is not kept in run.hashes. Without those,
// uniqueItems in a recursive schema would hash a value again for each level above it.
const rehashedTokens = 64

// seed is random, so that no client can choose values whose hashes collide.
var seed = maphash.MakeSeed()

// enum has the values of the keyword "enum", or the one of "const".
type enum struct {
	// values has an array, whose items the entries point to. The entries are sorted by hash.
	values  jsontree.Tape
	entries []entry
	kinds   typeSet
	// listing is the start of the array's JSON.
	listing string
}

type entry struct {
	hash uint64
	at   int
}

// enumOf returns nil for a schema without the keyword "enum".
func (b *builder) enumOf(s *library.Schema) *enum {
	if s.Enum != nil && b.enums[s] == nil {
		b.enums[s] = b.newEnum(s.Enum.Values)
	}
	return b.enums[s]
}

// constantOf returns nil for a schema without the keyword "const".
func (b *builder) constantOf(s *library.Schema) *enum {
	if s.Const != nil && b.constants[s] == nil {
		b.constants[s] = b.newEnum([]any{*s.Const})
	}
	return b.constants[s]
}

func (b *builder) newEnum(values []any) *enum {
	e, err := readEnum(values)
	if err != nil {
		b.err = fmt.Errorf("a value of an enum or a const cannot be compared: %w", err)
		return &enum{}
	}
	b.keep(rulesBytes + nameBytes + e.values.Bytes() + 16*cap(e.entries) + len(e.listing))
	return e
}

func readEnum(values []any) (*enum, error) {
	array := slices.Clone(jsondialect.Tree(values).Append(nil, jsontree.Style{Sorted: true}))
	e := &enum{entries: make([]entry, 0, len(values)), listing: shorten(string(array[1 : len(array)-1]))}
	if err := e.values.Read(array, jsontree.MaxDepth, math.MaxInt); err != nil {
		return nil, err
	}
	r := run{steps: math.MaxInt}
	for at := 1; at < e.values.Len(); at = e.values.Next(at) {
		e.entries = append(e.entries, entry{r.hash(&e.values, at), at})
		e.kinds |= 1 << e.values.Kind(at)
	}
	slices.SortFunc(e.entries, func(a, b entry) int { return cmp.Compare(a.hash, b.hash) })
	return e, r.err
}

func (r *run) isAmong(e *enum, at int) bool {
	if !e.kinds.has(r.tape.Kind(at)) {
		return false
	}
	if len(e.entries) <= scannedConstants {
		return slices.ContainsFunc(e.entries, func(constant entry) bool { return r.equal(at, &e.values, constant.at) })
	}
	hash := r.hash(&r.tape, at)
	i, _ := slices.BinarySearchFunc(e.entries, hash, func(e entry, hash uint64) int { return cmp.Compare(e.hash, hash) })
	for ; i < len(e.entries) && e.entries[i].hash == hash && r.err == nil; i++ {
		if r.equal(at, &e.values, e.entries[i].at) {
			return true
		}
	}
	return false
}

func mix(a, b uint64) uint64 { return maphash.Comparable(seed, [2]uint64{a, b}) }

// hash is the same for equal values, whatever the spelling of their numbers and the order of their members.
func (r *run) hash(t *jsontree.Tape, at int) uint64 {
	if !r.spend(1) {
		return 0
	}
	keeps := t == &r.tape && t.Next(at)-at > rehashedTokens
	if keeps {
		if sum, known := r.hashes[at]; known {
			return sum
		}
	}
	kind := t.Kind(at)
	sum := uint64(kind)
	switch kind {
	case jsontree.Array:
		for item := at + 1; item < t.Next(at); item = t.Next(item) {
			sum = mix(sum, r.hash(t, item))
		}
	case jsontree.Object:
		for name := at + 1; name < t.Next(at); name = t.Next(name + 1) {
			sum += mix(r.hash(t, name), r.hash(t, name+1))
		}
	case jsontree.Number:
		var buffer digitBuffer
		d := r.decimal(t.Text(at), &buffer)
		sum = mix(maphash.Bytes(seed, d.digits), uint64(4*d.point+int64(d.sign)))
	default:
		text := t.Text(at)
		r.spend(len(text) / bytesPerStep)
		sum += maphash.String(seed, text)
	}
	if keeps {
		if r.hashes == nil || len(r.hashes) == memoEntries {
			r.hashes = map[int]uint64{}
		}
		r.spend(memoSteps)
		r.hashes[at] = sum
	}
	return sum
}

// equal compares a value of the record with one of any tape.
func (r *run) equal(at int, t *jsontree.Tape, other int) bool {
	kind := r.tape.Kind(at)
	if kind != t.Kind(other) {
		return false
	}
	if kind == jsontree.Array || kind == jsontree.Object {
		return r.tape.Count(at) == t.Count(other) && r.equalContents(at, t, other)
	}
	a, b := r.tape.Text(at), t.Text(other)
	if !r.spend(min(len(a), len(b)) / bytesPerStep) {
		return false
	}
	if a == b || kind != jsontree.Number {
		return a == b
	}
	var bufferA, bufferB digitBuffer
	return r.decimal(a, &bufferA).compare(r.decimal(b, &bufferB)) == 0
}

// equalContents takes two arrays or two objects with the same count.
func (r *run) equalContents(at int, t *jsontree.Tape, other int) bool {
	own := &r.tape
	for a, b := at+1, other+1; a < own.Next(at); a, b = own.Next(a), t.Next(b) {
		if !r.spend(1) {
			return false
		}
		counterpart := b
		if own.Kind(at) == jsontree.Object {
			counterpart = b + 1
			if !r.equal(a, t, b) {
				counterpart = r.findMember(t, other, own.Text(a))
			}
			a++
			b++
		}
		if counterpart == 0 || !r.equal(a, t, counterpart) {
			return false
		}
	}
	return true
}

// findMember returns the token of a member's value, or 0.
func (r *run) findMember(t *jsontree.Tape, object int, wanted string) int {
	if !r.spend(1 + t.Count(object)*(bytesPerStep+len(wanted))/(4*bytesPerStep)) {
		return 0
	}
	for name := object + 1; name < t.Next(object); name = t.Next(name + 1) {
		if t.Text(name) == wanted {
			return name + 1
		}
	}
	return 0
}

// findRepeatedName returns the token of a name that an object has already, or 0.
func (r *run) findRepeatedName(object int) int {
	t := &r.tape
	if t.Count(object) > scannedNames {
		_, second := r.findRepeat(object)
		return second
	}
	var names [scannedNames]string
	for i, name := 0, object+1; i < t.Count(object); i, name = i+1, t.Next(name+1) {
		names[i] = t.Text(name)
		if slices.Contains(names[:i], names[i]) {
			return name
		}
	}
	return 0
}

// slot is an entry of findRepeat's hash table. It is free if at is 0.
type slot struct{ hash, at uint32 }

// findRepeat returns the tokens of two equal items of an array, or of two equal names of an object.
// They are 0 if there are none.
func (r *run) findRepeat(at int) (first, second int) {
	t := &r.tape
	count := t.Count(at)
	if count < 2 || !r.spend(count/bytesPerStep) {
		return 0, 0
	}
	size := 1 << bits.Len(uint(count+count/2))
	r.slots = slices.Grow(r.slots[:0], size)[:size]
	clear(r.slots)
	nameTokens := 0
	if t.Kind(at) == jsontree.Object {
		nameTokens = 1
	}
	for child := at + 1; child < t.Next(at); child = t.Next(child + nameTokens) {
		hash := uint32(r.hash(t, child))
		i := int(hash) & (size - 1)
		for ; r.slots[i].at != 0 && r.err == nil; i = (i + 1) & (size - 1) {
			if s := r.slots[i]; s.hash == hash && r.equal(child, t, int(s.at)) {
				return int(s.at), child
			}
		}
		if r.err != nil {
			break
		}
		r.slots[i] = slot{hash, uint32(child)}
	}
	return 0, 0
}
