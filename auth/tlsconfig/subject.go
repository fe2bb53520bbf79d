package tlsconfig

import (
	"encoding/asn1"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"unicode/utf16"
)

// keywords are the attribute types that RFC 2253 writes by name.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET needs the suffix, from which encoding/asn1 takes the tag.
type attributeSET []attribute

// distinguishedName formats a subject as Java's X500Principal.getName does, which is the form in
// Kafka's ACLs. pkix.Name.String differs: it reorders attributes and has other keywords and escapes.
func distinguishedName(der []byte) (string, error) {
	var sequence []attributeSET
	if _, err := asn1.Unmarshal(der, &sequence); err != nil {
		return "", err
	}
	var parts []string
	for _, set := range slices.Backward(sequence) {
		var attributes []string
		for _, a := range set {
			attributes = append(attributes, a.String())
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ","), nil
}

func (a attribute) String() string {
	name, known := keywords[a.Type.String()]
	if !known {
		name = a.Type.String()
	} else if text, ok := textOf(a.Value); ok {
		return name + "=" + escapeValue(text)
	}
	return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
}

func textOf(value asn1.RawValue) (string, bool) {
	if value.Class != asn1.ClassUniversal {
		return "", false
	}
	var units []uint16
	switch value.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString:
		return string(value.Bytes), true
	case asn1.TagT61String:
		for _, b := range value.Bytes {
			units = append(units, uint16(b))
		}
	case asn1.TagBMPString:
		for rest := value.Bytes; len(rest) >= 2; rest = rest[2:] {
			units = append(units, binary.BigEndian.Uint16(rest))
		}
	default:
		return "", false
	}
	return string(utf16.Decode(units)), true
}

func escapeValue(text string) string {
	start, end := len(text)-len(strings.TrimLeft(text, " \r")), len(strings.TrimRight(text, " \r"))
	var escaped strings.Builder
	for i, r := range text {
		if r == 0 {
			escaped.WriteString(`\00`)
			continue
		}
		if i < start || i >= end || strings.ContainsRune(`,=+<>#;"\`, r) {
			escaped.WriteByte('\\')
		}
		escaped.WriteRune(r)
	}
	return escaped.String()
}
