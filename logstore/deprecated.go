package logstore

// MakeRoom does nothing.
//
// Deprecated: an append needs no preparation.
func (p *Partition) MakeRoom() {}
