package journal

import "time"

// Switch is Turn. It also returns how long the filled half took, and a factor for its growth.
//
// Deprecated: use Turn. The commit pipeline decides the size of the halves.
func (j *Journal) Switch(nowMs int64) (tookMs, factor int64) {
	j.Turn()
	tookMs = nowMs - j.switchedMs
	j.switchedMs = nowMs
	switch {
	case tookMs < 1000:
		return tookMs, 8
	case tookMs < 10_000:
		return tookMs, 2
	}
	return tookMs, 1
}

// Grow makes a half so large, durably. Until hurry says otherwise, which nil always does, it syncs
// piece by piece and pauses.
//
// Deprecated: use WriteZeros and SyncZeros, which leave the pace to the caller.
func (j *Journal) Grow(half int, bytes int64, hurry func() bool) error {
	for j.Size(half) < bytes && hurry != nil && !hurry() {
		began := time.Now()
		if err := j.grow(half, min(zeroBytes, bytes-j.Size(half))); err != nil {
			return err
		}
		<-time.After(min(3*time.Since(began), 10*time.Millisecond))
	}
	return j.grow(half, max(bytes-j.Size(half), 0))
}
