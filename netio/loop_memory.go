package netio

// slotBytes is the size of a kept slot with its few entries, rounded up.
const slotBytes = 512

// loopMemory is one loop's part of what all loops together may keep. Many loops in little memory
// each get less.
type loopMemory struct {
	chunkBytes   int
	restBytes    int
	slots        int
	entries      int64
	trafficBytes int64
}

func (s *Server) loopMemory() loopMemory {
	loops := int64(max(s.config.NumNetworkThreads, 1))
	requestBytes := s.frames.share.PlannedBytes() / loops
	socketBytes := s.sockets.share.PlannedBytes() / loops
	m := loopMemory{
		chunkBytes: netChunkBytes,
		restBytes:  int(min(netRestBytesPerLoop, requestBytes/16)),
		slots:      int(min(netSlotsKept, requestBytes/8/slotBytes)),
		entries:    requestBytes / 16 / entryBytes,
		// One busy connection should cause no measurement, but all loops together must measure
		// before they can have filled half of the share.
		trafficBytes: max(socketBytes/4, min(socketTrafficBytes, socketBytes/2)),
	}
	// Each loop may pin the chunk that it reads into, whatever the share has left.
	if requestBytes < 8*netChunkBytes {
		m.chunkBytes = netChunkBytes / 2
	}
	return m
}
