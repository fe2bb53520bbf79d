package lifecycle

import "time"

// spaceNoiseBytes is the change of free space that does not count as use of the volume.
const spaceNoiseBytes = 1 << 20

// freeSpace reads a volume's usage in every pass while it changes, and otherwise after idleVolumePoll.
type freeSpace struct {
	read  func(dir string) (totalBytes, usableBytes int64, err error)
	clock func() time.Time
	last  map[string]spaceReading
}

type spaceReading struct {
	usableBytes int64
	changedAt   time.Time
	readAt      time.Time
}

// usage returns errNotYet between readings, because an old one must not evict a topic.
func (f *freeSpace) usage(dir string) (totalBytes, usableBytes int64, err error) {
	now, last := f.clock(), f.last[dir]
	if now.Sub(last.changedAt) >= idleVolumePoll && now.Sub(last.readAt) < idleVolumePoll {
		return 0, 0, errNotYet
	}
	totalBytes, usableBytes, err = f.read(dir)
	change := usableBytes - last.usableBytes
	if last.readAt.IsZero() || max(change, -change) > spaceNoiseBytes {
		last = spaceReading{usableBytes: usableBytes, changedAt: now}
	}
	last.readAt = now
	f.last[dir] = last
	return totalBytes, usableBytes, err
}
