package logstore

// IsRemote reports whether an offset lies before the first local segment of a log that has remote ones.
// Unlike Tiers it is cheap enough for every fetch.
func (p *Partition) IsRemote(offset int64) bool {
	if p.remote.Load() == nil {
		return false
	}
	all := p.segments.Load().All
	return len(all) > 0 && offset < all[0].BaseOffset
}
