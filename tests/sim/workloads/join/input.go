package join

import (
	"fmt"
	"math/rand/v2"
	"strconv"

	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

const (
	epoch  = 1_700_000_000_000 // the first event time, in milliseconds
	yearMs = 365 * 86_400_000
	// disorderSeconds is the max_out_of_orderness of both sides, so the joins hold the events of that time.
	disorderSeconds = 60
	eventsPerSecond = 3 // in each partition
	accounts        = 16
	// An event has a text of textBytes, and the results show its last suffixBytes.
	textBytes, suffixBytes = 512, 8
)

// event is an order or a payment. The zero value is the missing side of an unmatched row.
type event struct {
	id, account int
	at          int64
	suffix      string
}

// side is a topic, with the events that have been queued for it.
type side struct {
	topic      string
	partitions int
	events     []event
}

func (s *side) create(c *sim.Cluster, file, schema string) {
	c.CreateTopic(s.topic, s.partitions)
	c.Admin.Retry("POST", "/subjects/"+s.topic+"-value/versions?file="+file, schema)
}

func (s *side) source() string {
	return fmt.Sprintf(`{"topic":%q,"event_time":"at","max_out_of_orderness":"%ds"}`, s.topic, disorderSeconds)
}

// input produces both sides. Its event time is independent of all clocks, and no event is late.
type input struct {
	simquery.Producer
	rand             *rand.Rand
	orders, payments side
	lastID           int
	second           int64 // of the next events, from epoch
}

// add queues the events of the next seconds. A third of them belong to earlier seconds, which are on disk by then.
func (in *input) add(seconds int64) {
	in.addToEachPartition(func(s *side) (lines []byte) {
		for i := range seconds * eventsPerSecond {
			second := in.second + i/eventsPerSecond
			if i%eventsPerSecond == 0 {
				second -= in.rand.Int64N(disorderSeconds - 1)
			}
			var text []byte
			for len(text) < textBytes {
				text = strconv.AppendUint(text, in.rand.Uint64(), 36)
			}
			in.lastID++
			e := event{
				id: in.lastID, account: in.rand.IntN(accounts), at: epoch + second*1000 + in.rand.Int64N(1000),
				suffix: string(text[len(text)-suffixBytes:]),
			}
			s.events = append(s.events, e)
			lines = e.appendLine(lines, text)
		}
		return lines
	})
	in.second += seconds
}

// close queues events that release all earlier ones, and that stay in the state themselves.
func (in *input) close() {
	in.addToEachPartition(func(*side) []byte { return event{at: epoch + yearMs}.appendLine(nil, nil) })
}

func (in *input) addToEachPartition(lines func(*side) []byte) {
	for _, s := range []*side{&in.orders, &in.payments} {
		for p := range s.partitions {
			in.Add(simquery.Batch{Topic: s.topic, Partition: p, Subject: s.topic + "-value", Lines: lines(s)})
		}
	}
}

func (e event) appendLine(to, text []byte) []byte {
	return fmt.Appendf(to, `{"id":%d,"account":%d,"at":%d,"text":"%s"}`+"\n", e.id, e.account, e.at, text)
}
