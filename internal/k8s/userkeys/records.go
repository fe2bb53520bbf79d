package userkeys

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"regexp"

	"kaas/auth/scram"
	"kaas/internal/base/limits"
	"kaas/internal/k8s/kubeclient"
)

// ErrInitialUsers refuses KAFKA_CLIENT_USERS, which would put the keys of a password into a spec.
var ErrInitialUsers = errors.New("KAFKA_CLIENT_USERS is not supported in cluster mode: " +
	"unset it, and create a KafkaUser whose spec.authentication.password names a Secret")

// Options name the cluster whose keys are kept or read.
type Options struct {
	Client *kubeclient.Client
	// ClusterName is kubernetes.cluster.name, which may be empty.
	ClusterName string
	// Namespaces is kubernetes.watch.namespaces. Only a Keeper uses it.
	Namespaces []string
	Logger     *slog.Logger
}

const (
	keySecretType = "kaas.io/scram-keys"
	keySecretKey  = "keys.json"
	formatVersion = 1
)

// keySecretNames matches the key Secrets of every cluster.
var keySecretNames = regexp.MustCompile(`-scram-keys-[0-9]$`)

func keySecretName(clusterName string, shard int) string {
	return fmt.Sprintf("%s-scram-keys-%d", cmp.Or(clusterName, "kaas"), shard)
}

// shardOf returns the number of the key Secret that holds a user's keys.
func shardOf(uid string) int { return int(crc32.ChecksumIEEE([]byte(uid)) % limits.KeySecrets) }

// record holds the keys of one user's password.
type record struct {
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"storedKey"`
	ServerKey  []byte `json:"serverKey"`
	Iterations int    `json:"iterations"`
	// Replaces is the fingerprint of the keys in the user's spec that this password has superseded.
	Replaces string `json:"replaces,omitempty"`
	// SHA256 is the stored key and the server key for SCRAM-SHA-256, with the same salt and
	// iterations. One field keeps a full Secret below Kubernetes' limit. It may be missing.
	SHA256 []byte `json:"sha256,omitempty"`
	// ReplacesSHA256 is Replaces for the spec's keys for SCRAM-SHA-256.
	ReplacesSHA256 string `json:"replaces256,omitempty"`
	// User is the tag of the user's name, once its spec has had keys.
	User string `json:"user,omitempty"`
}

// credentialSHA256 returns nil for a record without such keys.
func (r *record) credentialSHA256() *scram.Credential {
	const size = scram.KeyBytesSHA256
	if len(r.SHA256) != 2*size {
		return nil
	}
	return &scram.Credential{Salt: r.Salt, StoredKey: r.SHA256[:size], ServerKey: r.SHA256[size:], Iterations: r.Iterations}
}

// withSHA256 returns a copy of the record that has the password's keys for SCRAM-SHA-256.
func (r *record) withSHA256(password string) (*record, error) {
	keys, err := scram.DeriveSHA256(password, r.Salt, r.Iterations)
	if err != nil {
		return nil, err
	}
	next := *r
	next.SHA256 = append(keys.StoredKey, keys.ServerKey...)
	return &next, nil
}

func (r *record) credential() *scram.Credential {
	return &scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: r.Iterations}
}

// winsOver reports whether the record counts instead of the keys in a spec. Both may be nil.
func (r *record) winsOver(ofSpec *scram.Credential) bool {
	return r != nil && (ofSpec == nil || r.Replaces == fingerprint(ofSpec))
}

func fingerprint(c *scram.Credential) string {
	if c == nil {
		return ""
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %x %d", c.Salt, c.StoredKey, c.ServerKey, c.Iterations))
	return fmt.Sprintf("%x", sum[:16])
}

// records maps the uids of users to their keys. A record is never modified.
type records map[string]*record

// document is the content of a key Secret, and of the broker's copy of them all.
type document struct {
	Version int     `json:"version"`
	Users   records `json:"users"`
}

var (
	errNewerFormat = errors.New("it has the format of a newer kaas")
	// errDamaged has no detail, because a decoder's message may quote the content.
	errDamaged = errors.New("its content is damaged")
)

func (r records) encode() []byte {
	text, _ := json.Marshal(document{formatVersion, r}) // these types always encode
	return text
}

func decodeRecords(text []byte) (records, error) {
	var d document
	err := json.Unmarshal(text, &d)
	if d.Version > formatVersion {
		return nil, errNewerFormat
	}
	if err != nil || d.Version != formatVersion {
		return nil, errDamaged
	}
	for _, r := range d.Users {
		if r == nil || r.credential().Validate() != nil || r.Iterations > scram.MaxIterations {
			return nil, errDamaged
		}
	}
	return d.Users, nil
}

// recordsOf reads a key Secret.
func recordsOf(s *secret) (records, error) {
	if s.Type != keySecretType {
		return nil, errors.New("its type is not " + keySecretType)
	}
	return decodeRecords(s.Data[keySecretKey])
}
