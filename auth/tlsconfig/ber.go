package tlsconfig

import (
	"crypto/x509"
	"errors"
)

const (
	// tlsStoreElements and tlsStoreDepth bound the memory and the stack for one structure in a
	// store. A certificate in a PKCS12 file has about 15 elements.
	tlsStoreElements = 200_000
	tlsStoreDepth    = 32
)

const (
	tagInteger     = 0x02
	tagOctets      = 0x04
	tagOID         = 0x06
	tagSequence    = 0x30
	tagConstructed = 0x20
	tagContext     = 0xa0 // [0], constructed
)

var errDamaged = errors.New("the content is damaged or cut off; create it again")

// element is an ASN.1 value. encoding/asn1 reads only DER, and key stores may be BER: they have
// indefinite lengths and strings in pieces. What is missing reads as the zero element.
type element struct {
	tag      byte
	content  []byte // of a primitive value
	children []element
	raw      []byte
}

// parseBER reads the first value of data.
func parseBER(data []byte) (element, error) {
	budget := tlsStoreElements
	e, ok := readElement(data, tlsStoreDepth, &budget)
	if !ok {
		return element{}, errDamaged
	}
	return e, nil
}

func readElement(data []byte, depth int, budget *int) (e element, ok bool) {
	if *budget--; len(data) < 2 || depth == 0 || *budget < 0 || data[0]&0x1f == 0x1f {
		return e, false
	}
	e.tag = data[0]
	length, body, indefinite := int(data[1]), data[2:], data[1] == 0x80
	if length > 0x80 {
		size := length - 0x80
		if size > len(body) {
			return e, false
		}
		length = 0
		for _, b := range body[:size] {
			length = min(length, len(data))<<8 | int(b)
		}
		body = body[size:]
	}
	if indefinite {
		length = len(body)
	}
	if length > len(body) {
		return e, false
	}
	e.raw, body = data[:len(data)-len(body)+length], body[:length]
	if e.tag&tagConstructed == 0 {
		e.content = body
		return e, !indefinite
	}
	for len(body) > 0 {
		if indefinite && len(body) >= 2 && body[0] == 0 && body[1] == 0 {
			e.raw = data[:len(data)-len(body)+2]
			return e, true
		}
		child, ok := readElement(body, depth-1, budget)
		if !ok {
			return e, false
		}
		e.children, body = append(e.children, child), body[len(child.raw):]
	}
	return e, !indefinite
}

// at descends to a child for each index.
func (e element) at(path ...int) element {
	for _, i := range path {
		if i >= len(e.children) {
			return element{}
		}
		e = e.children[i]
	}
	return e
}

// octets returns a string with its pieces joined.
func (e element) octets() []byte {
	if e.tag&tagConstructed == 0 {
		return e.content
	}
	var joined []byte
	for _, piece := range e.children {
		joined = append(joined, piece.octets()...)
	}
	return joined
}

// oid returns an object identifier in dotted form, or "".
func (e element) oid() string {
	var oid x509.OID
	if e.tag != tagOID || len(e.content) > 64 || oid.UnmarshalBinary(e.content) != nil {
		return ""
	}
	return oid.String()
}

// integer returns -1 for anything but an integer from 0 to 2^31-1.
func (e element) integer() int {
	if e.tag != tagInteger || len(e.content) == 0 || len(e.content) > 4 || e.content[0] >= 0x80 {
		return -1
	}
	n := 0
	for _, b := range e.content {
		n = n<<8 | int(b)
	}
	return n
}
