package bucket

import "strings"

// State says how a partition in a cut relates to its log on the volume.
type State uint8

// The states of a partition. In all but Current, the cut keeps an earlier state of the log.
const (
	// Current is the log as it was at the time of the cut.
	Current State = iota
	// Uploading is the beginning of a log whose first upload is under way.
	Uploading
	// Stale is a log that cannot be read or followed at present.
	Stale
	// Diverged is a log that lacks records which were durable. Further appends do not resolve that.
	Diverged
)

// Format 1 stores a state as the beginning of StaleReason, so these texts must never change.
const (
	uploadingTag = "its first upload has not finished"
	divergedTag  = "it is an older copy, or has lost records"
)

// Failed reports whether a fault keeps the partition from being current.
func (s State) Failed() bool { return s == Stale || s == Diverged }

// State decodes the state that SetState has stored.
func (p *Partition) State() State {
	switch {
	case p.StaleSinceMs == 0:
		return Current
	case p.StaleReason == uploadingTag:
		return Uploading
	case strings.HasPrefix(p.StaleReason, divergedTag):
		return Diverged
	}
	return Stale
}

// SetState stores a state. sinceMs is the time of the last cut in which the partition was current,
// and cause explains a failed state to people.
func (p *Partition) SetState(s State, sinceMs int64, cause string) {
	switch s {
	case Current:
		sinceMs, cause = 0, ""
	case Uploading:
		cause = uploadingTag
	case Diverged:
		cause = divergedTag + ": " + cause
	}
	p.StaleSinceMs, p.StaleReason = sinceMs, cause
}
