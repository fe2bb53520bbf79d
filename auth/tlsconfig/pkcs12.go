package tlsconfig

import (
	"crypto/hmac"
	"errors"
	"slices"
	"unicode/utf16"
)

// This file reads PKCS#12 (RFC 7292). The Go libraries for it take only DER, one key, and either
// a key or trusted certificates.

const (
	oidData          = "1.2.840.113549.1.7.1"
	oidEncryptedData = "1.2.840.113549.1.7.6"
	oidPBMAC1        = "1.2.840.113549.1.5.14"
	oidKeyBag        = "1.2.840.113549.1.12.10.1.1"
	oidShroudedBag   = "1.2.840.113549.1.12.10.1.2"
	oidCertBag       = "1.2.840.113549.1.12.10.1.3"
	oidCRLBag        = "1.2.840.113549.1.12.10.1.4"
	oidNestedBags    = "1.2.840.113549.1.12.10.1.6"
	oidFriendlyName  = "1.2.840.113549.1.9.20"
	oidLocalKeyID    = "1.2.840.113549.1.9.21"
	oidJavaTrusted   = "2.16.840.1.113894.746875.1.1"
)

// readPKCS12 skips the integrity check if there is no password or no MAC, as Java does.
func readPKCS12(data []byte, password setting) (*contents, error) {
	pfx, err := parseBER(data)
	if err != nil {
		return nil, err
	}
	if pfx.at(0).integer() != 3 || pfx.at(1, 0).oid() != oidData {
		return nil, errors.New("the file is neither JKS nor PKCS12; if it is a certificate, convert it with openssl x509 -inform DER and use the type PEM")
	}
	c, safe := &contents{}, pfx.at(1, 1, 0).octets()
	if mac := pfx.at(2); mac.tag != 0 && password.isSet() {
		err = c.checkMAC(mac, safe, password.value)
	}
	if err == nil {
		err = c.readSafe(safe, password.value)
	}
	if err == errPassword {
		return nil, wrongPassword(password)
	} else if err != nil {
		return nil, err
	}
	c.linkKeys()
	return c, nil
}

func (d *decrypter) checkMAC(mac element, safe []byte, password string) (err error) {
	algorithm := mac.at(0, 0)
	hash := digests[algorithm.at(0).oid()]
	var key []byte
	switch {
	case algorithm.at(0).oid() == oidPBMAC1: // RFC 9579
		kdf := algorithm.at(1, 0)
		size := kdf.at(1, 2).integer()
		if hash = hmacs[algorithm.at(1, 1, 0).oid()]; hash == 0 || size < 20 || size > 128 {
			return unsupported(algorithm)
		}
		if key, err = d.derivePBKDF2(kdf, password, size); err != nil {
			return err
		}
	case hash == 0:
		return unsupported(algorithm)
	default:
		rounds := max(mac.at(2).integer(), 1)
		if err := d.spend(rounds); err != nil {
			return err
		}
		key = derivePKCS12(hash, bmpPasswords(password)[0], mac.at(1).octets(), rounds, purposeMAC, hash.Size())
	}
	sum := hmac.New(hash.New, key)
	sum.Write(safe)
	if !hmac.Equal(sum.Sum(nil), mac.at(0, 1).octets()) {
		return errPassword
	}
	return nil
}

func (c *contents) readSafe(safe []byte, password string) error {
	parts, err := parseBER(safe)
	if err != nil {
		return err
	}
	for _, part := range parts.children {
		var bags element
		switch content := part.at(1, 0); part.at(0).oid() {
		case oidData:
			bags, err = parseBER(content.octets())
		case oidEncryptedData:
			bags, err = c.decrypt(content.at(1, 1), content.at(1, 2).octets(), password)
		default:
			err = unsupported(part)
		}
		if err != nil {
			return err
		}
		c.readBags(bags)
		if len(c.keys)+len(c.certificates) > tlsStoreElements {
			return errDamaged
		}
	}
	return nil
}

func (c *contents) readBags(bags element) {
	for _, bag := range bags.children {
		var e entry
		for _, attribute := range bag.at(2).children {
			switch value := attribute.at(1, 0).octets(); attribute.at(0).oid() {
			case oidFriendlyName:
				var units []uint16
				for i := 0; i+1 < len(value); i += 2 {
					units = append(units, uint16(value[i])<<8|uint16(value[i+1]))
				}
				e.alias = string(utf16.Decode(units))
			case oidLocalKeyID:
				e.keyID = value
			case oidJavaTrusted:
				e.trusted = true
			}
		}
		switch kind, value := bag.at(0).oid(), bag.at(1, 0); kind {
		case oidKeyBag, oidShroudedBag:
			e.der, e.encrypted = value.raw, kind == oidShroudedBag
			c.keys = append(c.keys, e)
		case oidCertBag:
			e.der = value.at(1, 0).octets()
			c.certificates = append(c.certificates, e)
		case oidNestedBags:
			c.readBags(value)
		case oidCRLBag:
			c.ignored = append(c.ignored, "a revocation list")
		}
	}
}

// linkKeys finds the certificate of each key as Java does: by its id, else by its name, else the
// first one for an only key. That takes no password.
func (c *contents) linkKeys() {
	byID, byAlias := map[string][]byte{}, map[string][]byte{}
	for _, e := range slices.Backward(c.certificates) {
		byID[string(e.keyID)], byAlias[e.alias] = e.der, e.der
	}
	for i, key := range c.keys {
		var own []byte
		if len(key.keyID) > 0 {
			own = byID[string(key.keyID)]
		}
		if own == nil && key.alias != "" {
			own = byAlias[key.alias]
		}
		if own == nil && len(c.keys) == 1 && len(key.keyID) == 0 && len(c.certificates) > 0 {
			own = c.certificates[0].der
		}
		if own != nil {
			c.keys[i].chain = [][]byte{own}
		}
	}
}
