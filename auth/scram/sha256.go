package scram

import (
	"crypto/sha256"
)

// MechanismSHA256 is the name of SCRAM with SHA-256.
const MechanismSHA256 = "SCRAM-SHA-256"

// KeyBytesSHA256 is KeyBytes for SCRAM-SHA-256.
const KeyBytesSHA256 = sha256.Size

// DeriveSHA256 is Derive for SCRAM-SHA-256.
func DeriveSHA256(password string, salt []byte, iterations int) (*Credential, error) {
	return derive(sha256.New, password, salt, iterations)
}

// FromSaltedPasswordSHA256 is FromSaltedPassword for SCRAM-SHA-256.
func FromSaltedPasswordSHA256(salted, salt []byte, iterations int) *Credential {
	return fromSaltedPassword(sha256.New, salted, salt, iterations)
}

// ValidateSHA256 is Validate for SCRAM-SHA-256.
func (c *Credential) ValidateSHA256() error { return c.validate(KeyBytesSHA256) }

// NewExchangeSHA256 is NewExchange for SCRAM-SHA-256.
func NewExchangeSHA256(directory Directory, secret *Secret) *Exchange {
	e := NewExchange(sha256Directory{directory}, secret)
	e.hash = sha256.New
	return e
}

type sha256Directory struct{ Directory }

func (d sha256Directory) Credential(user string) *Credential {
	return d.CredentialSHA256(user)
}
