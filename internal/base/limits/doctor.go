package limits

import "time"

// kaas doctor and the background scrub.
const (
	// ScanBufferBytes is all the memory that a walk over a log needs, whatever its length fields
	// say. It fits the processor's cache, so the checksum does not read main memory again.
	ScanBufferBytes = 256 << 10
	// ScanSearchFactor times the size of a file, plus ScanSearchBytes, is how much a search for the
	// batch after damage may checksum in vain. Record values can imitate any number of headers.
	ScanSearchFactor = 8
	ScanSearchBytes  = 64 << 20
	// DoctorWorkers is how many partitions are checked at a time, at most.
	DoctorWorkers = 8
	// DoctorLooks is how often a fault must be seen in a directory that a broker may be changing.
	DoctorLooks = 3
	// DoctorFindingsPerFile bounds the report of a file that is damaged all over.
	DoctorFindingsPerFile = 100
	// DoctorProgressInterval is how often the progress line is redrawn.
	DoctorProgressInterval = 200 * time.Millisecond
	// ScrubSlots is the number of parts into which the scrub divides its interval and the segments.
	ScrubSlots = 64
	// ScrubStartDelay keeps the scrub away from the start, when consumers catch up.
	ScrubStartDelay = 5 * time.Minute
)
