// Package listtext lets a change to a long list in a text cost about as much as the changed items.
//
// A Fold takes the items that a change leaves alone out of the text. The caller parses or edits the
// short text that remains with its ordinary code, and then has the items put back. The first item,
// the last one and the neighbours of the change always stay, so the short text has the list's
// syntax and the comments around the change.
package listtext

import (
	"encoding/json/jsontext"
	"math"
	"slices"
	"sort"
	"strings"
)

// List is a text with the positions of the items of one list in it. It is immutable.
type List struct {
	Text string
	// Starts has the offset of each item, and then that of a further one. It is nil without items.
	Starts []int32
}

// Len returns the number of items.
func (l List) Len() int { return max(len(l.Starts)-1, 0) }

// JSON finds the list below a key of a compact JSON object. Item i is followed by one byte, a comma
// or the bracket. The result has no items if there is no such list.
func JSON(text, key string) List {
	none := List{Text: text}
	decoder := jsontext.NewDecoder(strings.NewReader(text))
	if open, err := decoder.ReadToken(); err != nil || open.Kind() != '{' || len(text) >= math.MaxInt32 {
		return none
	}
	for {
		name, err := decoder.ReadToken()
		if err != nil || name.Kind() != '"' {
			return none
		}
		if name.String() == key {
			break
		}
		if decoder.SkipValue() != nil {
			return none
		}
	}
	if open, err := decoder.ReadToken(); err != nil || open.Kind() != '[' || decoder.PeekKind() == ']' {
		return none
	}
	starts := []int32{int32(decoder.InputOffset())}
	for decoder.PeekKind() != ']' {
		item, err := decoder.ReadValue()
		end := int32(decoder.InputOffset())
		if err != nil || end-int32(len(item)) != starts[len(starts)-1] {
			return none
		}
		starts = append(starts, end+1)
	}
	return List{text, starts}
}

// AppendedJSON returns the items, with commas between them, that the next text has after those of a
// result of JSON. ok is false if it differs in another way. The caller must check their syntax.
func AppendedJSON(before List, next string) (items string, ok bool) {
	end := before.Starts[before.Len()] - 1
	items, ok = strings.CutPrefix(next, before.Text[:end])
	items, hasTail := strings.CutSuffix(items, before.Text[end:])
	items, hasComma := strings.CutPrefix(items, ",")
	return items, ok && hasTail && hasComma
}

// RemovedJSON returns the run of items that the next text lacks, if that is its only difference from
// a result of JSON.
func RemovedJSON(before List, next string) (from, to int, ok bool) {
	from = before.itemsWithin(commonPrefix(before.Text, next))
	to, ok = slices.BinarySearch(before.Starts, before.Starts[from]+int32(len(before.Text)-len(next)))
	if !ok || to <= from {
		return 0, 0, false
	}
	start, end := before.Starts[from], before.Starts[to]
	if to == before.Len() { // the comma before them goes, and the bracket stays
		start, end = start-1, end-1
	}
	return from, to, next[:start] == before.Text[:start] && next[start:] == before.Text[end:]
}

// itemsWithin counts the items of a result of JSON that end within the first bytes of its text.
func (l List) itemsWithin(bytes int) int {
	return sort.Search(l.Len(), func(i int) bool { return int(l.Starts[i+1])-1 > bytes })
}

// StartsWithout returns the Starts of the list once a run of items is taken out of its text.
func (l List) StartsWithout(from, to int) []int32 {
	starts := slices.Concat(l.Starts[:from], l.Starts[to:])
	for i := from; i < len(starts); i++ {
		starts[i] -= l.Starts[to] - l.Starts[from]
	}
	return starts
}

// span is a range of items, without to.
type span struct{ from, to int }

func (s span) len() int { return s.to - s.from }

// Fold names the items of a list that are left out: a run after the first item, and a run before
// the last one.
type Fold struct{ head, tail span }

// FoldJSON compares a result of JSON with the next version of its text. It returns the fold of the
// items that both have, and the next version without them. ok is false if nothing can be left out.
func FoldJSON(before List, next, key string) (f Fold, folded List, ok bool) {
	n := before.Len()
	prefix := commonPrefix(before.Text, next)
	suffix := commonSuffix(before.Text[prefix:], next[prefix:])
	changed := span{
		from: before.itemsWithin(prefix),
		to:   sort.Search(n, func(i int) bool { return int(before.Starts[i]) >= len(before.Text)-suffix }),
	}
	if changed.from > 2 {
		f.head = span{1, changed.from - 1}
	}
	if changed.to < n-2 {
		f.tail = span{changed.to + 1, n - 1}
	}
	if f == (Fold{}) {
		return f, folded, false
	}
	folded = JSON(f.cut(before, next), key)
	// Equal bytes are equal items only if they go back to where an item of this list begins.
	last := folded.Len() - 1
	ok = last > 0 && (f.head.len() == 0 || folded.Starts[1] == before.Starts[1]) &&
		(f.tail.len() == 0 || folded.Text[folded.Starts[last]:] == before.Text[before.Starts[n-1]:])
	return f, folded, ok
}

// Cut returns the text of a list without the folded items.
func (f Fold) Cut(whole List) string { return f.cut(whole, whole.Text) }

// cut takes a text that has the head run where whole has it, and the tail run as far from its end.
func (f Fold) cut(whole List, text string) string {
	if f.tail.len() > 0 {
		shift := int32(len(text) - len(whole.Text))
		from, to := whole.Starts[f.tail.from]+shift, whole.Starts[f.tail.to]+shift
		return text[:whole.Starts[f.head.from]] + text[whole.Starts[f.head.to]:from] + text[to:]
	}
	return text[:whole.Starts[f.head.from]] + text[whole.Starts[f.head.to]:]
}

// Restore puts the folded items of whole back into a short list, which must have at least two items.
func (f Fold) Restore(whole, folded List) List {
	head := whole.Text[whole.Starts[f.head.from]:whole.Starts[f.head.to]]
	tail := whole.Text[whole.Starts[f.tail.from]:whole.Starts[f.tail.to]]
	second, last := folded.Starts[1], folded.Starts[folded.Len()-1]
	text := folded.Text[:second] + head + folded.Text[second:last] + tail + folded.Text[last:]
	return List{text, f.RestoreStarts(whole, folded)}
}

// RestoreStarts is Restore for a caller that has the text already.
func (f Fold) RestoreStarts(whole, folded List) []int32 {
	starts := make([]int32, 1, len(folded.Starts)+f.head.len()+f.tail.len())
	starts[0] = folded.Starts[0]
	add := func(l List, items span) {
		shift := starts[len(starts)-1] - l.Starts[items.from]
		for _, end := range l.Starts[items.from+1 : items.to+1] {
			starts = append(starts, end+shift)
		}
	}
	last := folded.Len() - 1
	add(folded, span{0, 1})
	add(whole, f.head)
	add(folded, span{1, last})
	add(whole, f.tail)
	add(folded, span{last, last + 1})
	return starts
}

// RestoreItems is Restore for what was parsed from the items.
func RestoreItems[T any](f Fold, whole, folded []T) []T {
	last := len(folded) - 1
	head, tail := whole[f.head.from:f.head.to], whole[f.tail.from:f.tail.to]
	return slices.Concat(folded[:1], head, folded[1:last], tail, folded[last:])
}

// block is how many bytes are compared at once, which the runtime does with vector instructions.
const block = 256

func commonPrefix(a, b string) (n int) {
	limit := min(len(a), len(b))
	for n+block <= limit && a[n:n+block] == b[n:n+block] {
		n += block
	}
	for n < limit && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b string) (n int) {
	limit := min(len(a), len(b))
	for n+block <= limit && a[len(a)-n-block:len(a)-n] == b[len(b)-n-block:len(b)-n] {
		n += block
	}
	for n < limit && a[len(a)-n-1] == b[len(b)-n-1] {
		n++
	}
	return n
}
