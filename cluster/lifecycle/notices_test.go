package lifecycle

import (
	"log/slog"
	"strings"
	"testing"

	"kaas/meta"
)

func (c *cluster) captureLogs() *strings.Builder {
	logs := new(strings.Builder)
	for _, n := range c.brokers {
		n.logger = slog.New(slog.NewTextHandler(logs, nil))
	}
	return logs
}

func TestDeleteTopicsDoesNotLogAMoveToTheTrash(t *testing.T) {
	c := newCluster(t)
	logs := c.captureLogs()
	var ids []meta.UUID
	for _, name := range []string{"a", "b", "c", "d"} { // the request takes longer than noticeDelay
		topic := c.create(name)
		c.remove(topic, c.brokers[0])
		c.expect(topic, inBin)
		ids = append(ids, topic.Status.TopicID)
	}
	c.brokers[2].Deleted(t.Context(), ids)
	c.now = c.now.Add(noticeDelayMax)
	c.settle()
	if strings.Contains(logs.String(), "moved to the trash") || strings.Contains(logs.String(), "topic=d") {
		t.Error(logs)
	}
}

func TestLastingMoveIsLoggedOnceAndALateDeletionCorrectsIt(t *testing.T) {
	c := newCluster(t)
	logs, orders := c.captureLogs(), c.create("orders")
	c.remove(orders, c.brokers...)
	for range 3 {
		c.expect(orders, inBin)
		c.now = c.now.Add(noticeDelay)
	}
	if strings.Count(logs.String(), "moved to the trash") != 1 {
		t.Error(logs)
	}
	c.brokers[2].Deleted(t.Context(), []meta.UUID{orders.Status.TopicID})
	mustContain(t, logs.String(), `deleted permanently" topic=orders`)
}

func TestStopLogsTheLastMoves(t *testing.T) {
	c := newCluster(t)
	logs, orders, n := c.captureLogs(), c.create("orders"), c.brokers[0]
	c.remove(orders, n)
	c.expect(orders, inBin)
	n.Start(n, n)
	n.Stop()
	mustContain(t, logs.String(), "moved to the trash")
}
