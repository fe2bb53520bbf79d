package limits

import "time"

const (
	// TakeoverAttempts is how often a takeover starts over because the previous owner has changed its
	// files. A sealed owner stops after the step that it is in, so a few attempts are enough.
	TakeoverAttempts = 32
	// ReleaseJournalWait is how long a release waits for room in the commit journal before it is given
	// up and the partition goes on serving.
	ReleaseJournalWait = 2 * time.Second
)
