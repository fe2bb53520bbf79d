package console

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/trash"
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

type unreadableLog struct{ assignment.Log }

func (unreadableLog) Refresh(context.Context) (*assignment.State, error) {
	return nil, errors.New("the volume is gone")
}

func TestRestoreFromAnUnreadableTrashIsNotAMissingTopic(t *testing.T) {
	readable := assignment.NewMemory("cluster")
	for log, want := range map[assignment.Log]int{readable: http.StatusNotFound, unreadableLog{readable}: http.StatusServiceUnavailable} {
		c := New(Options{Config: &config.Broker{HTTPConsoleChangesEnable: true}, Health: &obs.Health{}, ProduceLatency: &Latency{}, Assignment: log})
		p := &page{}
		p.LoggedIn, p.authorizer = true, onlyName("mine")
		expect(t, "the error", c.restore(p), nil)
		expect(t, "the status", p.status, want)
		c.Close()
	}
}
