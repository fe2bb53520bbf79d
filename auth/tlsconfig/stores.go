package tlsconfig

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
)

// tlsStoreEntries bounds the keys and certificates of a store. Each takes over a kilobyte of
// memory, however short it is in the file.
const tlsStoreEntries = 25_000

// contents are the entries of a store of any format.
type contents struct {
	decrypter
	keys, certificates []entry
	// ignored names what else the store holds.
	ignored []string
	isPEM   bool
}

func (c *contents) entries() int {
	n := len(c.certificates)
	for _, key := range c.keys {
		n += 1 + len(key.chain)
	}
	return n
}

// entry is a private key or a certificate.
type entry struct {
	alias string
	keyID []byte
	der   []byte
	// trusted marks a certificate that counts in a trust store.
	trusted bool
	// encrypted marks a key in an EncryptedPrivateKeyInfo, and traditional one in OpenSSL's own form.
	encrypted   bool
	traditional *pem.Block
	// chain has the certificates that the store links to a key, its own first.
	chain [][]byte
}

// name identifies the i-th entry of its kind in a message.
func (e entry) name(kind string, i int) string {
	if e.alias != "" {
		return fmt.Sprintf("entry %.100q", e.alias)
	}
	return fmt.Sprintf("%s %d", kind, i+1)
}

// open reads a store's file. As in Java, JKS and PKCS12 open each other's files. Without a type,
// which only a client can leave out, the content decides.
func (s store) open(f file) (c *contents, err error) {
	isJKS := bytes.HasPrefix(f.data, []byte(magicJKS)) || bytes.HasPrefix(f.data, []byte(magicJCEKS))
	isPEM := !isJKS && pemMarker.Match(f.data)
	switch {
	case f.failure != "":
		return nil, errors.New(f.failure)
	case s.kind.isSet() && !s.kind.is("JKS") && !s.kind.is("JCEKS") && !s.kind.is("PKCS12") && !s.kind.is("PEM"):
		return nil, fmt.Errorf("%s is %.50q; valid values are JKS, PKCS12 and PEM, and also JCEKS", s.kind.key, s.kind.value)
	case len(f.data) == 0:
		err = errors.New("the file is empty; write the store to it")
	case s.kind.is("PEM") && !isPEM:
		err = fmt.Errorf("the file is not PEM; if it is JKS or PKCS12, set %s to that", s.kind.key)
	case isPEM && s.kind.isSet() && !s.kind.is("PEM"):
		err = fmt.Errorf("the file is PEM; set %s=PEM", s.kind.key)
	case isPEM:
		c, err = readPEM(f.data)
	case isJKS:
		c, err = readJKS(f.data, s.password)
	case f.data[0] == tagSequence:
		c, err = readPKCS12(f.data, s.password)
	default:
		err = errors.New("the file is neither JKS nor PKCS12; convert it with keytool -importkeystore")
	}
	if err == nil && c.entries() > tlsStoreEntries {
		err = fmt.Errorf("it has more than %d keys and certificates; remove some", tlsStoreEntries)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s, err)
	}
	return c, nil
}

// openInline reads PEM text that stands in the place of the store's file.
func (s store) openInline(text setting) (*contents, error) {
	switch {
	case s.location.isSet():
		return nil, fmt.Errorf("both %s and %s are set; remove one", s.location.key, text.key)
	case s.kind.isSet() && !s.kind.is("PEM"):
		return nil, fmt.Errorf("%s needs %s=PEM", text.key, s.kind.key)
	}
	c, err := readPEM(inlinePEM(text.value))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", text.key, err)
	}
	return c, nil
}

func wrongPassword(password setting) error {
	if !password.isSet() {
		return fmt.Errorf("a password is needed; set %s", password.key)
	}
	return fmt.Errorf("the password is wrong or the content is damaged; check %s", password.key)
}
