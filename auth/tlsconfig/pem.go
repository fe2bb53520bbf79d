package tlsconfig

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Kafka reads more than encoding/pem does: any number of dashes, indented lines, no line breaks
// at all, and base64 without padding.
var (
	pemMarker = regexp.MustCompile(`-+(BEGIN|END)\s+([A-Z0-9][A-Z0-9 .#]*)-+`)
	pemHeader = regexp.MustCompile(`(Proc-Type|DEK-Info):[ \t]*(\S+)|(?m)^[^:\r\n]*:.*$`)
	// pemComment matches the body of a block that is commented out.
	pemComment = regexp.MustCompile(`^(\s*\n[ \t]*#.*)+$`)

	errPEMDamaged = errors.New("a PEM block is damaged or cut off; copy it again")
	// The parser's own message can quote parts of the key.
	errKeyKind = errors.New("the private key is damaged or of an unsupported kind; use an RSA, ECDSA (P-256, P-384, P-521) or Ed25519 key")
)

// inlinePEM accepts \n for a line break, which is how environment variables carry PEM.
func inlinePEM(value string) []byte {
	return []byte(strings.NewReplacer(`\n`, "\n", `\r`, "").Replace(value))
}

func decodePEM(data []byte) (blocks []*pem.Block, err error) {
	for {
		begin := pemMarker.FindSubmatchIndex(data)
		if begin == nil {
			return blocks, nil
		}
		body := data[begin[1]:]
		end := pemMarker.FindSubmatchIndex(body)
		if data[begin[2]] != 'B' || end == nil || body[end[2]] != 'E' {
			return nil, errPEMDamaged
		}
		block := &pem.Block{Type: strings.TrimSpace(string(data[begin[4]:begin[5]])), Headers: map[string]string{}}
		// The dashes of two markers may be adjacent, so the last one is left for the next.
		body, data = body[:end[0]], body[end[1]-1:]
		if pemComment.Match(body) {
			continue
		}
		for _, header := range pemHeader.FindAllSubmatch(body, 16) {
			if name, value, ok := strings.Cut(strings.TrimSpace(string(header[0])), ":"); ok {
				block.Headers[name] = strings.TrimSpace(value)
			}
		}
		text := bytes.Join(bytes.Fields(pemHeader.ReplaceAll(body, nil)), nil)
		if block.Bytes, err = base64.RawStdEncoding.AppendDecode(nil, bytes.TrimRight(text, "=")); err != nil {
			return nil, errPEMDamaged
		}
		blocks = append(blocks, block)
	}
}

// readPEM takes every certificate as trusted, if the file is a trust store.
func readPEM(data []byte) (*contents, error) {
	blocks, err := decodePEM(data)
	if err != nil {
		return nil, err
	}
	c := &contents{isPEM: true}
	for _, block := range blocks {
		switch {
		case strings.HasSuffix(block.Type, "CERTIFICATE"):
			// In a TRUSTED CERTIFICATE, OpenSSL's own settings follow the certificate.
			certificate, err := parseBER(block.Bytes)
			if err != nil {
				return nil, errPEMDamaged
			}
			c.certificates = append(c.certificates, entry{der: certificate.raw, trusted: true})
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			key := entry{der: block.Bytes, encrypted: block.Type == "ENCRYPTED PRIVATE KEY"}
			if block.Headers["DEK-Info"] != "" {
				key.traditional = block
			}
			c.keys = append(c.keys, key)
		case !strings.HasSuffix(block.Type, "PARAMETERS"):
			c.ignored = append(c.ignored, fmt.Sprintf("the PEM block %.40q", block.Type))
		}
	}
	return c, nil
}

// decryptTraditional reads a key that OpenSSL has encrypted in its own form, as librdkafka does.
func decryptTraditional(block *pem.Block, password setting) (any, error) {
	//lint:ignore SA1019 It only reads an existing local file, so there is no padding oracle.
	der, err := x509.DecryptPEMBlock(block, []byte(password.value))
	if err == nil {
		_, err = wholeSequence(der)
	}
	if err != nil {
		return nil, wrongPassword(password)
	}
	return parsePrivateKey(der)
}

// parsePrivateKey goes by the content, because Kafka ignores the label of a PEM block.
func parsePrivateKey(der []byte) (any, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errKeyKind
}
