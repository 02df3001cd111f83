package running

import (
	"encoding/binary"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// The state of an Aggregate is in these spaces, followed by those of aggregates.Stored. A time in a member is 8 bytes,
// see entry.AppendTime. Numbers in values are varints. Fields in brackets only exist with a time to live.
//
//	          key         member             value
//	entries   group key                      u8 flags, [number of earlier sessions, end], the newest session, hash
//	earlier   group key   end                a session that is not the newest of its group
//	timers    empty       time, group key    further timers, see timers.go and ends.go
//	starts    key group   start, group key   empty; one for each session, if Config.Starts is set
//	pending   group key                      empty; the group has changes that have not been emitted
//	emitted   empty                          Config.Output, if the rows of all groups have been emitted with it
//
//	flags     shown in the lowest bit; in the others, aggregates.List.Edit when the group's sessions were written
//	session   the common accumulators, and each part
//	part      source, [first, last - first], the ordered accumulators
//	hash      hashMark and u64, see group.written; absent if that is 0
type spaces struct {
	entries         keyed.Map
	earlier, starts *keyed.Multimap
	timers          timers // not divided
	pending         keyed.Map
	emitted         keyed.Map // not divided
}

// Spaces implements dataflow.Keyed.
func (a *Aggregate) Spaces() []*keyed.Space {
	return append([]*keyed.Space{
		&a.entries.Space, &a.earlier.Space, &a.timers.blocks.Space, &a.starts.Space, &a.pending.Space, &a.emitted.Space,
	}, a.root.Spaces()...)
}

func (o *owner) appendGroup(dst []byte, g *group) []byte {
	dst = append(dst, byte(o.List.Edit()<<1))
	if g.shown {
		dst[len(dst)-1] |= 1
	}
	if o.ttl > 0 {
		dst = appendTime(binary.AppendUvarint(dst, g.earlier), g.end)
	}
	dst = o.appendSession(dst, &g.session)
	if g.written != 0 {
		dst = binary.BigEndian.AppendUint64(append(dst, hashMark...), g.written)
	}
	return dst
}

// hashMark cannot begin a part, because the shortest form of this uvarint has one byte.
const hashMark = "\x80\x00"

// isHash reports whether the rest of an entry is its hash.
func isHash(rest []byte) bool {
	return len(rest) == len(hashMark)+8 && string(rest[:len(hashMark)]) == hashMark
}

// decodeGroup fills an empty group, and returns the edit with which its sessions were written.
func (o *owner) decodeGroup(g *group, value []byte) (edit int) {
	r := entry.Reader{Src: value}
	flags := r.Byte()
	g.exists, g.size, g.shown, edit = true, uint32(len(value)), flags&1 == 1, int(flags>>1)
	g.shown = g.shown || edit < o.markedSince
	if o.ttl > 0 {
		g.earlier, _ = r.Uvarint(), readTime(&r)
	}
	o.decodeSession(&g.session, &r, edit)
	if isHash(r.Src) {
		g.written = binary.BigEndian.Uint64(r.Src[len(hashMark):])
	}
	return edit
}

// renewEarlier writes the earlier sessions of a group again, with the places that were added after an edit. They do not
// note their own edit, so the entry of the group has to be written in the same flush.
func (o *owner) renewEarlier(key []byte, edit int) {
	for s := o.earlierAfter(key, dataflow.MinTime, edit); s != nil; {
		end := s.end
		if o.err != nil {
			o.free(s)
			return
		}
		o.deleteEarlier(key, s)
		o.putEarlier(key, s)
		o.free(s)
		s = o.earlierAfter(key, end, edit)
	}
}

// endOfOnlySession reads the entry of a group with a time to live. only is false unless the group has one session.
func endOfOnlySession(value []byte) (end dataflow.Time, only bool) {
	r := entry.Reader{Src: value}
	_, earlier, end := r.Byte(), r.Uvarint(), readTime(&r)
	return end, earlier == 0 && !r.Bad
}

func (o *owner) appendSession(dst []byte, s *session) []byte {
	dst = o.stored.Encode(dst, s.common, true)
	for i := range s.parts {
		p := &s.parts[i]
		dst = binary.AppendUvarint(dst, uint64(p.source))
		if o.ttl > 0 {
			dst = binary.AppendUvarint(appendTime(dst, p.first), uint64(p.last-p.first))
		}
		if o.ordered {
			dst = o.stored.Encode(dst, o.slotOf(p), false)
		}
	}
	return dst
}

// decodeSession fills an empty session from an entry that was written with the given edit. It sets o.err if the entry
// is damaged.
func (o *owner) decodeSession(s *session, r *entry.Reader, edit int) {
	if o.ttl > 0 {
		s.start, s.end = dataflow.MaxTime, dataflow.MinTime
	}
	var err error
	r.Src, err = o.stored.Decode(r.Src, s.common, true, edit)
	for len(r.Src) > 0 && !r.Bad && !isHash(r.Src) {
		p := o.newPart(uint32(r.Uvarint()), 0, 0)
		if o.ttl > 0 {
			p.first = readTime(r)
			p.last = p.first + dataflow.Time(r.Uvarint())
			s.start, s.end = min(s.start, p.first), max(s.end, p.last+o.ttl)
		}
		s.parts = append(s.parts, p)
		if o.ordered {
			r.Src, err = o.stored.Decode(r.Src, o.slotOf(&p), false, edit)
		}
	}
	if len(s.parts) == 0 && o.ordered && o.ttl == 0 && edit < o.List.Edit() { // all ordered accumulators are newer
		s.parts = append(s.parts, o.newPart(0, 0, 0))
	}
	if r.Bad || err != nil || edit > o.List.Edit() || len(s.parts) == 0 && (o.ordered || o.ttl > 0) {
		o.err = fmt.Errorf("the state of a group: %w", entry.ErrDamaged)
	}
}

func (o *owner) newPart(source uint32, first, last dataflow.Time) part {
	p := part{source: source, first: first, last: last}
	o.parts++
	if o.ordered {
		p.slot = o.newSlot()
	}
	return p
}

func appendTime(dst []byte, t dataflow.Time) []byte { return binary.AppendVarint(dst, int64(t)) }

func readTime(r *entry.Reader) dataflow.Time { return dataflow.Time(r.Varint()) }

// timed returns a member that begins with a time. It is valid until the next call.
func (o *owner) timed(t dataflow.Time, key []byte) []byte {
	o.Key = append(entry.AppendTime(o.Key[:0], t), key...)
	return o.Key
}

// putEarlier stores a session that spaces.earlier does not have.
func (o *owner) putEarlier(key []byte, s *session) {
	o.stored.UseKeyGroup(codecs.KeyHash(key))
	o.Value = o.appendSession(o.Value[:0], s)
	o.earlier.Insert(key, o.timed(s.end, nil), o.Value)
}

func (o *owner) deleteEarlier(key []byte, s *session) { o.earlier.Delete(key, o.timed(s.end, nil)) }

// findEarlier returns the first earlier session of a group that overlaps the times [from, to), nil if there is none.
// The caller has to free it.
func (o *owner) findEarlier(key []byte, from, to dataflow.Time) *session {
	s := o.earlierAfter(key, from, o.List.Edit())
	if s != nil && s.start >= to {
		o.free(s)
		return nil
	}
	return s
}

// earlierAfter returns the first earlier session of a group that ends after t, nil if there is none. edit is that with
// which it was written. The caller has to free it.
func (o *owner) earlierAfter(key []byte, t dataflow.Time, edit int) *session {
	for _, value := range o.earlier.Scan(key, o.timed(t+1, nil)) {
		s := o.newSession()
		o.decodeSession(s, &entry.Reader{Src: value}, edit)
		return s
	}
	return nil
}
