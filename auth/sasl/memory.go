package sasl

const (
	// loginBytes is for the state of an exchange, or for the goroutine that verifies it.
	loginBytes = 4 << 10
	// messageCopies is how often SCRAM keeps a client's nonce.
	messageCopies = 3
	// usualPasswordBytes and usualTokenBytes are the largest messages that are taken even if the
	// share is full. Their clients have been let in, and are not closed for the load of others.
	usualPasswordBytes = 512
	usualTokenBytes    = 8 << 10
)

// hold counts the first message of a login, which is kept until the login ends.
func (s *Session) hold(messageBytes int) bool {
	if s.heldBytes.Load() > 0 {
		return true
	}
	usualBytes, copies := usualPasswordBytes, messageCopies
	if s.mechanism == MechanismOAuthBearer {
		usualBytes, copies = usualTokenBytes, 1
	}
	share, bytes := s.mechanisms.Memory, int64(loginBytes+copies*messageBytes)
	if messageBytes <= usualBytes {
		share.TakeWork(bytes)
	} else if !share.TryTakeWork(bytes) {
		share.CountRefusal()
		return false
	}
	s.heldBytes.Store(bytes)
	return true
}

// release may be called by any goroutine, and more than once.
func (s *Session) release(m *Mechanisms) {
	if bytes := s.heldBytes.Swap(0); bytes > 0 {
		m.Memory.ReleaseWork(bytes)
	}
}
