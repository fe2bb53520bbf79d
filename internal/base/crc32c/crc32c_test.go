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

func TestPiecesGiveTheSumOfTheWhole(t *testing.T) {
	t.Parallel()
	data := []byte("123456789")
	for cut := range len(data) + 1 {
		sum, stream := uint32(0), New()
		for _, piece := range [][]byte{data[:cut], data[cut:]} {
			sum = Update(sum, piece)
			if _, err := stream.Write(piece); err != nil {
				t.Fatal(err)
			}
		}
		if want := Sum(data); sum != want || stream.Sum32() != want {
			t.Errorf("cut at %d: Update gives %#x and New %#x, want %#x", cut, sum, stream.Sum32(), want)
		}
	}
}
