package spec

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/lists"
	"leat/log"
)

// Start is the position at which a query begins to read.
type Start struct {
	Kind      StartKind
	Offsets   map[int32]log.Offset // StartOffset: by partition; a partition not named starts at its first record
	Timestamp int64                // StartTimestamp: append time, epoch ms
}

// StartKind is the form of "start".
type StartKind uint8

// The forms of "start". It applies only to a query without a checkpoint.
const (
	StartEarliest StartKind = iota
	StartLatest
	StartOffset
	StartTimestamp
)

// String returns the start in the form that plans show.
func (s Start) String() string {
	switch s.Kind {
	case StartLatest:
		return "latest"
	case StartOffset:
		partitions := slices.Sorted(maps.Keys(s.Offsets))
		offset := func(p int32) string { return fmt.Sprintf("%d:%d", p, s.Offsets[p]) }
		return "offset {" + lists.Join(partitions, ", ", offset) + "}"
	case StartTimestamp:
		return "append time " + time.UnixMilli(s.Timestamp).UTC().Format("2006-01-02T15:04:05.000Z")
	}
	return "earliest"
}

// startReader reads the field "start" of a source.
type startReader struct{ *Reader }

const startForms = `"start" must be "earliest", "latest", {"offset": {"0": 17}} with an offset for each partition, or ` +
	`{"timestamp": MS}`

func (p startReader) start(n *Node) Start {
	if n.Kind == codecs.String {
		switch n.Value.Str {
		case "earliest":
			return Start{Kind: StartEarliest}
		case "latest":
			return Start{Kind: StartLatest}
		}
	}
	given := n.given()
	if n.Kind != codecs.Object || len(given) != 1 {
		p.Invalid(n, startForms)
		return Start{}
	}
	switch m := given[0]; m.Name {
	case "offset":
		return Start{Kind: StartOffset, Offsets: p.offsets(m)}
	case "timestamp":
		return Start{Kind: StartTimestamp, Timestamp: p.appendTime(m)}
	default:
		p.members(n, []string{"offset", "timestamp"}, nil)
	}
	return Start{}
}

func (p startReader) offsets(n *Node) map[int32]log.Offset {
	if n.Kind != codecs.Object {
		p.Invalid(n, `"offset" has to be an object that maps partitions to offsets, like {"0": 17}, not %s`, Article(n.Kind))
		return nil
	}
	offsets := make(map[int32]log.Offset, len(n.Children))
	for _, m := range n.Children {
		partition, err := strconv.ParseUint(m.Name, 10, 31)
		if err != nil || strconv.FormatUint(partition, 10) != m.Name {
			p.AddName(m, fault.Invalid, CodeInvalid, "%q is not a partition number", m.Name)
			continue
		}
		if m.Kind != codecs.Int || m.Value.Int() < 0 {
			p.Invalid(m, "an offset must be a non-negative integer")
			continue
		}
		offsets[int32(partition)] = log.Offset(m.Value.Int())
	}
	return offsets
}

// appendTime reads an instant, and returns it in epoch ms.
func (p *Reader) appendTime(n *Node) int64 {
	const wanted = `%q must be an append time, like "2024-03-05T14:07:00Z" or in seconds or milliseconds since 1970`
	if n.Kind != codecs.String && (n.Kind != codecs.Int || n.Value.Int() < 0) {
		p.Invalid(n, wanted, n.Name)
		return math.MaxInt64
	}
	ms, err := codecs.Moment(n.Value)
	if err != nil {
		p.Invalid(n, wanted+": %v", n.Name, err)
		return math.MaxInt64
	}
	return ms
}
