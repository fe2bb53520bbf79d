package assignment

import (
	"encoding/binary"
	"fmt"
	"slices"
)

const (
	flagCreated = 1 << iota
	flagPinned
)

const partitionFields = 8

// appendPartition encodes a partition as varints, which takes about a tenth of the space of JSON.
func (t *topicDelta) appendPartition(index int, p Partition) {
	volume := slices.Index(t.Volumes, p.Volume)
	if volume < 0 {
		volume, t.Volumes = len(t.Volumes), append(t.Volumes, p.Volume)
	}
	var flags int64
	if p.Created {
		flags |= flagCreated
	}
	if p.Pinned {
		flags |= flagPinned
	}
	for _, field := range [partitionFields]int64{
		int64(index), int64(p.Holder), int64(p.Epoch), int64(p.MoveTo), int64(p.Target), int64(p.Preferred), flags, int64(volume),
	} {
		t.Changed = binary.AppendVarint(t.Changed, field)
	}
}

// readPartitions overwrites the partitions that have changed.
func (t *topicDelta) readPartitions(partitions []Partition) error {
	for rest := t.Changed; len(rest) > 0; {
		var f [partitionFields]int64
		for i := range f {
			value, n := binary.Varint(rest)
			if n <= 0 {
				return fmt.Errorf("the partitions of topic %q are truncated", t.Name)
			}
			f[i], rest = value, rest[n:]
		}
		index, flags, volume := f[0], f[6], f[7]
		if index < 0 || index >= int64(len(partitions)) || volume < 0 || volume >= int64(len(t.Volumes)) {
			return fmt.Errorf("topic %q has no partition %d or no volume %d", t.Name, index, volume)
		}
		partitions[index] = Partition{
			Holder: IncarnationID(f[1]), Epoch: int32(f[2]), MoveTo: IncarnationID(f[3]), Target: int32(f[4]), Preferred: int32(f[5]),
			Created: flags&flagCreated != 0, Pinned: flags&flagPinned != 0, Volume: t.Volumes[volume],
		}
	}
	return nil
}
