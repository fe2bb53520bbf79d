package logstore

import "kaas/logstore/compaction"

func newCompactor(s *Store) *compaction.Compactor {
	jobs := func(yield func(*compaction.Job) bool) {
		for _, p := range s.All() {
			if !yield(&p.Compaction) {
				return
			}
		}
	}
	return compaction.NewCompactor(s.options.Cleaner, jobs, s.memory.Cleaner, &s.counters.Totals)
}

// SetCleanerConfig changes the configuration of compaction while it runs, as far as Kafka's can be changed
// (LogCleaner.RECONFIGURABLE_CONFIGS): all but whether there is a cleaner. A round that runs is finished with what it began
// with, except for the I/O rate.
func (s *Store) SetCleanerConfig(o CleanerOptions) { s.compactor.SetOptions(o) }

// CleanerConfig is what SetCleanerConfig, or Open, was given, with the defaults in it.
func (s *Store) CleanerConfig() CleanerOptions { return s.compactor.Options() }
