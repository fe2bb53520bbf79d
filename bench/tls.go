package bench

import (
	"errors"
	"os"
	"path/filepath"

	"kaas/bench/driver"
)

// keyStore is a temporary certificate that all sides of a run use.
type keyStore struct {
	dir, path string
	trusting  driver.TLSListener // without an address
}

func newKeyStore(parent string) (*keyStore, error) {
	dir, err := os.MkdirTemp(parent, "kaas-bench-tls-")
	if err != nil {
		return nil, err
	}
	k := &keyStore{dir: dir, path: filepath.Join(dir, "keystore.pem")}
	if k.trusting.Client, err = driver.WriteKeyStore(k.path); err != nil {
		return nil, errors.Join(err, k.remove())
	}
	return k, nil
}

func (k *keyStore) remove() error { return os.RemoveAll(k.dir) }

func (k *keyStore) at(address string) *driver.TLSListener {
	return &driver.TLSListener{Address: address, Client: k.trusting.Client}
}

// listeners returns a broker's settings for its plaintext address and, with a key store, for a TLS
// listener beside it. Topics are created and deleted over the plaintext one.
func (o options) listeners(plaintext string) (settings []string, secure *driver.TLSListener, err error) {
	k := o.keyStore
	if k == nil {
		return []string{"listeners=PLAINTEXT://" + plaintext}, nil, nil
	}
	address, err := o.brokerAddress()
	return []string{
		"listeners=PLAINTEXT://" + plaintext + ",SSL://" + address, "ssl.keystore.type=PEM", "ssl.keystore.location=" + k.path,
	}, k.at(address), err
}

// kafkaTLSSettings give Kafka the cipher suite that crypto/tls chooses. By default it takes AES-256.
var kafkaTLSSettings = []string{
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT", "ssl.cipher.suites=TLS_AES_128_GCM_SHA256",
}

// tlsContests are the rows of a comparison with --tls.
func tlsContests() []contest {
	only, backlog := driver.CostOfAByte(1), driver.CostOfAByte(1)
	only.Consumers = 0
	backlog.Consumers, backlog.MaxBytes = 2, 1<<20
	return []contest{
		{name: "TLS: produce only, 64 KB batches, 16 partitions", tls: true, bytes: 1, seconds: 60, load: only},
		{name: "TLS: read a backlog, 1 MiB fetches on 2 connections", tls: true, drain: true, bytes: 1, seconds: 40, load: backlog},
	}
}
