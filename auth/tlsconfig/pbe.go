package tlsconfig

import (
	"bytes"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"   // #nosec G502 -- only to read existing stores
	_ "crypto/md5" // #nosec G501 -- only to read existing stores
	"crypto/pbkdf2"
	"crypto/rc4"    // #nosec G503 -- only to read existing stores
	_ "crypto/sha1" // #nosec G505 -- only to read existing stores
	_ "crypto/sha256"
	_ "crypto/sha512"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unicode/utf16"

	"kaas/internal/limits"
)

// This file decrypts with the password-based schemes that a JVM reads: those of PKCS#5 (RFC 8018),
// of PKCS#12 (RFC 7292), and Java's own for JKS and JCEKS.

const (
	oidPBES2    = "1.2.840.113549.1.5.13"
	oidPBKDF2   = "1.2.840.113549.1.5.12"
	oidJKSKey   = "1.3.6.1.4.1.42.2.17.1.1"
	oidJCEKSKey = "1.3.6.1.4.1.42.2.19.1"
)

var errPassword = errors.New("wrong password")

var digests = map[string]crypto.Hash{
	"1.2.840.113549.2.5": crypto.MD5, "1.3.14.3.2.26": crypto.SHA1, "2.16.840.1.101.3.4.2.4": crypto.SHA224,
	"2.16.840.1.101.3.4.2.1": crypto.SHA256, "2.16.840.1.101.3.4.2.2": crypto.SHA384, "2.16.840.1.101.3.4.2.3": crypto.SHA512,
	"2.16.840.1.101.3.4.2.5": crypto.SHA512_224, "2.16.840.1.101.3.4.2.6": crypto.SHA512_256,
}

var hmacs = map[string]crypto.Hash{
	"1.2.840.113549.2.7": crypto.SHA1, "1.2.840.113549.2.8": crypto.SHA224, "1.2.840.113549.2.9": crypto.SHA256,
	"1.2.840.113549.2.10": crypto.SHA384, "1.2.840.113549.2.11": crypto.SHA512,
	"1.2.840.113549.2.12": crypto.SHA512_224, "1.2.840.113549.2.13": crypto.SHA512_256,
}

// scheme is a cipher with the size of its key.
type scheme struct {
	block    func(key []byte) (cipher.Block, error) // nil for RC4
	keyBytes int
	// pbkdf1 is the hash of a scheme of PKCS#5 v1.5. The others derive their keys as PKCS#12 does.
	pbkdf1 crypto.Hash
}

var schemes = map[string]scheme{
	"1.2.840.113549.1.5.3": {des.NewCipher, 8, crypto.MD5}, "1.2.840.113549.1.5.10": {des.NewCipher, 8, crypto.SHA1},
	"1.2.840.113549.1.5.6": {newRC2, 8, crypto.MD5}, "1.2.840.113549.1.5.11": {newRC2, 8, crypto.SHA1},
	"1.2.840.113549.1.12.1.1": {nil, 16, 0}, "1.2.840.113549.1.12.1.2": {nil, 5, 0},
	"1.2.840.113549.1.12.1.3": {newTripleDES, 24, 0}, "1.2.840.113549.1.12.1.4": {newTripleDES, 16, 0},
	"1.2.840.113549.1.12.1.5": {newRC2, 16, 0}, "1.2.840.113549.1.12.1.6": {newRC2, 5, 0},
	oidJCEKSKey: {newTripleDES, 24, 0},
}

var pbes2Ciphers = map[string]scheme{
	"2.16.840.1.101.3.4.1.2": {aes.NewCipher, 16, 0}, "2.16.840.1.101.3.4.1.22": {aes.NewCipher, 24, 0},
	"2.16.840.1.101.3.4.1.42": {aes.NewCipher, 32, 0},
	"1.2.840.113549.3.7":      {newTripleDES, 24, 0}, "1.3.14.3.2.7": {des.NewCipher, 8, 0},
}

// newTripleDES takes three keys or two.
func newTripleDES(key []byte) (cipher.Block, error) {
	return des.NewTripleDESCipher(slices.Concat(key, key)[:24]) // #nosec G405 -- only to read existing stores
}

func digest(hash crypto.Hash, parts ...[]byte) []byte {
	h := hash.New()
	for _, part := range parts {
		h.Write(part)
	}
	return h.Sum(nil)
}

// iterate hashes first, and then the result followed by suffix, rounds times in all.
func iterate(hash crypto.Hash, rounds int, first, suffix []byte) []byte {
	h, sum := hash.New(), slices.Clone(first)
	for range rounds {
		h.Reset()
		h.Write(sum)
		h.Write(suffix)
		sum = h.Sum(sum[:0])
	}
	return sum
}

// javaChars is text as big-endian UTF-16.
func javaChars(text string) (chars []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		chars = binary.BigEndian.AppendUint16(chars, unit)
	}
	return chars
}

// bmpPasswords returns the forms of a password in PKCS#12. Programs disagree about the empty one.
func bmpPasswords(password string) [][]byte {
	if password == "" {
		return [][]byte{{0, 0}, nil}
	}
	return [][]byte{javaChars(password + "\x00")}
}

func unsupported(algorithm element) error {
	return fmt.Errorf("the protection %q is not supported; write the store again with AES-256-CBC, or a key with openssl pkcs8 -topk8 -v2 aes-256-cbc",
		algorithm.at(0).oid())
}

// decrypter decrypts the parts of one store.
type decrypter struct{ spentRounds int }

func (d *decrypter) spend(rounds int) error {
	if rounds < 1 {
		return errDamaged
	}
	if d.spentRounds += rounds; d.spentRounds > limits.TLSKeyIterations {
		return fmt.Errorf("its passwords take more than %d iterations; write it again with fewer", limits.TLSKeyIterations)
	}
	return nil
}

// decrypt returns the ASN.1 sequence in data, or errPassword.
func (d *decrypter) decrypt(algorithm element, data []byte, password string) (element, error) {
	oid, parameters := algorithm.at(0).oid(), algorithm.at(1)
	switch oid {
	case oidPBES2:
		return d.decryptPBES2(parameters, data, password)
	case oidJKSKey:
		return decryptJKS(data, password)
	}
	s, known := schemes[oid]
	if !known {
		return element{}, unsupported(algorithm)
	}
	salt, rounds := parameters.at(0).octets(), parameters.at(1).integer()
	if err := d.spend(rounds); err != nil {
		return element{}, err
	}
	switch {
	case s.pbkdf1 != 0:
		derived := iterate(s.pbkdf1, rounds, slices.Concat([]byte(password), salt), nil)
		return s.decrypt(derived[:8], derived[8:16], data)
	case oid == oidJCEKSKey:
		half, secret := len(salt)/2, []byte(password)
		derived := slices.Concat(iterate(crypto.MD5, rounds, salt[:half], secret), iterate(crypto.MD5, rounds, salt[half:], secret))
		return s.decrypt(derived[:24], derived[24:], data)
	}
	for _, secret := range bmpPasswords(password) {
		key, iv := derivePKCS12(crypto.SHA1, secret, salt, rounds, purposeKey, s.keyBytes), derivePKCS12(crypto.SHA1, secret, salt, rounds, purposeIV, 8)
		if plain, err := s.decrypt(key, iv, data); err != errPassword {
			return plain, err
		}
	}
	return element{}, errPassword
}

func (d *decrypter) decryptPBES2(parameters element, data []byte, password string) (element, error) {
	if parameters.at(0).oid() == oidPBES2 { // some versions of Java wrote the identifier twice
		parameters = parameters.at(1)
	}
	s, known := pbes2Ciphers[parameters.at(1, 0).oid()]
	if !known {
		return element{}, unsupported(parameters.at(1))
	}
	key, err := d.derivePBKDF2(parameters.at(0), password, s.keyBytes)
	if err != nil {
		return element{}, err
	}
	return s.decrypt(key, parameters.at(1, 1).octets(), data)
}

func (d *decrypter) derivePBKDF2(algorithm element, password string, size int) ([]byte, error) {
	parameters, hash := algorithm.at(1), crypto.SHA1
	for _, optional := range []element{parameters.at(2), parameters.at(3)} {
		if optional.tag == tagSequence {
			hash = hmacs[optional.at(0).oid()]
		}
	}
	if algorithm.at(0).oid() != oidPBKDF2 || hash == 0 {
		return nil, unsupported(algorithm)
	}
	rounds := parameters.at(1).integer()
	if err := d.spend(rounds); err != nil {
		return nil, err
	}
	return pbkdf2.Key(hash.New, password, parameters.at(0).octets(), rounds, size)
}

func (s scheme) decrypt(key, iv, data []byte) (element, error) {
	plain := make([]byte, len(data))
	if s.block == nil {
		stream, err := rc4.NewCipher(key) // #nosec G405 -- only to read existing stores
		if err != nil {
			return element{}, err
		}
		stream.XORKeyStream(plain, data)
		return wholeSequence(plain)
	}
	block, err := s.block(key)
	if err != nil || len(iv) != block.BlockSize() || len(data) == 0 || len(data)%len(iv) != 0 {
		return element{}, errDamaged
	}
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)
	padding := int(plain[len(plain)-1])
	if padding == 0 || padding > len(iv) {
		return element{}, errPassword
	}
	return wholeSequence(plain[:len(plain)-padding])
}

// wholeSequence tells the right password from a wrong one, which gives random bytes.
func wholeSequence(plain []byte) (element, error) {
	e, err := parseBER(plain)
	if err != nil || e.tag != tagSequence || len(e.raw) != len(plain) {
		return element{}, errPassword
	}
	return e, nil
}

// decryptJKS reads a salt, the key XORed with a chain of SHA-1 sums, and a checksum.
func decryptJKS(data []byte, password string) (element, error) {
	size, secret := crypto.SHA1.Size(), javaChars(password)
	if len(data) < 2*size {
		return element{}, errDamaged
	}
	sum, plain := data[:size], slices.Clone(data[size:len(data)-size])
	for piece := range slices.Chunk(plain, size) {
		sum = digest(crypto.SHA1, secret, sum)
		subtle.XORBytes(piece, piece, sum)
	}
	if !bytes.Equal(digest(crypto.SHA1, secret, plain), data[len(data)-size:]) {
		return element{}, errPassword
	}
	return parseBER(plain)
}

const purposeKey, purposeIV, purposeMAC = 1, 2, 3

// derivePKCS12 is the key derivation of RFC 7292, appendix B.2.
func derivePKCS12(hash crypto.Hash, secret, salt []byte, rounds int, purpose byte, size int) []byte {
	blockSize := hash.New().BlockSize()
	fillBlocks := func(b []byte) []byte {
		filled := make([]byte, (len(b)+blockSize-1)/blockSize*blockSize)
		for i := range filled {
			filled[i] = b[i%len(b)]
		}
		return filled
	}
	state := slices.Concat(fillBlocks([]byte{purpose}), fillBlocks(salt), fillBlocks(secret))
	var derived []byte
	for len(derived) < size {
		sum := iterate(hash, rounds, state, nil)
		derived = append(derived, sum...)
		// Add the repeated sum, plus one, to each block of salt and password.
		for block := range slices.Chunk(state[blockSize:], blockSize) {
			carry := 1
			for i := blockSize - 1; i >= 0; i-- {
				carry += int(block[i]) + int(sum[i%len(sum)])
				block[i], carry = byte(carry&0xff), carry>>8
			}
		}
	}
	return derived[:size]
}

// privateKey decrypts an EncryptedPrivateKeyInfo with the key's password, or else the store's.
func (d *decrypter) privateKey(der []byte, keyPassword, storePassword setting) (any, error) {
	info, err := parseBER(der)
	if err != nil {
		return nil, err
	}
	for _, password := range slices.Compact([]string{keyPassword.value, storePassword.value}) {
		if password == "" && storePassword.isSet() {
			continue
		}
		switch plain, err := d.decrypt(info.at(0), info.at(1).octets(), password); err {
		case nil:
			return parsePrivateKey(plain.raw)
		case errPassword:
		default:
			return nil, err
		}
	}
	if storePassword.key != "" && !storePassword.isSet() && !keyPassword.isSet() {
		return nil, wrongPassword(storePassword)
	}
	return nil, wrongPassword(keyPassword)
}
