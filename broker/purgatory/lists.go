package purgatory

import (
	"sync"
	"sync/atomic"
)

// PartitionList has the requests that wait for one partition. The zero value is empty.
type PartitionList struct {
	// length lets an append to a partition without readers skip the lock.
	//
	// No wake is lost. The log stores its watermark, and then Wake loads length. A request adds to
	// length, and then loads the watermark again. Go's atomics are sequentially consistent, so at least
	// one of the two sees the other.
	length atomic.Int32
	// deferred counts the calls of DeferWakes that have not ended.
	deferred atomic.Int32

	mu sync.Mutex
	// +checklocks:mu
	head *Waiter
}

// Waiter is the place of one request in one PartitionList.
type Waiter struct {
	request *Request
	list    *PartitionList
	// previous and next are guarded by list.mu.
	previous, next *Waiter
	// Dirty is set when the partition is woken. The request's owner clears it.
	Dirty atomic.Bool
}

// Len returns the number of requests in the list. It takes no lock.
func (l *PartitionList) Len() int32 { return l.length.Load() }

// DeferWakes promises a call of EndDeferral and then one of Wake. An event loop uses it to wake the
// requests once, after all the appends that it has read together.
func (l *PartitionList) DeferWakes() { l.deferred.Add(1) }

// EndDeferral undoes one DeferWakes.
func (l *PartitionList) EndDeferral() { l.deferred.Add(-1) }

// WakesDeferred reports whether a Wake is promised. A caller that has moved the watermark before
// this call may then leave out its own.
func (l *PartitionList) WakesDeferred() bool { return l.deferred.Load() != 0 }

// Add links a request. Its owner must check the partition again afterwards.
func (l *PartitionList) Add(w *Waiter, r *Request) {
	w.request, w.list = r, l
	l.length.Add(1)
	l.mu.Lock()
	w.next = l.head
	if l.head != nil {
		l.head.previous = w
	}
	l.head = w
	l.mu.Unlock()
}

// Remove takes the waiter out of its list, if it is in one.
func (w *Waiter) Remove() {
	l := w.list
	if l == nil {
		return
	}
	l.mu.Lock()
	if w.previous != nil {
		w.previous.next = w.next
	} else {
		l.head = w.next
	}
	if w.next != nil {
		w.next.previous = w.previous
	}
	l.mu.Unlock()
	l.length.Add(-1)
	w.request, w.list, w.previous, w.next = nil, nil, nil, nil
}

// Wake signals Dirty, and continues the requests that were parked. The caller holds no lock.
func (l *PartitionList) Wake() {
	if l.length.Load() == 0 {
		return
	}
	var woken *Request
	l.mu.Lock()
	for w := l.head; w != nil; w = w.next {
		w.Dirty.Store(true)
		if w.request.Signal(Dirty) {
			w.request.nextWoken = woken
			woken = w.request
		}
	}
	l.mu.Unlock()
	continueAll(woken)
}

// continueAll continues requests that are linked by nextWoken.
func continueAll(woken *Request) {
	for woken != nil {
		r := woken
		woken, r.nextWoken = r.nextWoken, nil
		r.Continue()
	}
}

// ConnectionList has the parked requests of one connection, so that they end with it. Their
// max_wait_ms may be weeks. The zero value is empty.
type ConnectionList struct {
	mu sync.Mutex
	// +checklocks:mu
	head *Request
	// +checklocks:mu
	closed bool
}

// Add links a request. It returns false if the connection is closed.
func (l *ConnectionList) Add(r *Request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	r.connection, r.next = l, l.head
	if l.head != nil {
		l.head.previous = r
	}
	l.head = r
	return true
}

// LeaveConnection takes the request out of the ConnectionList that it is in.
func (r *Request) LeaveConnection() {
	l := r.connection
	l.mu.Lock()
	if r.previous != nil {
		r.previous.next = r.next
	} else {
		l.head = r.next
	}
	if r.next != nil {
		r.next.previous = r.previous
	}
	l.mu.Unlock()
	r.connection, r.previous, r.next = nil, nil, nil
}

// Close signals Cancelled to the requests, and refuses later ones.
func (l *ConnectionList) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.signal(Cancelled, func(*Request) bool { return true })
}

// Interrupt signals Forced to the requests that are Interruptible.
func (l *ConnectionList) Interrupt() {
	l.signal(Forced, func(r *Request) bool { return r.Interruptible })
}

func (l *ConnectionList) signal(signals Signals, chosen func(*Request) bool) {
	var woken *Request
	l.mu.Lock()
	for r := l.head; r != nil; r = r.next {
		if chosen(r) && r.Signal(signals) {
			r.nextWoken = woken
			woken = r
		}
	}
	l.mu.Unlock()
	continueAll(woken)
}
