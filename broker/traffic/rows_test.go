package traffic

import (
	"reflect"
	"slices"
	"testing"
	"time"
)

func exampleResult() Result {
	now := time.Unix(1_800_000_000, 0)
	open := func(user, id string, rate float64, topic TopicTraffic) Client {
		return Client{
			Identity: Identity{user, id, "192.0.2.1"}, Connections: 1, Since: now.Add(-time.Hour), Topic: topic,
			Total: Counts{BytesIn: 1 << 40, Errors: 2}, Rate: Rates{BytesIn: rate, Requests: 1},
		}
	}
	ended := func(id string, total int64) Client {
		return Client{
			Identity: Identity{"User:bob", id, "192.0.2.2"}, Connections: 3, Total: Counts{BytesOut: total},
			Since: now.Add(-2 * time.Minute), Ended: now.Add(-time.Minute),
		}
	}
	return Result{Now: now, Clients: []Client{
		ended("probe", 120), open("User:ann", "idle", 0, TopicTraffic{Read: 5}),
		open("User:ann", "heartbeats", 100, TopicTraffic{WrittenRate: 1}), ended("job", 120<<20),
		open("User:bob", "firehose", 50<<20, TopicTraffic{Written: 1}),
	}}
}

func TestRowsAreSortedBusiestFirst(t *testing.T) {
	for _, c := range []struct {
		query Query
		by    By
		want  []string
	}{
		{Query{}, "", []string{"firehose", "job", "heartbeats", "probe", "idle"}},
		{Query{Topic: "t"}, "", []string{"heartbeats", "idle", "firehose", "job", "probe"}},
		{Query{}, ByUser, []string{"User:bob", "User:ann"}},
		{Query{Topic: "t"}, ByUser, []string{"User:ann", "User:bob"}},
		{Query{}, ByHost, []string{"192.0.2.1", "192.0.2.2"}},
	} {
		var names []string
		for _, r := range Arrange(Rows(c.query, exampleResult()), c.by) {
			if c.by == "" {
				names = append(names, r.ClientID)
			} else {
				names = append(names, c.by.Name(r.Identity))
			}
		}
		if !slices.Equal(names, c.want) {
			t.Errorf("%+v by %q: got %v, want %v", c.query, c.by, names, c.want)
		}
	}
}

func TestGroupsOfBrokersAddUp(t *testing.T) {
	rows := func() []Row { return Rows(Query{}, exampleResult()) }
	for _, by := range Groupings {
		parts := append(Arrange(rows()[:2], by), Arrange(rows()[2:], by)...)
		if got, want := Arrange(parts, by), Arrange(rows(), by); !reflect.DeepEqual(got, want) {
			t.Errorf("by %s: got %+v, want %+v", by, got, want)
		}
	}
	bob := Arrange(rows(), ByUser)[0]
	if bob.Open != 1 || bob.Ended != 6 || bob.Total.BytesOut != 120+120<<20 || bob.Broker != nil || bob.Host != "" {
		t.Errorf("got %+v", bob)
	}
}

// A figure that is added to a Client must also be summed.
func TestSumHasEveryFigure(t *testing.T) {
	var one Row
	for _, figures := range []any{&one.Total, &one.Rate, &one.Topic} {
		for _, field := range reflect.ValueOf(figures).Elem().Fields() {
			if field.Kind() == reflect.Bool {
				field.SetBool(true)
			} else {
				field.Set(reflect.ValueOf(1).Convert(field.Type()))
			}
		}
	}
	if sum := Sum([]Row{one, {}}); sum != one {
		t.Errorf("got %+v, want %+v", sum, one)
	}
}
