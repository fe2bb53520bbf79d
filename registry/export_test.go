package registry

// BeginRequest stands for a request that is in progress.
func (s *Service) BeginRequest() (end func()) {
	s.cache.beginRequest()
	return s.cache.endRequest
}

// OccupyLastLane stands for slow parses of large schemas.
func (s *Service) OccupyLastLane() (leave func()) {
	places := s.lanes[len(s.lanes)-1].places
	for range cap(places) {
		places <- struct{}{}
	}
	return func() {
		for range cap(places) {
			<-places
		}
	}
}

func (s *Service) CachedBytes() int64 {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	return s.cache.bytes
}

// LimitCache stands for a share that can borrow much more than its planned size.
func (s *Service) LimitCache(bytes int64) { s.cache.limitBytes = bytes }
