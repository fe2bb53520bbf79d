package tlsconfig

import (
	"bytes"
	"crypto"
	"encoding/binary"
	"slices"
	"strings"
)

// JKS and JCEKS files differ in these first bytes, in how keys are encrypted, and in that JCEKS
// can hold secret keys.
const magicJKS, magicJCEKS = "\xfe\xed\xfe\xed", "\xce\xce\xce\xce"

// javaReader reads what Java's DataOutput writes. After a failure it returns zeros.
type javaReader struct {
	rest   []byte
	failed bool
}

func (r *javaReader) take(n int) []byte {
	if r.failed = r.failed || n < 0 || n > len(r.rest); r.failed {
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

// number reads an unsigned number of up to four bytes.
func (r *javaReader) number(size int) int {
	var padded [4]byte
	copy(padded[4-size:], r.take(size))
	return int(binary.BigEndian.Uint32(padded[:]))
}

func (r *javaReader) text() string { return string(r.take(r.number(2))) }

// readJKS skips the integrity check if there is no password, as Java does.
func readJKS(data []byte, password setting) (*contents, error) {
	const privateKey, trustedCertificate, secretKey = 1, 2, 3
	c, r := &contents{}, &javaReader{rest: data[len(magicJKS):]}
	version := r.number(4)
	certificate := func() []byte {
		if version == 2 {
			r.text() // "X.509"
		}
		return r.take(r.number(4))
	}
	for entries := r.number(4); entries > 0 && !r.failed; entries-- {
		kind, e := r.number(4), entry{alias: r.text()}
		r.take(8) // when it was made
		switch kind {
		case privateKey:
			e.der, e.encrypted = r.take(r.number(4)), true
			for n := r.number(4); n > 0 && !r.failed; n-- {
				e.chain = append(e.chain, certificate())
			}
			c.keys = append(c.keys, e)
		case trustedCertificate:
			e.der, e.trusted = certificate(), true
			c.certificates = append(c.certificates, e)
		case secretKey: // TLS has no use for it
			r.take(4) // the header of a serialized Java object
			r.skipObject(tlsStoreDepth)
		default:
			r.failed = true
		}
	}
	signed := data[:len(data)-len(r.rest)]
	switch sum := r.take(crypto.SHA1.Size()); {
	case r.failed || version != 1 && version != 2:
		return nil, errDamaged
	case password.isSet() && !bytes.Equal(sum, digest(crypto.SHA1, javaChars(password.value), []byte("Mighty Aphrodite"), signed)):
		return nil, wrongPassword(password)
	}
	slices.SortFunc(c.keys, func(a, b entry) int { return strings.Compare(a.alias, b.alias) }) // the file has them by hash
	return c, nil
}

// skipObject passes over a serialized SealedObject, whose fields are strings and arrays of bytes.
// For the description of a class, it returns the number of fields.
func (r *javaReader) skipObject(depth int) (fields int) {
	const null, reference, class, object, text, array = 0x70, 0x71, 0x72, 0x73, 0x74, 0x75
	r.failed = r.failed || depth == 0
	switch r.number(1) {
	case null:
	case reference:
		r.take(4)
	case text:
		r.text()
	case array:
		r.skipObject(depth - 1)
		r.take(r.number(4))
	case class:
		r.text()
		r.take(9) // the version and the flags
		fields = r.number(2)
		for i := 0; i < fields && !r.failed; i++ {
			r.take(1)
			r.text()
			r.skipObject(depth - 1) // the field's type
		}
		r.take(1) // the end of the annotations
		fields += r.skipObject(depth - 1)
	case object:
		for n := r.skipObject(depth - 1); n > 0 && !r.failed; n-- {
			r.skipObject(depth - 1)
		}
	default:
		r.failed = true
	}
	return fields
}
