package controller

import (
	"cmp"
	"slices"
)

const (
	// balanceMovesPerBroker is how many partitions may be moving to or from one broker before balancing adds no more.
	balanceMovesPerBroker = 32
	// balanceBytesPercent is how far a broker's bytes must exceed the mean before partitions are exchanged.
	balanceBytesPercent = 25
	// balanceMinBytes is the least difference between two brokers for which partitions are exchanged.
	balanceMinBytes = 1 << 30
)

// balance plans one round of moves between Running brokers and returns their number.
//
// Its goals are, in this order: pinned partitions on their brokers, equal numbers of partitions,
// equal numbers of each topic's partitions, and similar bytes. No step makes an earlier goal worse
// and each brings its own closer, so the rounds come to an end.
func (p *plan) balance() int {
	if len(p.brokers) < 2 {
		return 0
	}
	p.listTopics()
	b := balancer{plan: p}
	pinned := b.survey()
	for _, part := range pinned {
		now := part.get()
		from, to := p.running[now.Target], p.running[now.Preferred]
		if to != nil && hasVolume(to.Incarnation, now.Volume) && mayMove(from, to, 1) {
			b.move(part, from, to)
		}
	}
	for b.evenOutTotals() {
	}
	for _, t := range p.topics {
		for b.evenOutTopic(t) {
		}
	}
	for b.evenOutBytes() {
	}
	return b.moved
}

type balancer struct {
	*plan
	moved int
}

// survey fills moving and movable, and returns the pinned partitions that are away from their broker.
func (b *balancer) survey() (pinned []partition) {
	for _, x := range b.brokers {
		x.moving, x.movable = 0, nil
	}
	for _, t := range b.topics {
		for i, now := range t.Partitions {
			target := b.running[now.Target]
			switch part := (partition{t, int32(i)}); {
			case target == nil || now.Holder == 0:
			case now.Holder != target.ID || now.MoveTo != 0:
				target.moving++
				if b.isRunning(now.Holder) {
					b.running[b.Incarnations[now.Holder].NodeID].moving++
				}
			case !now.Created:
			case !now.Pinned:
				target.movable = append(target.movable, part)
			case now.Preferred != now.Target:
				pinned = append(pinned, part)
			}
		}
	}
	return pinned
}

// mayMove reports whether both brokers have room for this many moves.
func mayMove(from, to *broker, moves int) bool {
	return max(from.moving, to.moving)+moves <= balanceMovesPerBroker
}

func (b *balancer) move(part partition, from, to *broker) {
	now := part.get()
	now.Target, now.Preferred = to.NodeID, to.NodeID
	b.set(part, now)
	if i := slices.Index(from.movable, part); i >= 0 {
		from.movable = slices.Delete(from.movable, i, i+1)
	}
	from.moving++
	to.moving++
	b.moved++
}

// surplus is how many more partitions of the topic one broker has than the other.
func (t *topic) surplus(from, to *broker) int32 { return t.byBroker[from.index] - t.byBroker[to.index] }

// pick returns the best partition to move among those that accept takes: of the topic with the
// largest surplus, then one that returns to its preferred broker, then one that spreads its topic over racks.
func pick(from, to *broker, accept func(partition) bool) (best partition, found bool) {
	var bestScore [3]int32
	for _, part := range from.movable {
		now := part.get()
		score := [3]int32{part.topic.surplus(from, to), 0, part.topic.byRack[from.rack] - part.topic.byRack[to.rack]}
		if now.Preferred == to.NodeID {
			score[1] = 1
		}
		if (!found || slices.Compare(score[:], bestScore[:]) > 0) && accept(part) && hasVolume(to.Incarnation, now.Volume) {
			best, bestScore, found = part, score, true
		}
	}
	return best, found
}

// tryPairs calls try for the pairs of brokers whose loads differ by at least gap, the extremes first,
// until it returns true. It leaves out a broker that has no room for the moves.
func (b *balancer) tryPairs(load func(*broker) int64, gap int64, moves int, try func(from, to *broker) bool) bool {
	byLoad := func(x, y *broker) int { return cmp.Compare(load(x), load(y)) }
	least, most := slices.MinFunc(b.brokers, byLoad), slices.MaxFunc(b.brokers, byLoad)
	// While an extreme is busy, moves between the others would have to be undone or repeated.
	if load(most)-load(least) < gap || !b.anyFree(load, load(least), moves) || !b.anyFree(load, load(most), moves) {
		return false
	}
	sorted := slices.SortedStableFunc(slices.Values(b.brokers), byLoad)
	for _, from := range slices.Backward(sorted) {
		for _, to := range sorted {
			if load(from)-load(to) < gap {
				break
			}
			if mayMove(from, to, moves) && try(from, to) {
				return true
			}
		}
	}
	return false
}

func (b *balancer) anyFree(load func(*broker) int64, level int64, moves int) bool {
	return slices.ContainsFunc(b.brokers, func(x *broker) bool { return load(x) == level && mayMove(x, x, moves) })
}

func (b *balancer) evenOutTotals() bool {
	return b.tryPairs(func(x *broker) int64 { return int64(x.partitions) }, 2, 1, func(from, to *broker) bool {
		part, found := pick(from, to, func(partition) bool { return true })
		if found {
			b.move(part, from, to)
		}
		return found
	})
}

// evenOutTopic moves a partition of the topic, in exchange for one of another topic if the totals need that.
func (b *balancer) evenOutTopic(t *topic) bool {
	if slices.Max(t.byBroker)-slices.Min(t.byBroker) < 2 {
		return false
	}
	return b.tryPairs(func(x *broker) int64 { return int64(t.byBroker[x.index]) }, 2, 2, func(from, to *broker) bool {
		part, found := pick(from, to, func(part partition) bool { return part.topic == t })
		if found && from.partitions <= to.partitions {
			var back partition
			if back, found = pick(to, from, func(back partition) bool { return back.topic.surplus(to, from) > 0 }); found {
				b.move(back, to, from)
			}
		}
		if found {
			b.move(part, from, to)
		}
		return found
	})
}

// evenOutBytes exchanges a large partition of a broker that is well above the mean for a small one.
func (b *balancer) evenOutBytes() bool {
	var total int64
	for _, x := range b.brokers {
		total += x.bytes
	}
	mean := total / int64(len(b.brokers))
	return b.tryPairs(func(x *broker) int64 { return x.bytes }, balanceMinBytes, 2, func(from, to *broker) bool {
		if from.bytes <= mean+mean/100*balanceBytesPercent || to.bytes >= mean {
			return false
		}
		large, small, found := pickExchange(from, to)
		if found {
			b.move(large, from, to)
			b.move(small, to, from)
		}
		return found
	})
}

// pickExchange returns the pair of partitions that brings two brokers' bytes closest, among those that keep
// their topics spread. The pair must narrow the gap by balanceMinBytes or a fifth, so that growing
// partitions do not move back and forth.
func pickExchange(from, to *broker) (large, small partition, found bool) {
	// For each topic, and under nil for all topics that may give one, the smallest partition of to.
	smallest := map[*topic]partition{}
	offer := func(key *topic, part partition) {
		if old, known := smallest[key]; !known || part.bytes() < old.bytes() {
			smallest[key] = part
		}
	}
	for _, part := range to.movable {
		if hasVolume(from.Incarnation, part.get().Volume) {
			if offer(part.topic, part); part.topic.surplus(to, from) > 0 {
				offer(nil, part)
			}
		}
	}
	gap := from.bytes - to.bytes
	least := gap - min(gap/5, balanceMinBytes)
	for _, part := range from.movable {
		for _, key := range [...]*topic{part.topic, nil} {
			back, known := smallest[key]
			if !known || key == nil && part.topic.surplus(from, to) <= 0 || !hasVolume(to.Incarnation, part.get().Volume) {
				continue
			}
			after := gap - 2*(part.bytes()-back.bytes())
			if after = max(after, -after); after < least {
				large, small, found, least = part, back, true, after
			}
		}
	}
	return large, small, found
}
