package testutil

import (
	"math/rand/v2"
	"slices"
)

// Mutated returns a copy of an encoded value with one or two small changes. It prefers the bytes at
// which a varint changes its meaning.
func Mutated(random *rand.Rand, value []byte) []byte {
	value = slices.Clone(value)
	for range 1 + random.IntN(2) {
		edges := [...]byte{0, 1, 2, 0x7f, 0x80, 0xff, byte(random.Uint32())}
		edge := edges[random.IntN(len(edges))]
		at := random.IntN(len(value) + 1)
		if at == len(value) {
			value = append(value, edge)
			continue
		}
		end := at + 1 + random.IntN(min(len(value)-at, 12))
		switch random.IntN(7) {
		case 0:
			value = value[:at]
		case 1:
			value = slices.Delete(value, at, end)
		case 2:
			value = slices.Insert(value, at, slices.Clone(value[at:end])...)
		case 3:
			value = slices.Insert(value, at, edge)
		case 4:
			value[at] = edge
		default:
			value[at] ^= 1 << random.IntN(8)
		}
	}
	return value
}
