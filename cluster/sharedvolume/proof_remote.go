package sharedvolume

import (
	"context"
	"encoding/json"
	"fmt"

	"kaas/cluster/assignment"
	"kaas/netio/peer"
)

// servedSteps bounds the threads that wait for a volume that hangs. A joining broker has one step
// under way at each other broker.
const servedSteps = 256

// request is the body of peer.FenceProof.
type request struct {
	ProofStep
	// Node is the broker that is meant. Another may have got the address of one that died.
	Node int32 `json:"node"`
}

// Serve lets other brokers run steps on this mount. It must be called before the broker enters
// itself into the assignment, so that only an older release lacks the method.
func (m *ProofMount) Serve(peers *peer.Node, node int32) {
	running := make(chan struct{}, servedSteps)
	peers.HandleBlocking(peer.FenceProof, func(body []byte) ([]byte, error) {
		select {
		case running <- struct{}{}:
			defer func() { <-running }()
			return m.answer(body, node)
		default:
			return nil, peer.ErrOverloaded
		}
	})
}

func (m *ProofMount) answer(body []byte, node int32) ([]byte, error) {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	}
	if r.Node != node {
		return nil, fmt.Errorf("this is broker %d, not broker %d", node, r.Node)
	}
	outcome, err := m.Do(context.Background(), r.ProofStep)
	if err != nil {
		return nil, err
	}
	return json.Marshal(outcome)
}

func remoteSide(peers *peer.Node, other *assignment.Incarnation) ProofSide {
	do := func(ctx context.Context, step ProofStep) (ProofOutcome, error) {
		body, err := json.Marshal(request{step, other.NodeID})
		if err != nil {
			return ProofOutcome{}, err
		}
		var outcome ProofOutcome
		done := make(chan error, 1)
		peers.Send(other.PeerAddress, peer.FenceProof, body, func(response []byte, err error) {
			if err == nil {
				err = json.Unmarshal(response, &outcome)
			}
			done <- err
		})
		select {
		case err := <-done:
			return outcome, err
		case <-ctx.Done():
			return ProofOutcome{}, ctx.Err()
		}
	}
	return ProofSide{Name: fmt.Sprint("broker ", other.NodeID), Do: do}
}
