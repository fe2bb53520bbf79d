package console

import "time"

// Backup is a broker's view of the continuous backup. Only the broker that is Active knows more than the URL.
type Backup struct {
	URL     string
	Active  bool
	LastCut time.Time
	// Message says what is wrong, and is empty if nothing is.
	Reason, Message string
}

// showBackup adds the age of the newest cut, if the cluster has a bucket.
func (p *page) showBackup(replies []reply) {
	var backup *Backup
	for _, r := range replies {
		if r.Summary == nil || r.Summary.Backup == nil {
			continue
		}
		// During a failover two brokers can be active.
		if b := r.Summary.Backup; backup == nil || b.Active && (!backup.Active || b.LastCut.After(backup.LastCut)) {
			backup = b
		}
	}
	if backup == nil {
		return
	}
	age := fact{Title: "Age of the backup", Value: "none", Tone: "bad"}
	switch {
	case !backup.Active:
		age.Value, age.Tone = unknown, "warn"
		p.notice("No broker that answers is uploading the backup; the controller does that.")
	case backup.Message != "":
		p.notice("The backup is not current: %v", p.cause(backup.Message))
	default:
		age.Tone = "good"
	}
	if !backup.LastCut.IsZero() {
		age.Value = formatSeconds(max(time.Since(backup.LastCut).Round(time.Second), time.Second).Seconds())
	}
	p.Facts = append(p.Facts, age)
}
