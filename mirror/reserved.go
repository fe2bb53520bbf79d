package mirror

// MayCopy reports whether mirror.topics selects a topic, whether or not the source has it yet.
// That ends when all copies are promoted.
func (c *Copier) MayCopy(topic string) bool {
	return c.first != nil && c.selects(topic) && !c.allPromoted()
}
