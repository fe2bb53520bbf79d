package limits

// Share groups in the group coordinator.
const (
	// ShareMemberIDChars is the longest member id of a share group, as in Kafka: the text of a UUID.
	ShareMemberIDChars = 36
	// ShareGroupWaitingRequests may wait to alter or delete the offsets of one share group while another
	// such change is under way. More get COORDINATOR_LOAD_IN_PROGRESS, which clients retry.
	ShareGroupWaitingRequests = 16
	// ShareInitializeBackoffMs passes after a failed initialization of share partitions, so that the
	// heartbeats of a large group do not each try again.
	ShareInitializeBackoffMs = 1_000
)
