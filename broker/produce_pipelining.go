package broker

const (
	// clientWindow is how many requests Kafka's clients keep in flight by default. One that has
	// reached it sends nothing more before an answer.
	clientWindow = 5
	// pipeliningMemory is for how many requests an overlap counts. A client that sends on a
	// schedule often finds its previous request answered.
	pipeliningMemory = 16
)

// pipelining tells whether a connection's producer sends on without waiting for answers. Only then
// may the log store delay its commit to share it with later appends.
type pipelining struct{ left uint8 }

// next notes a Produce request, and the number of unanswered requests including it.
func (p *pipelining) next(inFlight int) (pipelined bool) {
	if inFlight > 1 {
		p.left = pipeliningMemory
	} else if p.left > 0 {
		p.left--
	}
	return p.left > 0 && inFlight < clientWindow
}
