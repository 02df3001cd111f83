package view

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/engine"
	"leat/queries/output"
)

const (
	// groupBytes is the memory of an index for each group whose last row it remembers: 17 bytes in a full table, twice
	// that in a half-full one.
	groupBytes = 26
	// zoneRows is how many rows share one entry with the bounds of their window starts, which
	// takes 16 bytes.
	zoneRows = 4096
)

// index finds the last row of a group in a log of grouped rows. It is built from the log on demand, and forgets
// what is trimmed. For groups that it does not remember it reads the log backwards, so its limits never affect the
// result.
type index struct {
	topics engine.Topics
	topic  string

	most  int // maximum number of groups in latest
	hash  func(group []byte) uint64
	first log.Offset // offset at which zone 0 begins
	begin log.Offset // offset of the first row in the log
	next  log.Offset // the index covers the rows before this offset
	// latest maps the hash of a group to the offset of its last row. Groups whose last row is before floor are missing.
	latest map[uint64]log.Offset
	floor  log.Offset
	zones  []zone
	buf    []byte
}

// zone has the bounds of the window starts of some rows.
type zone struct{ low, high int64 }

func newIndex(topics engine.Topics, topic string) *index {
	seed := maphash.MakeSeed()
	return &index{
		topics: topics, topic: topic, most: math.MaxInt,
		hash:   func(group []byte) uint64 { return maphash.Bytes(seed, group) },
		latest: map[uint64]log.Offset{},
	}
}

const codeBehind = "view_behind"

func errBehind(rows log.Offset) error {
	return fault.New(fault.Unavailable, codeBehind, "the view has not yet read all rows of the query, %d are left",
		rows)
}

// follow reads the rows since the last call, up to an offset.
func (v *index) follow(ctx context.Context, first, next log.Offset) error {
	if len(v.zones) == 0 || first > v.next {
		v.first, v.next, v.floor = first, first, first
		v.zones = nil
		clear(v.latest)
	}
	v.begin = first
	if gone := (first - v.first) / zoneRows; gone > 0 {
		v.zones = slices.Delete(v.zones, 0, min(int(gone), len(v.zones)))
		v.first += gone * zoneRows
	}
	for v.next < next {
		if ctx.Err() != nil {
			return errBehind(next - v.next)
		}
		if err := v.read(v.next, next, v.add); err != nil {
			return err
		}
	}
	return nil
}

// add adds the next row to the index.
func (v *index) add(r log.Record) {
	v.next = r.Offset + 1
	n := int((r.Offset - v.first) / zoneRows)
	for len(v.zones) <= n {
		v.zones = append(v.zones, zone{low: math.MaxInt64, high: math.MinInt64})
	}
	start, group, ok := output.GroupOf(r.Key)
	if !ok {
		return
	}
	if z := &v.zones[n]; start.Kind == codecs.Int {
		z.low, z.high = min(z.low, start.Int()), max(z.high, start.Int())
	}
	v.latest[v.hash(group)] = r.Offset
	if len(v.latest) > v.most {
		v.shed()
	}
}

// shed removes the half of the groups with the oldest last rows.
func (v *index) shed() {
	offsets := slices.Sorted(maps.Values(v.latest))
	v.floor = offsets[len(offsets)/2]
	for h, at := range v.latest {
		if at < v.floor {
			delete(v.latest, h)
		}
	}
}

// read calls each for the rows in a range, up to the end of a single read.
func (v *index) read(from, to log.Offset, each func(log.Record)) error {
	most := output.ReadBytes
	if to-from == 1 {
		most = 1 // read only the frame with the row
	}
	frames, err := v.topics.Read(v.topic, 0, from, most, v.buf)
	if err != nil {
		return fmt.Errorf("read the result log from offset %d: %w", from, err)
	}
	if frames.Empty() {
		return fault.New(fault.Corrupt, "corrupt_record", "the result log ends at offset %d, before %d", from, to)
	}
	v.buf = frames.Bytes()
	cursor := frames.Records(from)
	for r, ok := cursor.Next(); ok && r.Offset < to; r, ok = cursor.Next() {
		each(r)
	}
	if err := cursor.Err(); err != nil {
		return fmt.Errorf("read the result log: %w", err)
	}
	return nil
}

// last searches the indexed rows for the last row of a group, and reports whether the search is over. Withdrawn rows
// are skipped; then the result is the last row of another window.
func (v *index) last(ctx context.Context, s *search) (settled bool, err error) {
	end := v.next
	if s.start == nil {
		at, known := v.latest[v.hash(s.group)]
		if known && at >= v.begin {
			if err := v.read(at, at+1, s.take); err != nil || s.end() {
				return err == nil, err
			}
		}
		if end = at; !known { // if known, that row was withdrawn or belongs to another group with the same hash
			end = v.floor
		}
	}
	for end > v.begin {
		if ctx.Err() != nil {
			return false, errBehind(end - v.begin)
		}
		n := (end - 1 - v.first) / zoneRows
		from := max(v.begin, v.first+n*zoneRows)
		if z := v.zones[n]; s.start == nil || z.low <= *s.start && *s.start <= z.high {
			for at := from; at < end; {
				err := v.read(at, end, func(r log.Record) {
					at = r.Offset + 1
					s.take(r)
				})
				if err != nil {
					return false, err
				}
			}
			if s.end() {
				return true, nil
			}
		}
		end = from
	}
	return false, nil
}

// search finds the last row of a group. It receives the log in parts, the last part first. Within a part, rows come in
// log order.
type search struct {
	group []byte
	start *int64 // start of the requested window; nil = any

	list []found        // rows of the group in the current part, in log order
	gone []codecs.Value // starts of the windows whose rows have been withdrawn in later parts
	row  []byte         // the result
}

// found is a row of the group; row is nil if it is withdrawn.
type found struct {
	start codecs.Value
	row   []byte
}

func (s *search) take(r log.Record) {
	start, of, ok := output.GroupOf(r.Key)
	if !ok || !bytes.Equal(of, s.group) || s.start != nil && (start.Kind != codecs.Int || start.Int() != *s.start) {
		return
	}
	f := found{start: start, row: bytes.Clone(r.Value)}
	if output.IsWithdrawal(r.Key) {
		f.row = nil
	}
	s.list = slices.DeleteFunc(s.list, func(other found) bool { return other.start == start })
	s.list = append(s.list, f)
}

// end is called after each part of the log. It reports whether the search is over: the row was found, or there is none.
func (s *search) end() bool {
	for _, f := range slices.Backward(s.list) {
		switch {
		case slices.Contains(s.gone, f.start):
		case f.row != nil:
			s.row = f.row
			return true
		case s.start != nil || f.start.Kind != codecs.Int:
			return true
		default:
			s.gone = append(s.gone, f.start)
		}
	}
	s.list = s.list[:0]
	return false
}
