package netio

// netResumedPerEvent is how many unfinished responses go on after one event.
//
// The ready list is served after every event. If thousands of sockets that take more bytes were all
// served there, each request would wait for all of them, and the next request again.
const netResumedPerEvent = 4

// postponed is a loop's queue of connections with an unfinished response, linked by nextReady. They
// stay scheduled while they are in it.
type postponed struct {
	first, last *Conn
}

func (q *postponed) add(c *Conn) {
	if q.first == nil {
		q.first = c
	} else {
		q.last.nextReady = c
	}
	q.last = c
}

// postpone gives the connection its next turn after another event. Owner only.
func (l *loop) postpone(c *Conn) {
	if !c.scheduled.Swap(true) {
		l.later.add(c)
	}
}

// mayResume says whether a blocked connection has its turn now, after so many others in this event.
func (l *loop) mayResume(c *Conn, resumed int) bool {
	return c.wasPostponed || l.later.first == nil && resumed < netResumedPerEvent
}

// servePostponed makes the first postponed connections ready, by a wake that comes back through
// the poller. It is called at the end of serve.
func (l *loop) servePostponed() {
	for range netResumedPerEvent {
		c := l.later.first
		l.later.first = c.nextReady
		c.wasPostponed = true
		l.push(c)
		if l.later.first == nil {
			l.later.last = nil
			break
		}
	}
	l.wake()
}
