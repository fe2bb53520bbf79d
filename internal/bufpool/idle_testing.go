package bufpool

// Idle returns the bytes that wait for reuse.
func Idle() (bytes int64) {
	for i, c := range allClasses {
		c.mu.Lock()
		bytes += int64(c.count) << (smallestShift + i)
		c.mu.Unlock()
	}
	return bytes
}
