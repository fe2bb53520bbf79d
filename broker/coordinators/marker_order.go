package coordinators

import (
	"sync"

	"kaas/codec"
)

// markersUnderWay has the transactions whose markers are being written. EndTxn is answered before
// that, as in Kafka, but the next request of its connection must see the markers.
type markersUnderWay struct {
	byID sync.Map // transactional id to *codec.PendingMarkers
}

// begin notes an attempt to write the markers of a transaction.
func (u *markersUnderWay) begin(transactionalID string) (end func()) {
	written := make(chan struct{})
	markers := &codec.PendingMarkers{TransactionalID: transactionalID, Written: written}
	u.byID.Store(transactionalID, markers)
	return func() {
		u.byID.CompareAndDelete(transactionalID, markers)
		close(written)
	}
}

// attach lets the requests behind r wait for the markers. The machine begins to write them just
// before it answers r.
func (u *markersUnderWay) attach(r *codec.Request, transactionalID string) {
	if markers, found := u.byID.Load(transactionalID); found {
		r.Order.SetMarkers(markers.(*codec.PendingMarkers))
	}
}
