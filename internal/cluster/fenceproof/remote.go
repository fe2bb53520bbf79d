package fenceproof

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
	Step
	// Node is the broker that is meant. Another may have got the address of one that died.
	Node int32 `json:"node"`
}

// Serve lets other brokers run steps on this mount. It must be called before the broker enters
// itself into the assignment, so that only an older release lacks the method.
func (m *Mount) Serve(peers *peer.Node, node int32) {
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

func (m *Mount) answer(body []byte, node int32) ([]byte, error) {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	}
	if r.Node != node {
		return nil, fmt.Errorf("this is broker %d, not broker %d", node, r.Node)
	}
	outcome, err := m.Do(context.Background(), r.Step)
	if err != nil {
		return nil, err
	}
	return json.Marshal(outcome)
}

func remoteSide(peers *peer.Node, other *assignment.Incarnation) Side {
	do := func(ctx context.Context, step Step) (Outcome, error) {
		body, err := json.Marshal(request{step, other.NodeID})
		if err != nil {
			return Outcome{}, err
		}
		var outcome Outcome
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
			return Outcome{}, ctx.Err()
		}
	}
	return Side{Name: fmt.Sprint("broker ", other.NodeID), Do: do}
}
