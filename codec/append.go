package codec

import "encoding/binary"

// AppendLength writes the length of an array or of bytes, -1 for null; flexible: in the compact form of KIP-482.
func AppendLength(b []byte, n int, flexible bool) []byte {
	if flexible {
		return binary.AppendUvarint(b, uint64(n+1))
	}
	return binary.BigEndian.AppendUint32(b, uint32(int32(n)))
}

// AppendText writes a string that is not null.
func AppendText[T string | []byte](b []byte, text T, flexible bool) []byte {
	if flexible {
		b = binary.AppendUvarint(b, uint64(len(text)+1))
	} else {
		b = binary.BigEndian.AppendUint16(b, uint16(len(text)))
	}
	return append(b, text...)
}
