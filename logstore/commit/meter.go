package commit

import (
	"sync"
	"time"
)

// meter feeds the model of the volume from any goroutine.
type meter struct {
	clock func() time.Duration

	mu sync.Mutex
	// +checklocks:mu
	model volumeModel
}

func (m *meter) begin(kind opKind, bytes int64) volumeOp {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.model.Begin(m.clock(), kind, bytes)
}

func (m *meter) end(op volumeOp, bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.model.End(m.clock(), op, bytes)
}

// measure runs an operation that moves so many bytes unless it fails.
func (m *meter) measure(kind opKind, bytes int64, run func() error) error {
	op := m.begin(kind, bytes)
	err := run()
	if err != nil {
		bytes = 0
	}
	m.end(op, bytes)
	return err
}

func (m *meter) estimate() Estimate {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.model.Estimate()
}

// Load returns what is known about the volume and its load. It never waits for the volume.
func (v *Pipeline) Load() (Estimate, Usage) {
	m := &v.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	usage := m.model.Usage(m.clock())
	return m.model.Estimate(), usage
}
