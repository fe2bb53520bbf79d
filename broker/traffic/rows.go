package traffic

import (
	"cmp"
	"slices"
	"time"
)

// shortestLife keeps the average rate of a client that ended at once comparable with a Client's Rate.
const shortestLife = 10 * time.Second

// By is the part of an Identity that groups rows. The zero value groups nothing.
type By string

// The groupings, as users spell them.
const (
	ByUser     By = "user"
	ByClientID By = "client-id"
	ByHost     By = "host"
)

// Groupings are all values of By that group.
var Groupings = []By{ByUser, ByClientID, ByHost}

// Name returns the part of the identity.
func (b By) Name(i Identity) string {
	i = b.only(i)
	return cmp.Or(i.Principal, i.ClientID, i.Host)
}

func (b By) only(i Identity) Identity {
	switch b {
	case ByUser:
		return Identity{Principal: i.Principal}
	case ByClientID:
		return Identity{ClientID: i.ClientID}
	default:
		return Identity{Host: i.Host}
	}
}

// Row is a line of kaas clients and of the console: one Client, or the sum of a group. A group has
// only the part of the Identity that it is grouped by, and no broker, listener or software.
type Row struct {
	Identity
	Broker          *int32 `json:"broker,omitempty"`
	Listener        string `json:"listener,omitempty"`
	Software        string `json:"software,omitempty"`
	SoftwareVersion string `json:"softwareVersion,omitempty"`
	// Open and Ended count connections.
	Open  int64 `json:"open"`
	Ended int64 `json:"ended"`
	// Since is the first login, and LastEnded the last end of a connection.
	Since     time.Time `json:"since"`
	LastEnded time.Time `json:"lastEnded,omitzero"`

	Total Counts       `json:"total"`
	Rate  Rates        `json:"rate"`
	Topic TopicTraffic `json:"topic,omitzero"`
	// Load is the bytes per second that rank the row.
	Load float64 `json:"load"`
}

// Rows turns the answer to a query into rows.
//
// An open connection is ranked by its rate. That of an ended client falls to zero within seconds,
// so it is ranked by its average from its login until now. A short job that sent much therefore
// stays near the top, and sinks as time passes.
func Rows(query Query, result Result) []Row {
	rows := make([]Row, len(result.Clients))
	for i, c := range result.Clients {
		r := Row{
			Identity: c.Identity, Broker: new(c.Broker), Listener: c.Listener,
			Software: c.Software, SoftwareVersion: c.SoftwareVersion,
			Since: c.Since, LastEnded: c.Ended, Total: c.Total, Rate: c.Rate, Topic: c.Topic,
		}
		rate, total := c.Rate.BytesIn+c.Rate.BytesOut, c.Total.BytesIn+c.Total.BytesOut
		if query.Topic != "" {
			rate, total = c.Topic.WrittenRate+c.Topic.ReadRate, c.Topic.Written+c.Topic.Read
		}
		if c.Ended.IsZero() {
			r.Open, r.Load = c.Connections, rate
		} else {
			life := max(result.Now.Sub(c.Since), shortestLife)
			r.Ended, r.Load = c.Connections, max(rate, float64(total)/life.Seconds())
		}
		rows[i] = r
	}
	return rows
}

// Arrange groups the rows and sorts them, busiest first. It may reorder its argument. Groups can be
// arranged again with the same By, so each broker may sum its own part first.
func Arrange(rows []Row, by By) []Row {
	if by != "" {
		rows = group(rows, by)
	}
	slices.SortFunc(rows, func(a, b Row) int {
		if a.Load != b.Load {
			return cmp.Compare(b.Load, a.Load)
		}
		return cmp.Or(
			cmp.Compare(b.Topic.Written+b.Topic.Read, a.Topic.Written+a.Topic.Read),
			cmp.Compare(b.Total.BytesIn+b.Total.BytesOut, a.Total.BytesIn+a.Total.BytesOut),
			cmp.Compare(a.Principal, b.Principal),
			cmp.Compare(a.ClientID, b.ClientID),
			cmp.Compare(a.Host, b.Host),
			a.Since.Compare(b.Since),
		)
	})
	return rows
}

func group(rows []Row, by By) []Row {
	var groups []Row
	positions := map[Identity]int{}
	for i := range rows {
		key := by.only(rows[i].Identity)
		at, found := positions[key]
		if !found {
			at = len(groups)
			positions[key] = at
			groups = append(groups, Row{Identity: key})
		}
		groups[at].add(&rows[i])
	}
	return groups
}

// Sum returns the total of the rows, without an identity.
func Sum(rows []Row) (sum Row) {
	for i := range rows {
		sum.add(&rows[i])
	}
	return sum
}

func (r *Row) add(part *Row) {
	r.Open += part.Open
	r.Ended += part.Ended
	r.Load += part.Load
	if r.Since.IsZero() || !part.Since.IsZero() && part.Since.Before(r.Since) {
		r.Since = part.Since
	}
	if part.LastEnded.After(r.LastEnded) {
		r.LastEnded = part.LastEnded
	}

	r.Total.BytesIn += part.Total.BytesIn
	r.Total.BytesOut += part.Total.BytesOut
	r.Total.Requests += part.Total.Requests
	r.Total.Errors += part.Total.Errors
	r.Total.ThrottleMs += part.Total.ThrottleMs

	r.Rate.BytesIn += part.Rate.BytesIn
	r.Rate.BytesOut += part.Rate.BytesOut
	r.Rate.Requests += part.Rate.Requests
	r.Rate.Errors += part.Rate.Errors
	r.Rate.ThrottleMs += part.Rate.ThrottleMs

	r.Topic.Written += part.Topic.Written
	r.Topic.Read += part.Topic.Read
	r.Topic.WrittenRate += part.Topic.WrittenRate
	r.Topic.ReadRate += part.Topic.ReadRate
	r.Topic.Incomplete = r.Topic.Incomplete || part.Topic.Incomplete
}

// Caveats are what a reader of rows must be told, as sentences without a full stop.
func Caveats(sum Row, ownOnly, endedDropped bool) (caveats []string) {
	if ownOnly {
		caveats = append(caveats, "Only your own user's clients are shown; the others need Describe on the cluster")
	}
	if endedDropped {
		caveats = append(caveats, "So many clients have ended that some of them are no longer shown")
	}
	if sum.Topic.Incomplete {
		caveats = append(caveats, "A client marked + uses more topics than are counted, so its figures may be too low")
	}
	return caveats
}
