package share

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Each line of a script is a command and, after "->", its result. Without "->" the result must be empty.
//
//	log BATCHES                    replace the log; see newOwner
//	logstart OFFSET                delete the records before it
//	fetch MEMBER MAX [BATCH_SIZE]  acquire whole batches; limit does so in record_limit mode
//	                               the member "copier" has OnlyCopies
//	ack MEMBER RANGE:TYPES...      acknowledge; the types are g, a, l (release), r (reject) and n (renew)
//	close MEMBER                   end the member's session
//	send                           start a write
//	commit [INDEX], fail INDEX     end all writes, or one of those in flight
//	wait MS                        let time pass; the result is the number of expired records
//	letters, copied RANGE          take dead letters; finish them
//	stored, start                  show the store's state; the start offset in memory
//	set NAME VALUE, restart
var scripts = map[string]string{
	"a fetch completes its last batch": `
		log 0-9 10-19 20-29 30-39
		fetch a 1 -> 0-9x1
		fetch b 11 -> 10-29x1
		fetch a 0
		fetch a 500 -> 30-39x1
		fetch a 500`,
	"the batch size cuts ranges at batches": `
		log 0-3 4-7 8-11 12-29 30
		fetch a 500 5 -> 0-7x1 8-29x1 30x1
		close a
		commit
		fetch b 1 -> 0-7x2
		fetch b 500 -> 8-29x2 30x2`,
	"a batch size of zero is one": `
		log 0-3 4
		fetch a 500 0 -> 0-3x1 4x1`,
	"record limit": `
		log 0-9 10-19
		limit a 3 -> 0-2x1
		limit b 9 -> 3-9x1 10-11x1
		ack a 0-2:l
		commit
		limit c 2 -> 0-1x2
		fetch c 2 -> 2x2 12-19x1`,
	"the limit on locks allows redeliveries": `
		log 0-59 60-119 120-129
		fetch a 500 -> 0-119x1
		fetch b 500
		ack a 60-119:a
		ack a 5-6:l
		commit
		fetch b 500 -> 5-6x2
		fetch b 500`,
	"an acknowledgement frees its locks before its commit": `
		log 0-99 100-109
		fetch a 500 -> 0-99x1
		fetch b 500
		ack a 0-99:a
		fetch b 500 -> 100-109x1
		start -> 0`,
	"a released record waits for its commit": `
		log 0-9
		fetch a 500 -> 0-9x1
		ack a 0-9:l
		fetch b 500
		wait 5000 -> 0
		commit
		fetch b 500 -> 0-9x2`,
	"a delivery to a member that only copies does not count": `
		log 0
		set deliveries 2
		fetch copier 1 -> 0x1
		ack copier 0:l
		commit
		restart
		fetch a 1 -> 0x1
		ack a 0:l
		commit
		fetch copier 1 -> 0x2
		close copier
		commit
		fetch copier 1 -> 0x2
		wait 1000 -> 1
		commit
		restart
		fetch a 1 -> 0x2
		ack a 0:l
		commit
		start -> 1`,
	"a type for each offset": `
		log 0-5
		fetch a 500 -> 0-5x1
		ack a 0-5:aalrgn
		commit
		stored -> start 0, complete 4: 0-1x1:accepted 2x1:available 3-4x1:archived
		start -> 2
		restart
		start -> 2
		fetch b 500 -> 2x2 5x1`,
	"refused acknowledgements change nothing": `
		log 0-9 10-19 20-29
		ack a 0:a -> INVALID_RECORD_STATE
		fetch a 10 -> 0-9x1
		fetch b 10 -> 10-19x1
		ack a 0-4:a 5-10:a -> INVALID_RECORD_STATE
		ack a 0-4:a 4-5:a -> INVALID_RECORD_STATE
		ack b 10-20:a -> INVALID_REQUEST
		ack b 10-9223372036854775807:a -> INVALID_REQUEST
		ack a 5-4:a -> INVALID_REQUEST
		ack a 5:a 4:a -> INVALID_REQUEST
		ack a 0-2:aa -> INVALID_REQUEST
		ack a 0: -> INVALID_REQUEST
		ack a 0:? -> INVALID_REQUEST
		commit
		stored -> start 0, complete 0:
		ack a 0-4:n 4-9:a
		ack a 9:a -> INVALID_RECORD_STATE
		commit
		stored -> start 0, complete 6: 4-9x1:accepted`,
	"offsets before the start are ignored": `
		log 0-9 10-19
		fetch a 500 -> 0-19x1
		ack a 0-9:a
		commit
		ack b 0-9:r
		ack a 8-11:llal
		commit
		fetch b 500 -> 11x2`,
	"locks end unless they are renewed": `
		log 0-9
		fetch a 500 -> 0-9x1
		wait 999 -> 0
		ack a 3-4:n
		wait 1 -> 8
		ack a 0:a -> INVALID_RECORD_STATE
		fetch b 500 -> 0-2x2 5-9x2
		commit
		stored -> start 0, complete 0: 0-2x1:available 5-9x1:available
		wait 999 -> 2
		set renew 0
		ack b 0:n -> INVALID_RECORD_STATE`,
	"a closed session releases only its own records": `
		log 0-9 10-19
		fetch a 10 -> 0-9x1
		fetch b 10 -> 10-19x1
		ack a 0-4:a
		close a
		commit
		fetch c 500 -> 5-9x2`,
	"records near the delivery limit come in smaller parts": `
		log 0-7
		fetch a 500 -> 0-7x1
		wait 1000 -> 8
		fetch a 500 -> 0-7x2
		wait 1000 -> 8
		fetch a 500 -> 0-7x3
		wait 1000 -> 8
		log 0-7 8-9
		fetch a 500 -> 0-3x4
		fetch a 500 -> 4-7x4
		wait 1000 -> 8
		fetch a 500 -> 0x5
		fetch a 500 -> 1x5
		ack a 0:l
		wait 1000 -> 1
		commit
		start -> 2
		fetch a 500 -> 2x5`,
	"records near the delivery limit do not follow others": `
		set deliveries 3
		log 0-1 2-5
		fetch a 1 -> 0-1x1
		fetch b 1 -> 2-5x1
		ack b 2-5:l
		commit
		fetch b 1 -> 2-5x2
		wait 1000 -> 6
		fetch a 500 -> 0-1x2
		fetch a 500 -> 2x3`,
	"a failed write gives the locks back": `
		log 0-9
		fetch a 500 -> 0-9x1
		ack a 0-2:a
		send
		ack a 3-5:a
		send
		ack a 6-9:a
		send
		commit 1
		fail 0
		ack a 0:a
		wait 1000 -> 2
		fail 0
		wait 0 -> 4
		commit
		start -> 1
		fetch b 500 -> 1-2x2 6-9x2`,
	"a restart keeps what was committed": `
		log 0-9 10-19 20-29 30-39
		fetch a 30 -> 0-29x1
		ack a 10-14:a 25-29:l
		commit
		ack a 0-9:a
		restart
		limit b 3 -> 0-2x1
		fetch b 500 5 -> 3-9x1 15-19x1 20-24x1 25-29x2 30-39x1`,
	"aborted batches are never delivered": `
		log 0-4 5-9! 10 11-14! 15
		fetch a 500 -> 0-4x1 10x1 15x1
		ack a 0-4:a 10:g 15:g
		commit
		start -> 16`,
	"an aborted transaction longer than the limit on locks": `
		log 0-29999! 30000-59999! 60000-89999! 90000
		fetch a 500 -> 90000x1`,
	"compacted offsets are passed over": `
		log 0-9 10-19 20-29
		fetch a 500 -> 0-29x1
		ack a 0-29:l
		commit
		log 20-29 50-59
		fetch a 1 -> 20-29x2
		fetch a 500 -> 50-59x1
		ack a 20-40:a -> INVALID_REQUEST
		ack a 20-59:a
		commit
		start -> 60`,
	"a wide gap waits for the records before it": `
		log 0-9 4000000000000-4000000000009
		fetch a 10 -> 0-9x1
		fetch b 10
		ack a 0-9:a
		commit
		fetch b 10 -> 4000000000000-4000000000009x1`,
	"a wide batch is acquired in parts": `
		log 0-2000000000
		fetch a 1 -> 0-32867x1
		ack a 0-32867:g
		commit
		fetch a 1 -> 32868-65735x1`,
	"the highest offsets": `
		log 9223372036854775800-9223372036854775806
		fetch a 2147483647 -> 9223372036854775800-9223372036854775806x1
		ack a 9223372036854775800-9223372036854775806:a
		commit
		restart
		fetch a 1`,
	"the log start moves": `
		log 0-9 10-19 20-29
		fetch a 10 -> 0-9x1
		fetch b 10 -> 10-19x1
		ack a 0-4:l
		commit
		logstart 15
		fetch c 500 -> 20-29x1
		ack a 5-9:l
		ack b 10-19:l
		commit
		fetch c 500 -> 15-19x2`,
	"the log has lost accepted records": `
		log 0-9 10-19
		fetch a 500 -> 0-19x1
		ack a 5-19:a
		commit
		log 0-9
		restart
		commit
		log 0-9 10-24
		restart
		fetch a 500 -> 0-4x1 10-19x3 20-24x1`,
	"the log has lost records before the start offset": `
		log 0-9 10-19
		fetch a 500 -> 0-19x1
		ack a 0-9:a
		commit
		ack a 10-19:a
		commit
		log 0-4
		restart
		log 0-4 5-24
		restart
		fetch a 500 -> 5-24x1`,
	"dead letters": `
		set letters 1
		set deliveries 2
		log 0-3
		fetch a 500 -> 0-3x1
		ack a 0-3:rglr
		letters
		commit
		letters -> 0x1 rejected, 3x1 rejected
		letters
		copied 3
		fetch a 500 -> 2x2
		wait 1000 -> 1
		letters -> 2x2
		commit
		stored -> start 0, complete 2: 0x1:archiving 1x1:archived 2x2:archiving 3x1:archived
		restart
		fetch a 500
		letters -> 0x1 rejected, 2x2
		copied 0-2
		commit
		start -> 4`,
}

func TestSharepartitionScripts(t *testing.T) {
	t.Parallel()
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) {
			o := newOwner(t, testConfig, "")
			for line := range strings.Lines(strings.TrimSpace(script)) {
				command, want, _ := strings.Cut(line, "->")
				if got := o.run(strings.Fields(command)); got != strings.TrimSpace(want) {
					t.Fatalf("%s\ngot: %s", strings.TrimSpace(line), got)
				}
			}
		})
	}
}

func (o *owner) run(words []string) string {
	number := func(i int) int64 { n, _ := o.offsets(words[i]); return n }
	switch words[0] {
	case "log":
		o.setLog(strings.Join(words[1:], " "))
	case "logstart":
		o.logStart = number(1)
	case "fetch", "limit":
		words = append(words, "500")
		return show(o.fetch(Fetch{
			Member: words[1], OnlyCopies: words[1] == "copier",
			MaxRecords: int32(number(2)), BatchSize: int32(number(3)), RecordLimit: words[0] == "limit",
		}))
	case "ack":
		return o.ack(words[1], words[2:])
	case "close":
		o.p.ReleaseMember(words[1])
	case "send":
		o.send()
	case "commit", "fail":
		if len(words) == 1 {
			o.commit()
		} else {
			o.finish(int(number(1)), words[0] == "commit", words[0] == "commit")
		}
	case "wait":
		o.nowMs += number(1)
		return fmt.Sprint(o.p.Expire(o.nowMs))
	case "letters":
		var letters []string
		for _, l := range o.p.TakeDeadLetters() {
			letters = append(letters, fmt.Sprintf("%dx%d%s", l.First, l.DeliveryCount, map[bool]string{true: " rejected"}[l.Rejected]))
		}
		return strings.Join(letters, ", ")
	case "copied":
		o.p.DeadLettered(o.offsets(words[1]))
	case "stored":
		s := o.stored()
		return strings.TrimSpace(fmt.Sprintf("start %d, complete %d: %s", s.StartOffset, s.CompleteCount, show(s.Batches)))
	case "start":
		return fmt.Sprint(o.p.StartOffset())
	case "restart":
		o.restart()
	case "set":
		c, n := &o.p.Config, number(2)
		map[string]func(){
			"renew":      func() { c.RenewEnabled = n == 1 },
			"letters":    func() { c.DeadLetters = n == 1 },
			"deliveries": func() { c.DeliveryCountLimit = int16(n) },
		}[words[1]]()
	default:
		o.t.Fatalf("unknown command %q", words[0])
	}
	return ""
}

func (o *owner) ack(member string, words []string) string {
	acks := make([]Ack, len(words))
	for i, word := range words {
		offsets, types, _ := strings.Cut(word, ":")
		acks[i].First, acks[i].Last = o.offsets(offsets)
		for _, letter := range types {
			acks[i].Types = append(acks[i].Types, int8(strings.IndexRune("galrn", letter)))
		}
	}
	err := CheckAcks(acks, true)
	if err == nil {
		_, err = o.p.Acknowledge(member, acks, o.nowMs)
	}
	if err != nil {
		return kerr.TypedErrorForCode(err.Code).Message
	}
	return ""
}

func TestRenewNeedsItsFlag(t *testing.T) {
	t.Parallel()
	if err := CheckAcks([]Ack{{0, 1, []int8{Accept, Renew}}}, false); err == nil || err.Code != kerr.InvalidRequest.Code {
		t.Errorf("got %v, want INVALID_REQUEST", err)
	}
}

func TestStoreErrors(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		from, to *kerr.Error
		stale    bool
	}{
		{kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, false},
		{kerr.FencedLeaderEpoch, kerr.NotLeaderForPartition, true},
		{kerr.FencedStateEpoch, kerr.NotLeaderForPartition, true},
		{kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition, true},
		{kerr.InvalidRequest, kerr.UnknownServerError, true},
		{kerr.KafkaStorageError, kerr.UnknownServerError, false},
	} {
		if got, stale := StoreError(c.from); got.Code != c.to.Code || stale != c.stale {
			t.Errorf("%s: got code %d, stale %t; want %s, %t", c.from.Message, got.Code, stale, c.to.Message, c.stale)
		}
	}
}

// StartOffset is the first record that is not known to be finished.
func (p *Partition) StartOffset() int64 { return p.start }
