package logstore

// unconfigured is the configuration of a partition that nobody has given one. It is compared by address.
// It has no cleanup policy: the topic may be one that keeps its records for ever.
var unconfigured = func() *Config {
	c := DefaultConfig()
	c.CleanupDelete, c.CleanupCompact, c.RetentionMs, c.RetentionBytes = false, false, -1, -1
	return &c
}()

// ClearConfig stops retention and compaction of the partition until the next Ensure or SetConfig.
func (p *Partition) ClearConfig() { p.config.Store(unconfigured) }
