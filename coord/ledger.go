package coord

import (
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync/atomic"

	"kaas/internal/budget"
	"kaas/obs"
)

// ErrMemoryFull refuses state for which the coordinator's share of the memory has no room.
var ErrMemoryFull = errors.New("coord: the share of the memory is full")

// Demand is what memory is wanted for. As a share fills, the demands are refused in this order, so
// that a flood of new keys leaves room for the work of the existing ones.
type Demand int

// The demands. The first two are for stored state, and the others for transient state, which ends
// with a session or a transaction.
const (
	NewKey    Demand = iota // a group or a transactional id
	MoreState               // offsets or share partitions of an existing group
	NewMember               // of an existing group, or a new transaction of an existing id
	Progress                // of an existing member or an open transaction
)

// Percentages of the share.
const (
	newKeyPercent = 75
	// reservePercent is where the reserve begins, which no single key may use up.
	reservePercent = 85
)

// ceilings says how much of the reserve each demand may use, in percent of the share. The
// largest of the three bounds counts.
var ceilings = [...]struct {
	total      int64
	overLoaded int64 // above what was in use after the last load, which may exceed the share
	transient  int64 // of transient state alone, however much is stored
}{
	MoreState: {90, 3, 0},
	NewMember: {97, 12, 10},
	Progress:  {100, 15, 13},
}

// Ledger admits the state of all shards to one share of the broker's memory. Shards do not lock each
// other out, so each can exceed a bound by one request. The zero value has no limit.
type Ledger struct {
	share  *budget.Share
	logger *slog.Logger
	advice string
	warned obs.Limited

	warnedTenths   atomic.Int64
	transientBytes atomic.Int64
	loadedBytes    atomic.Int64
	loading        atomic.Int64 // accounts
}

// NewLedger returns a ledger that logs advice when it refuses. The advice has the form
// "problem; remedy", and earlier warnings repeat the remedy.
func NewLedger(share *budget.Share, logger *slog.Logger, advice string) *Ledger {
	return &Ledger{share: share, logger: logger, advice: advice}
}

// scale turns the percentages into bytes, for the limit that the share has at one moment.
type scale struct{ limitBytes, wholeBytes int64 }

// scaleAt takes the percentages of only half of a share that has borrowed much, because the reserve
// would otherwise leave much of the pool unused.
func (l *Ledger) scaleAt(limitBytes int64) scale {
	return scale{limitBytes, max(min(limitBytes, l.share.PlannedBytes()), limitBytes/2)}
}

func (l *Ledger) scale() scale { return l.scaleAt(l.share.LimitBytes()) }

// part is an amount of memory.
func (s scale) part(percent int64) int64 { return s.wholeBytes * percent / 100 }

// mark is the use at which the share counts as so full.
func (s scale) mark(percent int64) int64 { return s.limitBytes - s.wholeBytes + s.part(percent) }

// keepReserve keeps other shares from borrowing what the existing keys need for their work.
func (l *Ledger) keepReserve(usedBytes int64, now scale) {
	reserveBytes := l.scaleAt(usedBytes).wholeBytes * (100 - newKeyPercent) / newKeyPercent
	l.share.KeepReserve(min(usedBytes+reserveBytes, now.limitBytes))
}

// warnEarly logs when new keys have taken half of their memory, and again at each further tenth.
func (l *Ledger) warnEarly() {
	used, most := l.share.UsedBytes(), l.scale().mark(newKeyPercent)
	tenths, warned := used*10/max(most, 1), l.warnedTenths.Load()
	switch {
	case tenths < warned-1:
		l.warnedTenths.Store(tenths)
	case tenths >= 5 && tenths > warned && l.warnedTenths.CompareAndSwap(warned, tenths):
		_, remedy, _ := strings.Cut(l.advice, "; ")
		l.logger.Warn("the broker's memory for "+l.share.Usage().Name+
			" is filling up, and new ids are refused at 100 percent; "+remedy,
			"percent", tenths*10, "usedBytes", used, "limitBytes", most)
	}
}

// Account is one machine's part of a ledger. Owner: the shard's goroutine.
type Account struct {
	ledger                *Ledger
	bytes, transientBytes int64
	loadedBytes           int64
	loading               bool
}

// Open returns the account of a machine that is about to load. A nil ledger has no limit.
func (l *Ledger) Open() *Account {
	if l == nil {
		l = &Ledger{}
	}
	l.loading.Add(1)
	return &Account{ledger: l, loading: true}
}

// Add counts a change of the state, of which transientBytes are transient. It never refuses.
func (a *Account) Add(bytes, transientBytes int64) {
	a.bytes += bytes
	if bytes > 0 {
		a.ledger.share.Take(bytes)
	} else if bytes < 0 {
		a.ledger.share.Release(-bytes)
	}
	if transientBytes != 0 {
		a.transientBytes += transientBytes
		a.ledger.transientBytes.Add(transientBytes)
	}
}

// Loading reports whether the machine is still replaying its log.
func (a *Account) Loading() bool { return a.loading }

// Loaded follows a load or a restore, which cannot be refused. It moves the reserve above them.
func (a *Account) Loaded() {
	a.loadedBytes = a.bytes
	a.ledger.loadedBytes.Store(a.ledger.share.UsedBytes())
	a.ledger.keepReserve(a.ledger.share.UsedBytes(), a.ledger.scale())
	a.endLoad()
}

func (a *Account) endLoad() {
	if a.loading {
		a.loading = false
		a.ledger.loading.Add(-1)
	}
}

// Close gives everything back. It does not depend on the machine, which a panic may have damaged.
func (a *Account) Close() {
	a.Add(-a.bytes, -a.transientBytes)
	a.endLoad()
}

// InReserve reports whether the share is so full that growth comes out of the reserve.
func (a *Account) InReserve() bool {
	return a.ledger.share.UsedBytes() > a.ledger.scale().mark(reservePercent)
}

// Fits reports whether a key may grow by bytes. excessBytes is how much it has taken from the
// reserve already. It is negative if the key is smaller than it was while there was room.
func (a *Account) Fits(demand Demand, bytes, excessBytes int64) bool {
	if bytes <= 0 {
		return true
	}
	l := a.ledger
	used, scale := l.share.UsedBytes(), l.scale()
	switch {
	case used+bytes <= scale.mark(newKeyPercent):
		l.keepReserve(used+bytes, scale)
		if l.loadedBytes.Load() > used {
			l.loadedBytes.Store(0) // what was loaded has been deleted
		}
		return true
	case demand == NewKey:
		return false
	case used+bytes <= scale.mark(reservePercent):
		return true
	}
	ceiling := ceilings[demand]
	free := max(
		scale.mark(ceiling.total)-used,
		l.loadedBytes.Load()+scale.part(ceiling.overLoaded)-used,
		scale.part(ceiling.transient)-l.transientBytes.Load())
	if excessBytes+bytes <= 0 {
		return bytes <= free
	}
	// The more a key has taken, the more it must leave. One that never stops gets a fifth.
	return 2*bytes+4*max(excessBytes, 0) <= free
}

// Admit is Fits for a request. It returns ErrMemoryFull, which it counts and logs, or ErrLoading.
func (a *Account) Admit(key string, demand Demand, bytes, excessBytes int64) error {
	l := a.ledger
	if !a.Fits(demand, bytes, excessBytes) {
		if l.loading.Load() > 0 {
			return ErrLoading // a replay passes through states that were deleted later
		}
		l.share.CountRefusal()
		l.warned.Warn(l.logger, "a request was refused: "+l.advice, "id", key, "bytes", bytes,
			"usedBytes", l.share.UsedBytes(), "limitBytes", l.share.LimitBytes())
		return ErrMemoryFull
	}
	// What looks free may be needed by the shards that are still loading. Without this bound, the
	// stored state could grow by a whole share at each start.
	stores := demand <= MoreState && bytes > 0
	if stores && l.loading.Load() > 0 && a.bytes-a.loadedBytes > l.share.PlannedBytes()/400 {
		return ErrLoading
	}
	if stores {
		l.warnEarly()
	}
	return nil
}

// TextBytes estimates the heap for a string or a slice of n bytes, which the allocator rounds up.
func TextBytes(n int) int64 { return int64(n+n/8+7) &^ 7 }

// Shrunk returns a copy of m without the room of deleted entries, which maps.Clone would keep.
func Shrunk[M ~map[K]V, K comparable, V any](m M) M {
	if m == nil {
		return nil
	}
	smaller := make(M, len(m))
	maps.Copy(smaller, m)
	return smaller
}

// ShrinkSparse follows each deletion from *m, and shrinks the map when half of it has gone. most is
// where it keeps the largest size.
func ShrinkSparse[K comparable, V any](m *map[K]V, most *int) {
	const alwaysKept = 32
	*most = max(*most, len(*m))
	if *most > alwaysKept && len(*m) < *most/2 {
		*m = Shrunk(*m)
		*most = len(*m)
	}
}
