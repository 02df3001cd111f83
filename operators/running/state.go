package running

import (
	"encoding/binary"
	"fmt"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// The state of an Aggregate is in these spaces, followed by those of aggregates.Stored. A time in a member is 8 bytes,
// see entry.AppendTime. Numbers in values are varints. Fields in brackets only exist with a time to live.
//
//	          key         member             value
//	entries   group key                      u8 shown, [number of earlier sessions, end], the newest session
//	earlier   group key   end                a session that is not the newest of its group
//	timers    empty       time, group key    further timers, see timers.go and ends.go
//	starts    empty       start, group key   empty; one for each session, if Config.Starts is set
//	pending   group key                      empty; the group has changes that have not been emitted
//	emitted   empty                          Config.Output, if the rows of all groups have been emitted with it
//
//	session   the common accumulators, and each part
//	part      source, [first, last - first], the ordered accumulators
type spaces struct {
	entries          keyed.Map
	earlier, starts  *keyed.Multimap
	timers           timers
	pending, emitted keyed.Map
}

// Spaces implements dataflow.Keyed.
func (a *Aggregate) Spaces() []*keyed.Space {
	return append([]*keyed.Space{
		&a.entries.Space, &a.earlier.Space, &a.timers.blocks.Space, &a.starts.Space, &a.pending.Space, &a.emitted.Space,
	}, a.stored.Spaces()...)
}

func (a *Aggregate) appendGroup(dst []byte, g *group) []byte {
	if dst = append(dst, 0); g.shown {
		dst[len(dst)-1] = 1
	}
	if a.ttl > 0 {
		dst = appendTime(binary.AppendUvarint(dst, g.earlier), g.end)
	}
	return a.appendSession(dst, &g.session)
}

func (a *Aggregate) decodeGroup(g *group, value []byte) {
	r := entry.Reader{Src: value}
	g.exists, g.size, g.shown = true, uint32(len(value)), r.Byte() == 1
	if a.ttl > 0 {
		g.earlier, _ = r.Uvarint(), readTime(&r)
	}
	a.decodeSession(&g.session, &r)
}

// endOfOnlySession reads the entry of a group with a time to live. only is false unless the group has one session.
func endOfOnlySession(value []byte) (end dataflow.Time, only bool) {
	r := entry.Reader{Src: value}
	_, earlier, end := r.Byte(), r.Uvarint(), readTime(&r)
	return end, earlier == 0 && !r.Bad
}

func (a *Aggregate) appendSession(dst []byte, s *session) []byte {
	dst = a.stored.Encode(dst, s.common, true)
	for i := range s.parts {
		p := &s.parts[i]
		if dst = binary.AppendUvarint(dst, uint64(p.source)); a.ttl > 0 {
			dst = binary.AppendUvarint(appendTime(dst, p.first), uint64(p.last-p.first))
		}
		if a.ordered {
			dst = a.stored.Encode(dst, a.slotOf(p), false)
		}
	}
	return dst
}

// decodeSession fills an empty session. It sets a.err if the entry is damaged.
func (a *Aggregate) decodeSession(s *session, r *entry.Reader) {
	if a.ttl > 0 {
		s.start, s.end = dataflow.MaxTime, dataflow.MinTime
	}
	var err error
	r.Src, err = a.stored.Decode(r.Src, s.common, true)
	for len(r.Src) > 0 && !r.Bad {
		p := a.newPart(uint32(r.Uvarint()), 0, 0)
		if a.ttl > 0 {
			p.first = readTime(r)
			p.last = p.first + dataflow.Time(r.Uvarint())
			s.start, s.end = min(s.start, p.first), max(s.end, p.last+a.ttl)
		}
		if s.parts = append(s.parts, p); a.ordered {
			r.Src, err = a.stored.Decode(r.Src, a.slotOf(&p), false)
		}
	}
	if r.Bad || err != nil || len(s.parts) == 0 && (a.ordered || a.ttl > 0) {
		a.err = fmt.Errorf("the state of a group: %w", entry.ErrDamaged)
	}
}

func (a *Aggregate) newPart(source uint32, first, last dataflow.Time) part {
	p := part{source: source, first: first, last: last}
	if a.parts++; a.ordered {
		p.slot = a.newSlot()
	}
	return p
}

func appendTime(dst []byte, t dataflow.Time) []byte { return binary.AppendVarint(dst, int64(t)) }

func readTime(r *entry.Reader) dataflow.Time {
	zigzag := r.Uvarint()
	return dataflow.Time(zigzag>>1) ^ -dataflow.Time(zigzag&1)
}

// timed returns a member that begins with a time. It is valid until the next call.
func (a *Aggregate) timed(t dataflow.Time, key []byte) []byte {
	a.Key = append(entry.AppendTime(a.Key[:0], t), key...)
	return a.Key
}

// putEarlier stores a session that spaces.earlier does not have.
func (a *Aggregate) putEarlier(key []byte, s *session) {
	a.Value = a.appendSession(a.Value[:0], s)
	a.earlier.Insert(key, a.timed(s.end, nil), a.Value)
}

func (a *Aggregate) deleteEarlier(key []byte, s *session) { a.earlier.Delete(key, a.timed(s.end, nil)) }

// findEarlier returns the first earlier session of a group that overlaps the times [from, to), nil if there is none.
// The caller has to free it.
func (a *Aggregate) findEarlier(key []byte, from, to dataflow.Time) *session {
	for _, value := range a.earlier.Scan(key, a.timed(from+1, nil)) {
		s := a.newSession()
		if a.decodeSession(s, &entry.Reader{Src: value}); s.start < to {
			return s
		}
		a.free(s)
		break
	}
	return nil
}
