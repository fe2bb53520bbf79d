package bucket

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"kaas/internal/clock"
	"kaas/internal/objstore"
	"kaas/logstore/volume"
	"kaas/meta"
)

// kaas restore --topic puts partitions on the volume whose remote segments only an earlier cut
// names. Their objects must survive until the archiver has committed a cut that names them again:
//
//  1. The command writes a pin, and then checks that the earlier cut is still restorable.
//  2. Collect takes a committed manifest, and then looks for pins. So either it sees the pin and
//     deletes nothing, or its floor is one that the command has checked.
//  3. The archiver names the objects in a complete manifest with the mark of a restore. Collect
//     keeps whatever such a manifest names, so the pin no longer counts from that manifest on.

const pinsName = "pins"

// PinTime is how long the writer of a pin may take to put its partitions on the volume. A pin is
// removed after twice that time, so that a killed command does not stop deletion for good.
const PinTime = 24 * time.Hour

// Pin says that a topic on the volume uses the segment objects of an earlier cut.
type Pin struct {
	TopicID    meta.UUID
	Partitions int64
	TimeMs     int64 // when it was written
	Cut        CutID
}

// name has all fields, since an empty file cannot be torn.
func (p Pin) name() string {
	return fmt.Sprintf("%s.%d.%d.%s.%016x", p.TopicID, p.Partitions, p.TimeMs, p.Cut.Term, p.Cut.Number)
}

func parsePin(name string) (p Pin, ok bool) {
	fields := strings.Split(name, ".")
	if len(fields) != 5 {
		return p, false
	}
	// The comparison below finds errors.
	p.TopicID, _ = meta.ParseUUID(fields[0])
	p.Partitions, _ = strconv.ParseInt(fields[1], 10, 64)
	p.TimeMs, _ = strconv.ParseInt(fields[2], 10, 64)
	p.Cut.Term, _ = parseTerm(fields[3])
	p.Cut.Number, _ = strconv.ParseUint(fields[4], 16, 64)
	return p, p.name() == name
}

func (p Place) pinPath(pin Pin) string { return filepath.Join(p.Dir, pinsName, pin.name()) }

// Pin keeps this volume's writers from deleting the objects of a cut.
func (p Place) Pin(ctx context.Context, s objstore.Store, pin Pin) error {
	if err := p.Volume.MakeDir(filepath.Dir(p.pinPath(pin))); err != nil {
		return err
	}
	if err := p.Volume.PutIfAbsent(p.pinPath(pin), nil, 0o640); err != nil {
		return err
	}
	cuts, err := Cuts(ctx, s)
	if slices.ContainsFunc(cuts, func(c CutInfo) bool { return c.ID == pin.Cut }) {
		return nil // an error is about other cuts
	}
	if err == nil {
		err = errorf(ErrTooOld, "the cut has just left the restore window of %s; choose a later time", s)
	}
	return errors.Join(err, p.Unpin(pin))
}

// Unpin removes a pin that no partition on the volume needs.
func (p Place) Unpin(pin Pin) error { return p.Volume.Remove(p.pinPath(pin)) }

// Pins returns the volume's pins.
func (p Place) Pins() (pins []Pin, err error) {
	dir := filepath.Join(p.Dir, pinsName)
	p.Volume.Revalidate(filepath.Join(dir, "any"))
	entries, err := p.Volume.List(dir)
	for _, e := range entries {
		if pin, ok := parsePin(e.Name); ok {
			pins = append(pins, pin)
		}
	}
	return pins, err
}

// Load returns the pinned cut, even if it has left the restore window.
func (p Pin) Load(ctx context.Context, s objstore.Store) (*Cut, error) {
	list, err := listManifests(ctx, s, "")
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(list, func(l listed) bool { return l.CutID == p.Cut })
	if i < 0 {
		return nil, errGap(s, p.Cut)
	}
	m, err := advance(ctx, s, nil, list[:i+1])
	if err != nil {
		return nil, err
	}
	return m.cut, nil
}

// Readmit lets the next cut name segment objects of a pinned cut. Only the caller of Commit may call it.
func (w *Writer) Readmit(segments []*Segment) {
	w.readmitted = true
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range segments {
		w.uploads[s.Extents[0].Object] = w.clock()
	}
}

// awaitsPin reports whether a committed cut lacks partitions of a pinned topic. It removes expired pins.
func (w *Writer) awaitsPin(c *Cut) (bool, error) {
	if w.place == nil {
		return false, nil
	}
	pins, err := w.place.Pins()
	if err != nil {
		return false, err
	}
	// A clock that was set forward must not take the pin from a command that still runs.
	now := time.Now()
	stepped := time.Duration(max(now.UnixNano()-clock.MonotonicNanos(now), 0))
	for _, pin := range pins {
		lacking := pin.Partitions
		for _, p := range c.Partitions {
			if p.TopicID != pin.TopicID || int64(p.Index) >= pin.Partitions {
				continue
			}
			if p.State() != Current {
				return true, nil
			}
			lacking--
		}
		if c.Time.Sub(time.UnixMilli(pin.TimeMs)) > 2*PinTime+stepped {
			if err := w.place.Unpin(pin); err != nil {
				return false, err
			}
		} else if lacking > 0 {
			notes := volume.Absences{Volume: w.place.Volume, Dir: w.place.Dir}
			if purged, err := notes.Purged(pin.TopicID); err != nil || !purged {
				return true, err
			}
		}
	}
	return false, nil
}
