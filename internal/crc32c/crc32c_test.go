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

func TestCombineEqualsTheChecksumOfBoth(t *testing.T) {
	t.Parallel()
	b := make([]byte, 3<<20)
	for i := range b {
		b[i] = byte(i * i >> 7)
	}
	for _, length := range []int{0, 1, 2, 255, 4097, 1<<20 - 1, len(b)} {
		for _, cut := range []int{0, length / 3, length - min(length, 1), length} {
			got := Combine(Sum(b[:cut]), Sum(b[cut:length]), length-cut)
			if want := Sum(b[:length]); got != want {
				t.Errorf("%d bytes cut at %d: %08x, want %08x", length, cut, got, want)
			}
		}
	}
}
