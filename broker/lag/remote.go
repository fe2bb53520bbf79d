package lag

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/netio/peer"
	"kaas/obs"
)

const (
	// lagPeerWait is how long a snapshot waits for other brokers. It includes their lagReadWait.
	lagPeerWait = time.Second
	// lagPeerPositions is the number of positions in one request to another broker, 1.4 MB.
	lagPeerPositions = 50_000
)

// The sizes of one element of a request and of a response. See docs/dev/formats/peer.md.
const (
	positionBytes = 16 + 4 + 8
	backlogBytes  = 8 + 8
)

// Cluster asks each partition's holder, which may be this broker.
type Cluster struct {
	local    *Reader
	log      assignment.Log
	self     assignment.IncarnationID
	peers    *peer.Node
	logger   *slog.Logger
	failures obs.Limited
}

// NewCluster also lets local answer the requests of other brokers.
func NewCluster(local *Reader, log assignment.Log, self assignment.IncarnationID, peers *peer.Node) *Cluster {
	peers.Handle(peer.Backlogs, local.serve)
	return &Cluster{local: local, log: log, self: self, peers: peers, logger: local.logger}
}

// Backlogs returns one Backlog for each position. It waits at most lagPeerWait.
func (c *Cluster) Backlogs(positions []Position) []Backlog {
	state := c.log.Current()
	byHolder := map[assignment.IncarnationID][]int{}
	for i, p := range positions {
		if placed, ok := state.Partition(p.TopicID, p.Partition); ok {
			byHolder[placed.Holder] = append(byHolder[placed.Holder], i)
		}
	}
	type answer struct {
		indexes  []int
		backlogs []Backlog
	}
	// The channel has room for every answer, so that a late one blocks nobody.
	answers, asked := make(chan answer, len(byHolder)+len(positions)/lagPeerPositions), 0
	for holder, all := range byHolder {
		for indexes := range slices.Chunk(all, lagPeerPositions) {
			part := make([]Position, len(indexes))
			for i, at := range indexes {
				part[i] = positions[at]
			}
			asked++
			c.ask(state.Incarnations[holder], part, func(backlogs []Backlog) { answers <- answer{indexes, backlogs} })
		}
	}
	backlogs := Unanswered(len(positions))
	timeout := time.NewTimer(lagPeerWait)
	defer timeout.Stop()
	for range asked {
		select {
		case a := <-answers:
			for i, b := range a.backlogs {
				backlogs[a.indexes[i]] = b
			}
		case <-timeout.C:
			return backlogs
		}
	}
	return backlogs
}

// ask calls done once, with nil if the holder cannot answer.
func (c *Cluster) ask(holder *assignment.Incarnation, positions []Position, done func([]Backlog)) {
	switch {
	case holder == nil || !holder.Live():
		done(nil)
	case holder.ID == c.self:
		go func() {
			defer c.local.containPanic()
			done(c.local.Backlogs(positions))
		}()
	default:
		c.peers.Send(holder.PeerAddress, peer.Backlogs, encodePositions(positions), func(response []byte, err error) {
			var backlogs []Backlog
			if err == nil {
				backlogs, err = decodeBacklogs(response, len(positions))
			}
			if err != nil {
				c.failures.Warn(c.logger, "consumer lag is not known for the partitions of another broker", "node", holder.NodeID, "error", err)
			}
			done(backlogs)
		})
	}
}

// serve is a peer.Handler. It leaves the connection's goroutine, which also carries transaction markers.
func (r *Reader) serve(request []byte, respond func([]byte, error)) {
	peer.RespondLater(r.logger, respond, func() ([]byte, error) {
		positions, err := decodePositions(request)
		if err != nil {
			return nil, err
		}
		return encodeBacklogs(r.Backlogs(positions)), nil
	})
}

func encodePositions(positions []Position) []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(positions)*positionBytes), uint32(len(positions)))
	for _, p := range positions {
		b = binary.BigEndian.AppendUint32(append(b, p.TopicID[:]...), uint32(p.Partition))
		b = binary.BigEndian.AppendUint64(b, uint64(p.Offset))
	}
	return b
}

func decodePositions(message []byte) ([]Position, error) {
	array, err := elements(message, positionBytes)
	if err != nil {
		return nil, err
	}
	positions := make([]Position, 0, len(array)/positionBytes)
	for b := range slices.Chunk(array, positionBytes) {
		positions = append(positions, Position{[16]byte(b), int32(binary.BigEndian.Uint32(b[16:])), int64(binary.BigEndian.Uint64(b[20:]))})
	}
	return positions, nil
}

func encodeBacklogs(backlogs []Backlog) []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(backlogs)*backlogBytes), uint32(len(backlogs)))
	for _, backlog := range backlogs {
		b = binary.BigEndian.AppendUint64(b, uint64(backlog.HighWatermark))
		b = binary.BigEndian.AppendUint64(b, uint64(backlog.AgeMs))
	}
	if !slices.ContainsFunc(backlogs, func(backlog Backlog) bool { return backlog.GapOffsets > 0 }) {
		return b
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(backlogs)))
	for _, backlog := range backlogs {
		b = binary.BigEndian.AppendUint64(b, uint64(backlog.GapOffsets))
	}
	return b
}

func decodeBacklogs(message []byte, want int) ([]Backlog, error) {
	array, err := elements(message, backlogBytes)
	if err != nil {
		return nil, err
	}
	if len(array) != want*backlogBytes {
		return nil, fmt.Errorf("%d answers for %d positions", len(array)/backlogBytes, want)
	}
	backlogs := make([]Backlog, 0, want)
	for b := range slices.Chunk(array, backlogBytes) {
		backlogs = append(backlogs, Backlog{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:])), 0})
	}
	rest := message[4+len(array):]
	if len(rest) == 0 {
		return backlogs, nil
	}
	gaps, err := elements(rest, 8)
	if err != nil {
		return nil, err
	}
	for i := range min(want, len(gaps)/8) {
		backlogs[i].GapOffsets = int64(binary.BigEndian.Uint64(gaps[8*i:]))
	}
	return backlogs, nil
}

// elements returns the elements of the ARRAY with which a message begins. Later releases may add fields after it.
func elements(message []byte, elementBytes int) ([]byte, error) {
	if len(message) >= 4 {
		if size := int64(binary.BigEndian.Uint32(message)) * int64(elementBytes); size <= int64(len(message)-4) {
			return message[4 : 4+size], nil
		}
	}
	return nil, fmt.Errorf("a message about consumer lag is cut off after %d bytes", len(message))
}
