package console

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"
	"time"

	"kaas/auth"
	"kaas/broker/lag"
)

// onlyName allows everything on the resources of one name.
type onlyName string

func (n onlyName) Authorize(_, _ string, _ auth.Operation, _ auth.ResourceType, name string) bool {
	return name == string(n)
}

func (onlyName) AuthorizeByResourceType(string, string, auth.Operation, auth.ResourceType) bool {
	return false
}

func (onlyName) Denied(auth.Denial) {}

func TestHistoryOfOtherBrokersIsFiltered(t *testing.T) {
	v := viewer{authorizer: onlyName("mine")}
	sample := func(previous *snapshot, second int64, hiddenTopics int) *snapshot {
		topics := map[string]Totals{"mine": {BytesIn: 10 * second}}
		for i := range hiddenTopics {
			topics[fmt.Sprint(i)] = Totals{BytesIn: second}
		}
		row := sumLag(lag.Group{ID: "mine"}, []lag.Partition{
			{Topic: "hidden", Offsets: 900, Seconds: lag.Unknown}, {Topic: "mine", Offsets: 3, Seconds: 2}, {Topic: "mine", Offsets: 4, Seconds: 1},
		})
		sent, err := json.Marshal(answer{Summary: &summary{Topics: topics}, Groups: []groupRow{row}})
		expect(t, "the error", err, nil)
		r := reply{node: 1}
		expect(t, "the error", json.Unmarshal(sent, &r.answer), nil)
		return nextSnapshot(previous, time.Unix(second, 0), []reply{r})
	}
	s := sample(sample(nil, 1, 5), 2, 5)
	at := s.history[0]
	expect(t, "the total rate", at.total.bytesIn, 15)
	expect(t, "the visible rate", v.visibleRates(at).bytesIn, 10)
	expect(t, "the broker's visible rate", v.sumRates(s.byNode[1]).bytesIn, 10)
	expect(t, "the total lag", at.lagOf("mine").lagSum, lagSum{907, lag.Unknown})
	expect(t, "the visible lag", v.visibleLag(at.lagOf("mine")).lagSum, lagSum{7, 2})
	crowded := sample(s, 3, consoleSeries).history[1]
	expect(t, "whether a partial sum is unknown", math.IsNaN(v.visibleRates(crowded).bytesIn), true)

	var ofOlderBroker groupRow
	expect(t, "the error", json.Unmarshal([]byte(`{"ID":"mine","Lag":907,"LagSeconds":5}`), &ofOlderBroker), nil)
	expect(t, "an older broker's lag", ofOlderBroker.lagSum, lagSum{907, 5})
	expect(t, "its visible part", v.visibleLag(ofOlderBroker).lagSum, lagSum{lag.Unknown, lag.Unknown})
}
