package broker

import "kaas/obs"

// topicMetrics registers the series of data that is kept without being served or cleaned.
func (b *Broker) topicMetrics(r *obs.Registry) {
	r.Collect(func(add obs.Add) {
		var topics, trashBytes int64
		for it := range b.observer.mode.trashItems() {
			topics, trashBytes = topics+1, trashBytes+it.SizeBytes
		}
		add("kaas_trash_topics", float64(topics))
		add("kaas_trash_bytes", float64(trashBytes))
		add("kaas_partitions_unclaimed", float64(b.observer.mode.currentUnclaimed().count()))
		paused := 0
		for t := range b.view.Load().topics.Values() {
			if t.cleanupPaused {
				paused++
			}
		}
		add("kaas_topics_cleanup_paused", float64(paused))
	})
}
