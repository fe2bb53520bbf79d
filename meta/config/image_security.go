package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/text"
	"kaas/meta/jaas"
)

// This file turns what the start scripts of container images do for TLS and SASL into keys.

// imageDirs are where the images expect key stores.
type imageDirs struct {
	secrets string   // Apache and Confluent
	certs   []string // Bitnami; the first that has a file wins
}

var defaultImageDirs = imageDirs{"/etc/kafka/secrets", []string{"/bitnami/kafka/config/certs", "/opt/bitnami/kafka/config/certs"}}

// deriveFromImages sets the TLS and SASL keys that follow from the variables of the images.
func (b *Broker) deriveFromImages(in *input) {
	if b.Encrypts() {
		in.deriveFromSecretsDir()
		if isForBitnami(in.env) || in.has("tls.type") || in.has("tls.client.auth") {
			b.deriveFromBitnami(in)
		}
	}
	b.deriveMechanisms(in)
	b.deriveFromJAASFile(in)
}

// deriveMechanisms enables the mechanisms that Bitnami's image has by default. That image takes an
// empty variable for an unset one.
func (b *Broker) deriveMechanisms(in *input) {
	_, users := lookup(in.env, "KAFKA_CLIENT_USERS", "KAFKA_CLIENT_USERS_FILE")
	origin, isSet := in.origins[mechanismsKey]
	isSet = isSet && (in.has(mechanismsKey) || !strings.HasPrefix(origin, bitnamiPrefix))
	if b.Authenticates() && !isSet && (isForBitnami(in.env) || users != "") {
		in.set(mechanismsKey, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "the default of Bitnami's image")
	}
}

// deriveFromSecretsDir reads KAFKA_SSL_KEYSTORE_FILENAME and its like. As in the images, they win
// over the keys that they set, and the trust store counts only if clients present certificates.
func (in *input) deriveFromSecretsDir() {
	for from, key := range map[string]string{
		"ssl.keystore.filename": "ssl.keystore.location", "ssl.keystore.credentials": "ssl.keystore.password", "ssl.key.credentials": "ssl.key.password",
		"ssl.truststore.filename": "ssl.truststore.location", "ssl.truststore.credentials": "ssl.truststore.password",
	} {
		if !in.has(from) {
			continue
		}
		path := filepath.Join(in.dirs.secrets, in.values[from])
		switch {
		case strings.HasPrefix(key, "ssl.truststore.") && !in.asksForCertificates():
			in.applied[from] = true
		case BrokerKey(key).Sensitive():
			in.deriveFromFile(key, path, from)
		default:
			in.derive(key, path, from)
		}
	}
}

func (in *input) asksForCertificates() bool {
	return slices.ContainsFunc(in.keys(), func(key string) bool {
		return strings.HasSuffix(key, "client.auth") && in.has(key) && !strings.EqualFold(in.values[key], "none")
	})
}

// deriveFromFile sets key to the contents of a file. The error leaves out the file's name, which
// is the password itself if somebody misread the variable.
func (in *input) deriveFromFile(key, path, from string) {
	data, err := readSmallFile(path)
	in.derive(key, string(data), from)
	delete(in.unresolved, key)
	if err != nil {
		in.unresolved[key] = fmt.Errorf("configuration %s must name a readable file in %s that holds the value of %s", in.describe(from), filepath.Dir(path), key)
	}
}

// deriveFromBitnami reads KAFKA_TLS_* and KAFKA_CERTIFICATE_PASSWORD. Keys that are set win.
func (b *Broker) deriveFromBitnami(in *input) {
	fallback := func(key, value, from string) {
		if in.applied[from] = true; !in.has(key) && value != "" {
			in.set(key, value, cmp.Or(in.origins[from], "the default of Bitnami's image"))
			if err := in.unresolved[from]; err != nil {
				in.unresolved[key] = err
			}
		}
	}
	fallback(clientAuthKey, cmp.Or(in.values["tls.client.auth"], "required"), "tls.client.auth")
	for _, l := range b.Listeners {
		from := "tls." + normalKey(l.Name) + ".client.auth"
		if !slices.ContainsFunc(in.keys(), func(name string) bool {
			o, ok := b.overrideOf(name)
			return ok && o.listener == l.Name && o.row.Name == clientAuthKey
		}) && l.Encrypts() {
			fallback(override{listener: l.Name, row: BrokerKey(clientAuthKey)}.name(), in.values[from], from)
		}
	}
	if in.has("certificate.password.file") {
		in.deriveFromFile("certificate.password", in.values["certificate.password.file"], "certificate.password.file")
	}
	password, pem := in.values["certificate.password"], strings.EqualFold(in.values["tls.type"], "PEM")
	keyStore, trustStore := in.certFile("kafka.keystore.jks"), in.certFile("kafka.truststore.jks")
	if pem {
		keyStore, trustStore = in.certFile("kafka.keystore.key"), in.certFile("kafka.truststore.pem")
	}
	if keyStore != "" && !in.has("ssl.keystore.location") && !in.has("ssl.keystore.key") {
		fallback("ssl.keystore.type", in.values["tls.type"], "tls.type")
		fallback("ssl.key.password", password, "certificate.password")
		if pem {
			in.deriveFromFile("ssl.keystore.key", keyStore, "tls.type")
			in.deriveFromFile("ssl.keystore.certificate.chain", filepath.Join(filepath.Dir(keyStore), "kafka.keystore.pem"), "tls.type")
		} else {
			fallback("ssl.keystore.location", keyStore, "tls.type")
			fallback("ssl.keystore.password", password, "certificate.password")
		}
	}
	if file := in.values["tls.truststore.file"]; file != "" {
		trustStore = cmp.Or(in.certFile(filepath.Base(file)), file)
	}
	if trustStore != "" && !in.has("ssl.truststore.location") && !in.has("ssl.truststore.certificates") {
		fallback("ssl.truststore.type", in.values["tls.type"], "tls.type")
		fallback("ssl.truststore.location", trustStore, "tls.truststore.file")
		if !pem {
			fallback("ssl.truststore.password", password, "certificate.password")
		}
	}
}

// certFile returns the path of a file in Bitnami's directories, or "".
func (in *input) certFile(name string) string {
	for _, dir := range in.dirs.certs {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// deriveFromJAASFile gives each PLAIN listener without a sasl.jaas.config the users of the JAAS
// file in KAFKA_OPTS. The file holds nothing that other mechanisms need.
func (b *Broker) deriveFromJAASFile(in *input) {
	options, _ := lookup(in.env, "KAFKA_OPTS")
	file := jaas.FileInOptions(options)
	if file == "" || !b.Authenticates() {
		return
	}
	sections, err := readJAASFile(file)
	if err != nil {
		in.warnings = append(in.warnings, Warning{[]string{"KAFKA_OPTS"}, fmt.Sprintf("the JAAS file in KAFKA_OPTS cannot be read to its end, so users may be unable to log in: %v", err)})
	}
	for _, l := range b.Listeners {
		entries, ok := sections[strings.ToLower(l.Name)+".KafkaServer"]
		if !ok {
			entries = sections["KafkaServer"]
		}
		configured := slices.ContainsFunc(in.keys(), func(name string) bool {
			o, ok := b.overrideOf(name)
			return ok && o.listener == l.Name && o.row.Name == jaasKey && cmp.Or(o.mechanism, "PLAIN") == "PLAIN"
		})
		// A plug-in is taken too, so that checkMechanisms refuses it.
		i := slices.IndexFunc(entries, otherLoginModule)
		if i < 0 {
			i = slices.IndexFunc(entries, func(entry string) bool { return strings.HasPrefix(entry, securityPackage+"plain.PlainLoginModule") })
		}
		if l.Authenticates() && !configured && i >= 0 {
			in.set(override{l.Name, "PLAIN", BrokerKey(jaasKey)}.name(), entries[i], file+", named in KAFKA_OPTS")
		}
	}
}

// readJAASFile returns the entries of each section. With an error, it returns those before it.
func readJAASFile(path string) (map[string][]string, error) {
	data, err := readSmallFile(path)
	if err != nil {
		return nil, err
	}
	text, err := text.Decode(string(data))
	if err != nil {
		return nil, err
	}
	return jaas.Sections(text)
}
