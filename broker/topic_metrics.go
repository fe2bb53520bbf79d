package broker

import "kaas/obs"

// topicMetrics registers the series of data that is kept without being served or cleaned.
func (b *Broker) topicMetrics(r *obs.Registry) {
	r.Collect(func(add obs.Add) {
		entries := b.observer.trash.bin.Entries()
		var trashBytes int64
		for _, e := range entries {
			trashBytes += e.SizeBytes
		}
		add("kaas_trash_topics", float64(len(entries)))
		add("kaas_trash_bytes", float64(trashBytes))
		add("kaas_partitions_unclaimed", float64(b.observer.unclaimed.Load().count()))
		paused := 0
		for _, t := range b.view.Load().topics {
			if t.cleanupPaused {
				paused++
			}
		}
		add("kaas_topics_cleanup_paused", float64(paused))
	})
}
