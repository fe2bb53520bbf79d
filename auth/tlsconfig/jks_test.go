package tlsconfig

import (
	"encoding/binary"
	"strings"
	"testing"
)

func TestChainOfEmptyCertificatesIsRefused(t *testing.T) {
	const oneKey = "\x00\x00\x00\x01" + "\x00\x00\x00\x01" + "\x00\x00\x00\x01" // version, entries, kind
	data := append([]byte(magicJKS+oneKey), make([]byte, 2+8+4)...)             // no alias, time or key
	data = binary.BigEndian.AppendUint32(data, tlsStoreEntries)
	data = append(data, make([]byte, 4*tlsStoreEntries+20)...)
	if _, err := (store{}).open(file{data: data}); err == nil || !strings.Contains(err.Error(), "more than") {
		t.Errorf("got %v", err)
	}
}
