package bucket

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	claimsPrefix    = "claims/"
	manifestsPrefix = "manifests/"
)

// Term is the time from one claim to the next. Only a restore or a forced backup raises Restore, so
// the cluster that it replaces cannot outrank it.
type Term struct {
	Restore, RestoreID uint32
	Counter, Suffix    uint32
}

// String sorts as Compare does.
func (t Term) String() string {
	return fmt.Sprintf("%08x-%08x-%08x-%08x", t.Restore, t.RestoreID, t.Counter, t.Suffix)
}

// Compare orders terms. The highest claim is the bucket's writer.
func (t Term) Compare(o Term) int {
	return cmp.Or(cmp.Compare(t.Restore, o.Restore), cmp.Compare(t.RestoreID, o.RestoreID), cmp.Compare(t.Counter, o.Counter), cmp.Compare(t.Suffix, o.Suffix))
}

func (t Term) sameRestore(o Term) bool { return t.Restore == o.Restore && t.RestoreID == o.RestoreID }

func (t Term) claimKey() string { return claimsPrefix + t.String() }

// parseTerm, like the other parsers here, accepts only what this package writes. Other keys are foreign.
func parseTerm(s string) (Term, bool) {
	var n [4]uint32
	parts := strings.SplitN(s, "-", len(n))
	for i, part := range parts {
		v, _ := strconv.ParseUint(part, 16, 32) // the comparison below finds errors
		n[i] = uint32(v)
	}
	t := Term{n[0], n[1], n[2], n[3]}
	return t, t.String() == s
}

// Kind is the kind of an object with records.
type Kind uint8

// The kinds of objects.
const (
	KindPack    Kind = iota + 1 // one round's new batches from many partitions
	KindChunk                   // consecutive batches of one segment
	KindSegment                 // a whole sealed segment and its trailer
)

func (k Kind) valid() bool { return k >= KindPack && k <= KindSegment }

func (k Kind) prefix() string {
	switch k {
	case KindPack:
		return "packs/"
	case KindChunk:
		return "chunks/"
	}
	return "segments/"
}

// ObjectID names an object with records. A term gives out each number once.
type ObjectID struct {
	Term   Term
	Number uint64
	Kind   Kind
}

// Key returns the object's key.
func (id ObjectID) Key() string {
	return fmt.Sprintf("%s%s/%016x", id.Kind.prefix(), id.Term, id.Number)
}

func (id ObjectID) compare(o ObjectID) int {
	return cmp.Or(id.Term.Compare(o.Term), cmp.Compare(id.Number, o.Number), cmp.Compare(id.Kind, o.Kind))
}

func parseObjectKey(kind Kind, key string) (ObjectID, bool) {
	term, number, _ := strings.Cut(strings.TrimPrefix(key, kind.prefix()), "/")
	id := ObjectID{Kind: kind}
	id.Term, _ = parseTerm(term)
	id.Number, _ = strconv.ParseUint(number, 16, 64)
	return id, id.Key() == key
}

// CutID names a manifest. The numbers of a term begin at 1 and have no gaps.
type CutID struct {
	Term   Term
	Number uint64
}

func (id CutID) String() string { return fmt.Sprintf("%s/%016x", id.Term, id.Number) }

// Compare orders cuts from old to new.
func (id CutID) Compare(o CutID) int {
	return cmp.Or(id.Term.Compare(o.Term), cmp.Compare(id.Number, o.Number))
}

// manifestName is what the key of a manifest says, so that a listing finds a cut without reading any.
type manifestName struct {
	CutID
	timeMs   int64
	complete bool
}

func (n manifestName) time() time.Time { return time.UnixMilli(n.timeMs).UTC() }

func (n manifestName) key() string {
	kind := "delta"
	if n.complete {
		kind = "complete"
	}
	return fmt.Sprintf("%s%s.%d.%s", manifestsPrefix, n.CutID, n.timeMs, kind)
}

func parseManifestKey(key string) (n manifestName, ok bool) {
	term, rest, _ := strings.Cut(strings.TrimPrefix(key, manifestsPrefix), "/")
	number, rest, _ := strings.Cut(rest, ".")
	timeMs, kind, _ := strings.Cut(rest, ".")
	n.Term, _ = parseTerm(term)
	n.Number, _ = strconv.ParseUint(number, 16, 64)
	n.timeMs, _ = strconv.ParseInt(timeMs, 10, 64)
	n.complete = kind == "complete"
	return n, n.key() == key
}
