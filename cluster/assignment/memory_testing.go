package assignment

import (
	"context"
	"encoding/json"
	"sync"
)

// Memory is a Log without files, for tests. Several simulated brokers may share one.
type Memory struct {
	current
	// BeforeUpdate may delay an Update or fail it before it has any effect. Set it before first use.
	BeforeUpdate func() error

	updating sync.Mutex
}

// NewMemory returns a log with NewState(clusterID).
func NewMemory(clusterID string) *Memory {
	m := &Memory{}
	m.publish(NewState(clusterID))
	return m
}

// Refresh implements Log.
func (m *Memory) Refresh(ctx context.Context) (*State, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return m.Current(), nil
}

// Update implements Log.
func (m *Memory) Update(ctx context.Context, change func(*Change) error) (*State, error) {
	if m.BeforeUpdate != nil {
		if err := m.BeforeUpdate(); err != nil {
			return nil, err
		}
	}
	m.updating.Lock()
	defer m.updating.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	base := m.Current()
	next, err := edit(base, change)
	if err != nil || next == base {
		return next, err
	}
	// The state goes through the encoding, so that tests see what a FileLog would give them.
	encoded, err := json.Marshal(diff(base, next))
	if err == nil {
		next, err = advance(base, encoded)
	}
	if err != nil {
		return nil, err
	}
	m.publish(next)
	return next, nil
}

// Hurry implements Log.
func (m *Memory) Hurry() (stop func()) { return func() {} }
