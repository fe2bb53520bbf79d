package console

import (
	"context"
	"testing"

	"kaas/internal/cluster/assignment"
	"kaas/internal/service/trash"
	"kaas/meta/config"
	"kaas/obs"
)

// unreadRemoval is a log whose last record, the removal of a topic, this broker has not read yet.
type unreadRemoval struct {
	assignment.Log
	trash.Inbox
	rows []trash.Row
}

func (u *unreadRemoval) Refresh(context.Context) (*assignment.State, error) {
	u.rows = make([]trash.Row, 1)
	return u.Current(), nil
}

func (u *unreadRemoval) Rows() ([]trash.Row, error) { return u.rows, nil }

func TestTrashIsAsNewAsTheVolume(t *testing.T) {
	log := &unreadRemoval{Log: assignment.NewMemory("cluster")}
	c := New(Options{Config: &config.Broker{}, Health: &obs.Health{}, ProduceLatency: &Latency{}, Assignment: log, Trash: &trash.Client{Inbox: log}})
	defer c.Close()
	a, err := c.answer(question{Kind: "trash"})
	expect(t, "the error", err, nil)
	expect(t, "the number of topics", len(a.trash), 1)
}
