package crc32c

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

func random(bytes int) []byte {
	b := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it can't fail
	return b
}

func TestEveryLength(t *testing.T) {
	t.Parallel()
	b := random(4*blockBytes + 64)
	for n := range 4 * blockBytes {
		part := b[n%61:][:n]
		if got, want := Sum(part), crc32.Checksum(part, table); got != want {
			t.Fatalf("%d bytes: %#x, want %#x", n, got, want)
		}
	}
}

// The sum is linear, so one that is right for each bit alone is right for all blocks.
func TestEveryBit(t *testing.T) {
	t.Parallel()
	if !hasBlocks {
		t.Skip("this processor has no VPCLMULQDQ")
	}
	var b [blockBytes]byte
	check := func(sum uint32, bit int) {
		if got, want := updateBlock(sum, &b), crc32.Update(sum, table, b[:]); got != want {
			t.Fatalf("after %#x, bit %d: %#x, want %#x", sum, bit, got, want)
		}
	}
	for bit := range 33 { // the last one is none
		check(1<<bit, -1)
	}
	for bit := range 8 * blockBytes {
		b[bit/8] = 1 << (bit % 8)
		check(0, bit)
		b[bit/8] = 0
	}
}

func BenchmarkSum(b *testing.B) {
	for _, bytes := range []int{16 << 10, 64 << 10, 1 << 20, 128 << 20} {
		data := random(bytes + 21)[21:] // as in a batch
		for name, sum := range map[string]func([]byte) uint32{"own": Sum, "standard": func(b []byte) uint32 { return crc32.Checksum(b, table) }} {
			b.Run(fmt.Sprint(bytes, "/", name), func(b *testing.B) {
				b.SetBytes(int64(bytes))
				for b.Loop() {
					sum(data)
				}
			})
		}
	}
}
