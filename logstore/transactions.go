package logstore

// ExpireProducers forgets the producers that have been idle for producer.id.expiration.ms and
// have no open transaction. Every run of retention does this too. It must return before Close
// is called.
func (s *Store) ExpireProducers() {
	for _, p := range s.All() {
		p.Producers().Expire(s.options.ProducerIDExpirationMs)
	}
}
