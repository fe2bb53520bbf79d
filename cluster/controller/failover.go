package controller

import "kaas/cluster/assignment"

// Drain sets an incarnation to Stopping and gives its partitions other Targets. A partition that no
// Running broker can take keeps its holder as Target. Drain may be called again.
func Drain(c *assignment.Change, id assignment.IncarnationID) {
	incarnation := c.Incarnations[id]
	if !incarnation.Live() {
		return
	}
	if incarnation.Phase != assignment.Stopping {
		c.EditIncarnation(id).Phase = assignment.Stopping
	}
	newPlan(c, nil).retarget(nil)
}

// retarget gives another Target to each partition whose Target cannot serve it, without a rate limit,
// and returns their number. overdue has the Starting incarnations that are not waited for any longer.
func (p *plan) retarget(overdue map[assignment.IncarnationID]bool) (moved int) {
	for _, t := range p.unchecked {
		for i := range t.Partitions {
			part := partition{t, int32(i)}
			now := part.get()
			if now.Holder == 0 || p.targetStands(now, overdue) {
				continue
			}
			if target := p.successor(t, now); target != now.Target {
				now.Target = target
				p.set(part, now)
				moved++
			}
		}
	}
	return moved
}

func (p *plan) targetStands(now assignment.Partition, overdue map[assignment.IncarnationID]bool) bool {
	target := p.nodes[now.Target]
	if target == nil || !hasVolume(target, now.Volume) {
		return false
	}
	switch target.Phase {
	case assignment.Running:
		return true
	case assignment.Starting:
		// A restarted broker takes over its own partitions. A live holder waits until it is Running.
		return target.ID == now.Holder || !overdue[target.ID] && (p.IsDead(now.Holder) || now.Pinned && p.isRunning(now.Holder))
	case assignment.Stopped:
		return target.ID == now.Holder // until it resumes or is declared dead
	default:
		return false
	}
}

func (p *plan) isRunning(id assignment.IncarnationID) bool {
	incarnation := p.Incarnations[id]
	return incarnation != nil && incarnation.Phase == assignment.Running
}

// successor prefers the brokers to which the partition would not have to move again.
func (p *plan) successor(t *topic, now assignment.Partition) int32 {
	holder := p.Incarnations[now.Holder]
	for _, id := range [...]assignment.IncarnationID{now.MoveTo, now.Holder} {
		if p.isRunning(id) && hasVolume(p.Incarnations[id], now.Volume) {
			return p.Incarnations[id].NodeID
		}
	}
	if b := p.running[now.Preferred]; b != nil && now.Pinned && hasVolume(b.Incarnation, now.Volume) {
		return b.NodeID
	}
	if b := p.leastLoaded(t, now.Volume); b != nil {
		return b.NodeID
	}
	if holder != nil && holder.Phase != assignment.Dead {
		return holder.NodeID
	}
	return now.Target // that node's next incarnation can take it over without a controller
}
