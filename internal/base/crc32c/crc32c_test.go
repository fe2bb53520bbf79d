package crc32c

import (
	"bytes"
	"testing"
)

// The checksum is part of the protocol and of the file formats.
func TestKnownSums(t *testing.T) {
	t.Parallel()
	for want, data := range map[uint32][]byte{
		0:          nil,
		0xe3069283: []byte("123456789"),
		0x8a9136aa: make([]byte, 32),
		0x62a8ab43: bytes.Repeat([]byte{0xff}, 32),
	} {
		if got := Sum(data); got != want {
			t.Errorf("Sum(%x) = %#x, want %#x", data, got, want)
		}
	}
}
