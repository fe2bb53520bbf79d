package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"kaas/bench/rig"
)

// keyStore is a temporary certificate that all sides of a run use.
type keyStore struct {
	dir, path string
	trusting  rig.TLSListener // without an address
}

func newKeyStore(parent string) (*keyStore, error) {
	dir, err := os.MkdirTemp(parent, "kaas-bench-tls-")
	if err != nil {
		return nil, err
	}
	k := &keyStore{dir: dir, path: filepath.Join(dir, "keystore.pem")}
	if k.trusting.Client, err = rig.WriteKeyStore(k.path); err != nil {
		return nil, errors.Join(err, k.remove())
	}
	return k, nil
}

func (k *keyStore) remove() error { return os.RemoveAll(k.dir) }

func (k *keyStore) at(address string) *rig.TLSListener {
	return &rig.TLSListener{Address: address, Client: k.trusting.Client}
}

// listeners returns a broker's settings for its plaintext address and, with a key store, for a TLS
// listener beside it. Topics are created and deleted over the plaintext one.
func (o options) listeners(plaintext string) (settings []string, secure *rig.TLSListener, err error) {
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

func startRawTLS(o options, l rig.Load) (*subject, error) {
	s, err := startLoop(o, l, func(address, dir string) []string {
		return []string{"raw-tls-loop", address, dir, fmt.Sprint(l.Partitions), o.keyStore.path}
	})
	if err == nil {
		s.driver.TLS = o.keyStore.at(s.address)
	}
	return s, err
}

// costOfTLS measures produce, fetch and handshakes against a bare crypto/tls loop.
func costOfTLS(o options, out io.Writer) (figures []figure, err error) {
	if o.keyStore, err = newKeyStore(o.DataParent); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, o.keyStore.remove()) }()
	sides := []side{{"kaas", startKaas(neverFlush), 1}, {"crypto/tls", startRawTLS, 1}}
	l := rig.CostOfAByte(1)
	l.Consumers = 0
	samples, err := measureInTurn(o, "tls, produce", l, o.Rounds, sides, out)
	if err != nil {
		return nil, err
	}
	figures = againstBareTLS("tls, produce", sides, [][]float64{each(samples[0], cpuPerGB), each(samples[1], cpuPerGB)})

	l.Consumers, l.MaxBytes = 2, 1<<20
	if err := o.memory.Warm(2*o.Bytes + 256<<20); err != nil {
		return figures, err
	}
	subjects, err := startAll(o, l, sides...)
	if err != nil {
		return figures, err
	}
	defer func() { err = errors.Join(err, closeAll(subjects)) }()
	costs, err := fetchOverTLS(o, subjects)
	if err != nil {
		return figures, err
	}
	figures = append(figures, againstBareTLS("tls, fetch", sides, costs)...)
	handshakes, err := handshakeFigures(o, sides, subjects)
	return append(figures, handshakes...), err
}

func againstBareTLS(scenario string, sides []side, costs [][]float64) (figures []figure) {
	for i, sd := range sides {
		figures = append(figures, newFigure(scenario, sd.name, "CPU", "s/GB", "", costs[i]))
	}
	return append(figures, newFigure(scenario, "kaas", "CPU, ratio to a bare crypto/tls loop", "1", "", ratios(costs[0], costs[1])))
}

// fetchOverTLS returns each subject's CPU seconds per GB of a cached backlog.
func fetchOverTLS(o options, subjects []*subject) (costs [][]float64, err error) {
	for _, s := range subjects {
		var kept rig.Kept
		kept, err = s.driver.Backlog(o.Bytes, s.dir)
		defer func() { err = errors.Join(err, kept.Release()) }()
		if err == nil {
			_, err = s.driver.Reread() // maps the pages
		}
		if err != nil {
			return nil, s.explain(err)
		}
	}
	costs = make([][]float64, len(subjects))
	err = turns(2*o.Rounds, len(subjects), func(i int) error {
		var moved rig.Outcome
		cpu, err := cpuOf(subjects[i], func() (err error) { moved, err = subjects[i].driver.Reread(); return err })
		costs[i] = append(costs[i], cpu/(float64(moved.Bytes)/1e9))
		return err
	})
	return costs, err
}

func handshakeFigures(o options, sides []side, subjects []*subject) (figures []figure, err error) {
	const scenario, goroutines, perGoroutine = "tls, handshakes", 8, 100
	const note = "full TLS 1.3 handshakes with a P-256 certificate, each with one request; the client shares the machine"
	perSecond, perCPU := make([][]float64, len(sides)), make([][]float64, len(sides))
	err = turns(o.Rounds, len(sides), func(i int) error {
		began := time.Now()
		cpu, err := cpuOf(subjects[i], func() error { return subjects[i].driver.TLS.Handshakes(goroutines, perGoroutine) })
		perSecond[i] = append(perSecond[i], goroutines*perGoroutine/time.Since(began).Seconds())
		perCPU[i] = append(perCPU[i], goroutines*perGoroutine/cpu)
		return err
	})
	if err != nil {
		return nil, err
	}
	for i, sd := range sides {
		figures = append(figures, newFigure(scenario, sd.name, "handshakes per second", "1/s", note, perSecond[i]),
			newFigure(scenario, sd.name, "handshakes per CPU second", "1/s", note, perCPU[i]))
	}
	return figures, nil
}

// tlsContests are the rows of a comparison with --tls.
func tlsContests() []contest {
	only, backlog := rig.CostOfAByte(1), rig.CostOfAByte(1)
	only.Consumers = 0
	backlog.Consumers, backlog.MaxBytes = 2, 1<<20
	return []contest{
		{name: "TLS: produce only, 64 KB batches, 16 partitions", tls: true, bytes: 1, seconds: 60, load: only},
		{name: "TLS: read a backlog, 1 MiB fetches on 2 connections", tls: true, drain: true, bytes: 1, seconds: 40, load: backlog},
	}
}
