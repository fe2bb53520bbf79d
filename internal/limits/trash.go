package limits

import "time"

// Bounds of the trash, which keeps topics whose manifests were removed.
const (
	// TrashPoll is how often a broker with topics in its trash looks for expired entries and for requests
	// of `kaas trash`.
	TrashPoll = time.Second
	// TrashFreeShare is the fraction of a volume that `kaas restore --topic` and `kaas doctor volume`
	// leave free for the broker, up to TrashFreeBytes.
	//
	// A fraction alone would refuse them on a large, well filled disk with plenty of space.
	TrashFreeShare = 10
	// TrashFreeBytes is the most free space that TrashFreeShare asks for.
	TrashFreeBytes = 2 << 30
	// TrashReservation keeps an entry from being purged after its manifest has come back, until it is served.
	TrashReservation = time.Minute
	// TrashCoordinatorWait bounds the wait for group coordinators and the resource store when a topic enters or
	// leaves the trash. Other changes of topics wait meanwhile.
	TrashCoordinatorWait = 10 * time.Second
	// TrashEntryBytes is the largest trash entry file, enough for about two million committed offsets.
	TrashEntryBytes = 256 << 20
	// TrashRequestWait is how long `kaas trash` waits for a running broker to accept its request.
	TrashRequestWait = 5 * time.Second
)
