package spillload

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"
)

const (
	// Factor is the least size of each state, as a multiple of its limit.
	Factor = 20
	// textBytes is the width of the field k, which makes up most of every state.
	textBytes = 768
	// RecordBytes is a little less than the state that a record adds to any kind of query.
	RecordBytes = 700

	epoch  = 1_700_000_400_000 // the earliest event time that is not late; windows begin at it
	minute = 60_000
	// span is the range of the event times, and the max_out_of_orderness of all sources.
	span = 60 * minute
)

// Portion is a range of records, followed by a marker for each side of a join. Markers give no rows. They move the
// watermarks of both sides to the same time, so that neither side is held back for the other.
type Portion struct {
	from, to      int   // ids
	before, after int64 // the watermark, relative to epoch
}

// Records returns the number of records, without the markers.
func (p Portion) Records() int { return p.to - p.from }

// Closes reports whether the portion advances the watermark.
func (p Portion) Closes() bool { return p.after > p.before }

// ClosedBefore returns the fraction of the event times that earlier portions have released.
func (p Portion) ClosedBefore() float64 { return float64(p.before) / span }

// Input is the content of the topic "events". It has one partition, and only the left side has late records,
// because the order of late rows from different partitions or sides depends on timing.
type Input struct {
	seed     uint64
	Portions []Portion
}

// NewInput returns an input whose first portion has only markers.
func NewInput(seed uint64) *Input {
	return &Input{seed: seed, Portions: []Portion{{}}}
}

// Add appends a portion, and returns it.
func (in *Input) Add(records int, watermark int64) Portion {
	last := in.Portions[len(in.Portions)-1]
	p := Portion{from: last.to, to: last.to + records, before: last.after, after: watermark}
	in.Portions = append(in.Portions, p)
	return p
}

// AddFilling appends three portions that let each state grow to Factor times a limit in bytes, or a little more.
func (in *Input) AddFilling(stateLimit int64) []Portion {
	records := int(Factor * stateLimit / RecordBytes / 3)
	return []Portion{in.Add(records, 0), in.Add(records, 0), in.Add(records, 0)}
}

// AddClosing appends three portions that release all state, each at least a tenth of it. Their few records meet what
// is still open.
func (in *Input) AddClosing() []Portion {
	records := in.Portions[len(in.Portions)-1].to / 100
	return []Portion{
		in.Add(records, 25*minute), in.Add(records, 50*minute), in.Add(records, 100*span),
	}
}

// appendRecord appends a line that depends only on the seed and the arguments. One record in eight returns to an
// earlier group. Two neighbouring groups form a pair, whose times are close.
func (in *Input) appendRecord(to []byte, id int, watermark int64) []byte {
	own := rand.New(rand.NewPCG(in.seed, uint64(2*id)))
	group, side := id, id%2
	if own.IntN(8) == 0 {
		group = own.IntN(id + 1)
	}
	at := rand.New(rand.NewPCG(in.seed, uint64(2*(group/2)+1))).Int64N(span-minute) + own.Int64N(minute)
	if side == 1 {
		at = max(at, watermark)
	} else if own.IntN(200) == 0 {
		at -= 2 * span
	}
	to = fmt.Appendf(to, `{"id":%d,"side":%d,"g":%d,"pair":%d,"at":%d,"k":"`, id, side, group, group/2, epoch+at)
	for range textBytes / 16 {
		to = strconv.AppendUint(to, own.Uint64()|1<<63, 16)
	}
	return append(to, "\"}\n"...)
}

// Requests yields the paths and bodies of the POST requests that store a portion. Each is safe to repeat.
func (in *Input) Requests(p Portion) iter.Seq2[string, string] {
	const (
		bodyBytes = 1 << 20
		path      = "/broker/topics/events/produce-ndjson?idempotency_key=%d-%d"
	)
	return func(yield func(path, body string) bool) {
		var body []byte
		for id := p.from; id < p.to; id++ {
			if body = in.appendRecord(body, id, p.before); len(body) >= bodyBytes {
				if !yield(fmt.Sprintf(path, p.to, id), string(body)) {
					return
				}
				body = body[:0]
			}
		}
		for side := range 2 {
			body = fmt.Appendf(body, `{"id":-1,"side":%d,"at":%d,"k":""}`+"\n", side, epoch+span+p.after)
		}
		yield(fmt.Sprintf(path, p.to, p.to), string(body))
	}
}
