package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// LostName is the file of a partition that has gone on without some of its records.
// docs/dev/formats/lost.md has its format.
const LostName = "kaas-lost"

// LostTag is the tagged field with which a ListOffsets request asks for that file, and in which a
// partition of the response has it. Kafka counts its tags from 0, and ignores unknown ones.
const LostTag = 0x6b61

const (
	lostVersion = "1\n"
	// maxLostRanges bounds the file. Further ranges are joined, with the offsets between them.
	maxLostRanges = 64
)

// Lost tells a mirror of the partition which records are gone although nobody has deleted them.
type Lost struct {
	// Ranges ascend, and do not touch each other.
	Ranges []LostRange `json:"ranges"`
	// DeletedTo is the highest offset of a DeleteRecords since the first loss.
	DeletedTo int64 `json:"deletedTo,omitempty"`
}

// LostRange is the offsets [From, To).
type LostRange struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Encode returns the bytes of the file.
func (l Lost) Encode() []byte { return Seal(lostVersion, l) }

// DecodeLost reads what Encode has returned.
func DecodeLost(content []byte) (l Lost, err error) {
	err = Unseal(content, lostVersion, &l)
	return l, err
}

// ReadLost reads the file in a partition's directory. Without one nothing is lost. A damaged one
// counts as a loss of all offsets below doubtedTo, so that a mirror keeps too much, not too little.
func ReadLost(fsys vfs.FS, dir string, doubtedTo int64) (Lost, error) {
	name := filepath.Join(dir, LostName)
	content, err := vfs.ReadFile(fsys, name, limits.StoreFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return Lost{}, nil
	}
	if err != nil {
		return Lost{}, err
	}
	l, err := DecodeLost(content)
	if errors.Is(err, ErrDamaged) {
		return Lost{Ranges: []LostRange{{To: doubtedTo}}}, nil
	}
	if err != nil {
		return Lost{}, fmt.Errorf("%s: %w", name, err)
	}
	return l, nil
}

// Write replaces the file in a partition's directory, or removes it if nothing is lost.
func (l Lost) Write(fsys vfs.FS, dir string) error {
	name := filepath.Join(dir, LostName)
	if len(l.Ranges) > 0 {
		return vfs.WriteFileAtomic(fsys, name, dir, l.Encode())
	}
	if err := fsys.Remove(name); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// NoteLost adds the offsets [from, to) to the file. It must succeed before the log goes on
// without them.
func NoteLost(fsys vfs.FS, dir string, from, to int64) error {
	return changeLost(fsys, dir, LostRange{from, to}, withRange)
}

// ForgetLost takes offsets that are back out of the file.
func ForgetLost(fsys vfs.FS, dir string, from, to int64) error {
	return changeLost(fsys, dir, LostRange{from, to}, withoutRange)
}

func changeLost(fsys vfs.FS, dir string, r LostRange, change func([]LostRange, LostRange) []LostRange) error {
	if r.From >= r.To {
		return nil
	}
	l, err := ReadLost(fsys, dir, r.From)
	if changed := change(l.Ranges, r); err == nil && !slices.Equal(changed, l.Ranges) {
		l.Ranges = changed
		err = l.Write(fsys, dir)
	}
	if err != nil {
		return fmt.Errorf("cannot update %s, which makes a standby keep the lost offsets %d to %d: %w",
			LostName, r.From, r.To-1, err)
	}
	return nil
}

// Add adds a range in memory.
func (l *Lost) Add(r LostRange) { l.Ranges = withRange(l.Ranges, r) }

func withRange(ranges []LostRange, added LostRange) (joined []LostRange) {
	all := append(slices.Clone(ranges), added)
	slices.SortFunc(all, func(a, b LostRange) int { return cmp.Compare(a.From, b.From) })
	for _, r := range all {
		if n := len(joined); n == maxLostRanges || n > 0 && r.From <= joined[n-1].To {
			joined[n-1].To = max(joined[n-1].To, r.To)
		} else {
			joined = append(joined, r)
		}
	}
	return joined
}

func withoutRange(ranges []LostRange, back LostRange) (rest []LostRange) {
	for _, r := range ranges {
		if r.From < back.From {
			rest = append(rest, LostRange{r.From, min(r.To, back.From)})
		}
		if r.To > back.To {
			rest = append(rest, LostRange{max(r.From, back.To), r.To})
		}
	}
	return rest
}

// Wanted returns the lost offsets that a log with this start would still have. Retention and
// DeleteRecords take the oldest records first, so a start beyond a range would have deleted it too.
// A start at its end would not: that is where the loss, or the expiry of its placeholder, leaves it.
func (l Lost) Wanted(logStart int64) (wanted []LostRange) {
	for _, r := range l.Ranges {
		r.From = max(r.From, l.DeletedTo)
		if r.From < r.To && logStart <= r.To {
			wanted = append(wanted, r)
		}
	}
	return wanted
}
