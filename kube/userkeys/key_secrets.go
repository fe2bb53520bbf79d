package userkeys

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"regexp"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/kube/client"
)

// Options name the cluster whose keys are kept or read.
type Options struct {
	Client *client.Client
	// ClusterName is kubernetes.cluster.name, which may be empty.
	ClusterName string
	// Namespaces is kubernetes.watch.namespaces. Only a Keeper uses it.
	Namespaces []string
	Logger     *slog.Logger
}

const (
	keySecretType = "kaas.io/scram-keys"
	keySecretKey  = "keys.json"
)

// keySecretNames matches the key Secrets of every cluster.
var keySecretNames = regexp.MustCompile(`-scram-keys-[0-9]$`)

func keySecretName(clusterName string, shard int) string {
	return fmt.Sprintf("%s-scram-keys-%d", cmp.Or(clusterName, "kaas"), shard)
}

// shardOf returns the number of the key Secret that holds a user's keys.
func shardOf(uid string) int { return int(crc32.ChecksumIEEE([]byte(uid)) % limits.KeySecrets) }

// recordsOf reads a key Secret.
func recordsOf(s *secret) (auth.KeyRecords, error) {
	if s.Type != keySecretType {
		return nil, errors.New("its type is not " + keySecretType)
	}
	return auth.DecodeKeyRecords(s.Data[keySecretKey])
}
