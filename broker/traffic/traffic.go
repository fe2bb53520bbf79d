// Package traffic has the messages that say which clients use a broker, and who may see them. They
// travel as the call extension.ListClients. Each broker answers for its own connections.
package traffic

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/extension"
	"kaas/internal/limits"
)

// Query is the question of extension.ListClients.
type Query struct {
	// Topic, if set, selects the clients that have written or read records of that topic.
	Topic string `json:"topic,omitempty"`
	// ProducerIDs, if any, ask for Result.Producers instead of Result.Clients. With a Topic, only writes
	// to that topic count. A broker knows the writes that it has accepted as a partition's leader.
	ProducerIDs []int64 `json:"producerIds,omitempty"`
	// After is the Next of the previous page.
	After uint64 `json:"after,omitempty"`
}

// Result is the answer of one broker.
type Result struct {
	// Now is the broker's time.
	Now time.Time `json:"now"`
	// Clients are sorted by ID.
	Clients   []Client   `json:"clients,omitempty"`
	Producers []Producer `json:"producers,omitempty"`
	// Next is 0 on the last page.
	Next uint64 `json:"next,omitempty"`
	// OwnOnly says that the caller may see only the clients of its own principal.
	OwnOnly bool `json:"ownOnly,omitempty"`
	// EndedDropped says that recently ended clients were forgotten early, for lack of memory.
	EndedDropped bool `json:"endedDropped,omitempty"`
}

// Identity names a client. The strings are valid UTF-8 of bounded length, but the client chooses its
// id, so that may have control characters.
type Identity struct {
	// Principal is as in an ACL, such as User:alice. It is empty before a login.
	Principal string `json:"principal"`
	ClientID  string `json:"clientId"`
	Host      string `json:"host"`
}

// Client is an open connection, or all recently ended connections of one Identity.
type Client struct {
	Broker int32 `json:"broker"`
	// ID is unique in a Result.
	ID uint64 `json:"id"`
	Identity
	Listener        string `json:"listener"`
	Software        string `json:"software,omitempty"`
	SoftwareVersion string `json:"softwareVersion,omitempty"`
	// Connections is 1 for an open connection.
	Connections int64 `json:"connections"`
	// Since is the time of the login, or of the connection if there was no login.
	Since time.Time `json:"since"`
	// Ended is zero for an open connection.
	Ended time.Time `json:"ended,omitzero"`

	Total Counts `json:"total,omitzero"`
	// Rate covers the last 5 to 10 seconds, also for an ended client.
	Rate Rates `json:"rate,omitzero"`
	// Topic is set if the Query has a topic.
	Topic TopicTraffic `json:"topic,omitzero"`
}

// Counts are totals. The bytes are those of requests and responses, without TLS.
type Counts struct {
	BytesIn  int64 `json:"bytesIn,omitempty"`
	BytesOut int64 `json:"bytesOut,omitempty"`
	Requests int64 `json:"requests,omitempty"`
	// Errors counts the error codes in responses, so one request can have several.
	Errors     int64 `json:"errors,omitempty"`
	ThrottleMs int64 `json:"throttleMs,omitempty"`
}

// Rates are Counts per second.
type Rates struct {
	BytesIn    float64 `json:"bytesIn,omitempty"`
	BytesOut   float64 `json:"bytesOut,omitempty"`
	Requests   float64 `json:"requests,omitempty"`
	Errors     float64 `json:"errors,omitempty"`
	ThrottleMs float64 `json:"throttleMs,omitempty"`
}

// TopicTraffic has the bytes of record batches of one topic, in total and per second.
type TopicTraffic struct {
	Written     int64   `json:"written,omitempty"`
	Read        int64   `json:"read,omitempty"`
	WrittenRate float64 `json:"writtenRate,omitempty"`
	ReadRate    float64 `json:"readRate,omitempty"`
	// Incomplete says that the client uses more topics than are counted, so the numbers may be too low.
	// Such a client is listed for every topic.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Producer is a client whose batch with a producer id was appended. Clients choose the ids in their
// batches, so one id can have several.
type Producer struct {
	Broker     int32 `json:"broker"`
	ProducerID int64 `json:"producerId"`
	Identity
	// Epoch is the producer epoch of its first such batch, and Since the time.
	Epoch int16     `json:"epoch"`
	Since time.Time `json:"since"`
}

// Source is a broker. Its result has all clients on one page, whoever asks.
type Source interface {
	Clients(ctx context.Context, query Query) (Result, error)
}

// Viewer is a caller. It also needs Describe on the topic of its Query.
type Viewer struct {
	Principal string `json:"principal"`
	// All is set if it has Describe on the cluster, or if there is no authorizer.
	All bool `json:"all,omitempty"`
}

// Sees reports whether the viewer may see the clients of a principal.
func (v Viewer) Sees(principal string) bool {
	return v.All || principal != "" && principal == ShownPrincipal(v.Principal)
}

// ShownPrincipal returns a principal as an Identity has it. One that is too long or not UTF-8 ends
// with a mark and its hash. So does one that has the mark, so that no two look the same.
func ShownPrincipal(principal string) string {
	const mark = "…"
	if len(principal) <= limits.ClientPrincipalBytes && utf8.ValidString(principal) && !strings.Contains(principal, mark) {
		return principal
	}
	start := principal[:min(len(principal), limits.ClientPrincipalBytes)]
	hash := sha256.Sum256([]byte(principal))
	return strings.ToValidUTF8(start, "?") + mark + hex.EncodeToString(hash[:16])
}

// Filter removes what the viewer may not see, in place.
func (v Viewer) Filter(r *Result) {
	r.OwnOnly = !v.All
	r.Clients = slices.DeleteFunc(r.Clients, func(c Client) bool { return !v.Sees(c.Principal) })
	r.Producers = slices.DeleteFunc(r.Producers, func(p Producer) bool { return !v.Sees(p.Principal) })
}

// List asks one broker for all pages.
func List(ctx context.Context, broker kmsg.Requestor, query Query) (Result, error) {
	var clients []Client
	for {
		page, err := extension.Ask[Result](ctx, broker, extension.ListClients, query)
		if err != nil {
			return Result{}, err
		}
		clients = append(clients, page.Clients...)
		if page.Next == 0 {
			page.Clients = clients
			return page, nil
		}
		if page.Next <= query.After {
			return Result{}, errors.New("the broker's pages of clients do not advance")
		}
		query.After = page.Next
	}
}
