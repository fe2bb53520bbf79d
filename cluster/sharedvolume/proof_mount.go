package sharedvolume

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/vfs"
)

// probeLifetime is when a probe is removed whose proof was abandoned.
const probeLifetime = time.Minute

// ProofMount is this process's side of proofs, and knows how its fence must be read. Its methods may be
// called concurrently.
type ProofMount struct {
	files   vfs.Volume
	root    string
	logger  *slog.Logger
	reopens atomic.Bool
	probes  sync.Map // path to *probe
}

type probe struct {
	mu sync.Mutex
	// +checklocks:mu
	reader *vfs.BlockReader
}

// NewProofMount returns the side of the volume at root.
func NewProofMount(files vfs.Volume, root string, logger *slog.Logger) *ProofMount {
	m := &ProofMount{files: files, root: root, logger: logger}
	m.reopens.Store(!vfs.UncachedIsTested(root))
	return m
}

// Reopens reports whether each check must open the fence again. No proof turns that off: the two
// sides may have shared a cache, and the next broker may join while this one is frozen.
func (m *ProofMount) Reopens() bool { return m.reopens.Load() }

// Do implements ProofSide.Do. It waits for the volume.
func (m *ProofMount) Do(_ context.Context, step ProofStep) (ProofOutcome, error) {
	if !filepath.IsLocal(step.File) || !strings.HasPrefix(filepath.Base(step.File), probePrefix) {
		return ProofOutcome{}, fmt.Errorf("%q is not the name of a probe", step.File)
	}
	name := filepath.Join(m.root, step.File)
	block := vfs.TextBlock(fmt.Sprintf("kaas-fence-probe 1 %d", step.Round))
	var err error
	switch step.Action {
	case actionCreate:
		err = m.create(name, block)
	case actionWrite:
		err = m.files.OverwriteBlock(name, block)
		if vfs.IsAbsent(err) {
			// A seal takes a missing fence for sealed. The check shows whether that is true.
			_, err = m.files.FS.Stat(filepath.Dir(name))
		}
	case actionCheck:
		return m.check(name, block)
	case actionReopen:
		if !m.reopens.Swap(true) {
			m.logger.Warn("an open file does not show the writes of another mount; "+
				"the fence is now reopened for each check", "volume", m.root)
		}
	case actionRemove:
		err = m.remove(name)
	default:
		err = fmt.Errorf("the proof of the fence has no step %q in this release", step.Action)
	}
	return ProofOutcome{}, err
}

func (m *ProofMount) create(name string, block []byte) error {
	if err := m.files.PutIfAbsent(name, block, 0o660); err != nil {
		return err
	}
	reader, err := m.files.OpenBlock(name)
	if err != nil {
		return errors.Join(err, m.files.Remove(name))
	}
	m.probes.Store(name, &probe{reader: reader})
	time.AfterFunc(probeLifetime, func() {
		if err := m.remove(name); err != nil {
			m.logger.Debug("a probe of the fence is left until its directory is removed", "error", err)
		}
	})
	return nil
}

func (m *ProofMount) check(name string, want []byte) (ProofOutcome, error) {
	found, ok := m.probes.Load(name)
	if !ok {
		return ProofOutcome{}, fmt.Errorf("the probe %s has expired", name)
	}
	p := found.(*probe)
	p.mu.Lock()
	defer p.mu.Unlock()
	reopen := m.Reopens()
	block, err := p.reader.Read(reopen)
	if err != nil {
		return ProofOutcome{}, fmt.Errorf("read %s: %w", name, err)
	}
	return ProofOutcome{Seen: bytes.Equal(block, want), Reopened: reopen}, nil
}

func (m *ProofMount) remove(name string) error {
	found, ok := m.probes.LoadAndDelete(name)
	if !ok {
		return nil
	}
	p := found.(*probe)
	p.mu.Lock()
	defer p.mu.Unlock()
	return errors.Join(p.reader.Close(), m.files.Remove(name))
}
