package parallel

// NewestItems returns the number of items in the newest run of a key that has not ended.
func (b *Batcher[K, T]) NewestItems(key K) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.last[key]; r != nil {
		return len(r.items)
	}
	return 0
}
