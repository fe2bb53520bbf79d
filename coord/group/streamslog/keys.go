// Package streamslog reads and writes the records of streams groups (KIP-1071) in __consumer_offsets,
// in the formats of Kafka 4.4. docs/dev/formats/streams.md describes them.
package streamslog

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Kind is the int16 that a record's key begins with.
type Kind int16

// The records of a streams group.
const (
	KindGroup        Kind = 17
	KindMember       Kind = 19
	KindTarget       Kind = 20
	KindTargetMember Kind = 21
	KindCurrent      Kind = 22
	KindTopology     Kind = 23
)

// Known reports whether the kind is a streams group's.
func (k Kind) Known() bool { return k == KindGroup || k >= KindMember && k <= KindTopology }

func (k Kind) hasMember() bool { return k == KindMember || k == KindTargetMember || k == KindCurrent }

// Key is the key of any of these records. Member is "" for the kinds of a whole group.
type Key struct {
	Kind          Kind
	Group, Member string
}

// Append encodes the key.
func (k Key) Append(dst []byte) []byte {
	dst = kbin.AppendString(kbin.AppendInt16(dst, int16(k.Kind)), k.Group)
	if k.Kind.hasMember() {
		dst = kbin.AppendString(dst, k.Member)
	}
	return dst
}

// ReadKey decodes a key of a known kind.
func ReadKey(src []byte) (Key, error) {
	r := kbin.Reader{Src: src}
	k := Key{Kind: Kind(r.Int16()), Group: r.String()}
	if k.Kind.hasMember() {
		k.Member = r.String()
	}
	if err := r.Complete(); err != nil {
		return Key{}, fmt.Errorf("streams record key of kind %d: %w", k.Kind, err)
	}
	return k, nil
}
