package recovery

// RepairAdvice is the remedy for damaged records. Replacing or truncating the file would lose intact ones.
const RepairAdvice = "stop all brokers and run kaas doctor --repair, with --from BACKUP if you have a backup"

// LostStartAdvice is the remedy once a start has accepted that a log begins after its lost records. No repair puts them back.
const LostStartAdvice = "a backup that has these records keeps them; to read them, run kaas restore into a spare directory"

// EmptyBatch is the batch of a placeholder for the lost offsets [from, to), for a repair within a segment.
func EmptyBatch(from, to int64, leaderEpoch int32) []byte { return emptyBatch(from, to, leaderEpoch) }
