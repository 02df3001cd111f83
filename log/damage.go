package log

import (
	"errors"
	"slices"
	"sort"

	"leat/internal/fault"
)

// Damage is a run of bytes in a sealed segment that begins with an invalid frame, and the records that belong there.
type Damage struct {
	File     string
	Pos, End int64  // the bytes
	From, To Offset // the records

	segment       Offset
	rewritten     bool      // the segment is
	before, after RaftIndex // lower and upper bound for the raft indexes of the frames; the last one has the upper one
}

// maxRepairs is how many damaged places one read may repair.
const maxRepairs = 100

var errDamaged = errors.New("the damage could not be repaired")

// repair calls Options.Repair for the damage at a position of a segment. It returns nil if the frames there are valid
// afterwards. Otherwise it also returns what is damaged, if it can tell.
//
// It seals a damaged active segment first. So no SyncPoint that is taken from then on is within the damage, and later
// records can be read without passing it.
func (p *Partition) repair(segment Offset, pos int64) (*Damage, error) {
	p.repairing.Lock()
	defer p.repairing.Unlock()
	d, err := p.findDamage(segment, pos)
	if err != nil || d == nil {
		return nil, err
	}
	if segment == p.layout.activeBase() {
		if err := p.Seal(); err != nil {
			return d, err
		}
		if d, err = p.findDamage(segment, pos); err != nil || d == nil {
			return nil, err
		}
	}
	if p.options.Repair == nil {
		return d, errDamaged
	}
	if d.rewritten || p.exchanging == segment {
		if d, _, err = p.layout.inspect(segment); err != nil {
			return nil, err
		}
		return d, p.options.Repair(*d, func(frames []byte) error { return p.exchange(d, frames) })
	}
	return d, p.options.Repair(*d, func(frames []byte) error {
		err := p.fill(d, frames)
		if errors.Is(err, errMisfit) {
			p.exchanging = segment // by the next attempt, which needs more frames
		}
		return err
	})
}

// errMisfit means that the records of another replica do not fit in the place of the damage.
var errMisfit = errors.New("the records do not fit")

// Seal begins a new segment.
func (p *Partition) Seal() error {
	p.writer.Lock()
	defer p.writer.Unlock()
	p.layout.mu.Lock()
	err := p.writable()
	p.layout.mu.Unlock()
	if err != nil {
		return err
	}
	if err = p.roll(); err == nil || errors.Is(err, errNotBegun) {
		return err
	}
	return p.fail(err)
}

// findDamage verifies the frames around a position where a read has found damage. It returns nil if they are valid. The
// damage ends with the next index entry that leads to a valid frame, or with the segment.
func (p *Partition) findDamage(segment Offset, pos int64) (*Damage, error) {
	d, x, err := p.layout.inspect(segment)
	if err != nil {
		return nil, err
	}
	file := p.handles.file(d.File, false)
	defer func() { _ = file.Close() }() // only read
	from := func(i int) *scanner {
		if i < 0 {
			return &scanner{file: file, pos: d.Pos, end: d.End, next: d.From, raftIndex: d.before, chunk: probeChunk}
		}
		e := x.entries[i]
		return &scanner{
			file: file, pos: int64(e.pos), end: d.End, next: x.offset(i), raftIndex: e.raftIndex, chunk: probeChunk,
			indexed: true,
		}
	}
	next := sort.Search(len(x.entries), func(i int) bool { return int64(x.entries[i].pos) > pos })
	scan, first := from(next-1), next > 1
	for {
		_, err := scan.frame()
		var broken *badFrame
		switch {
		case err == nil && scan.pos > pos:
			return nil, nil
		case err == nil:
			first = false
			continue
		case errors.As(err, &broken) && first: // the index entry may be wrong
			scan, first = from(-1), false
			continue
		case !errors.As(err, &broken):
			return nil, err
		}
		break
	}
	d.Pos, d.From, d.before = scan.pos, scan.next, scan.raftIndex
	for ; next < len(x.entries); next++ {
		if _, err := from(next).frame(); err == nil {
			d.End, d.To, d.after = int64(x.entries[next].pos), x.offset(next), x.entries[next].raftIndex
			break
		}
	}
	return d, nil
}

// inspect returns a whole segment as a Damage, and its index.
func (l *layout) inspect(base Offset) (*Damage, index, error) {
	h, err := l.indexed(base)
	if err != nil {
		return nil, index{}, err
	}
	defer l.handles.release(h)
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.segments, func(s segment) bool { return s.base == base })
	if i < 0 || l.closed {
		return nil, index{}, l.errClosed()
	}
	d := &Damage{
		File: segmentName(l.handles.dir, base), Pos: segmentHeaderBytes, End: l.segments[i].sizeBytes,
		From: base, To: l.next, segment: base, before: l.segments[i].raftIndex, after: l.raftIndex,
		rewritten: l.segments[i].rewritten,
	}
	if i+1 < len(l.segments) {
		d.To, d.after = l.segments[i+1].base, l.segments[i+1].raftIndex
	}
	return d, *h.index, nil
}

// indexed returns the handle of a segment with a new reference.
func (l *layout) indexed(segment Offset) (*handle, error) {
	l.mu.Lock()
	if l.active != nil && l.active.base == segment {
		defer l.mu.Unlock()
		l.handles.retain(l.active)
		return l.active, nil
	}
	for _, s := range l.segments {
		if s.base == segment && !l.closed {
			l.mu.Unlock()
			return l.handles.acquire(s)
		}
	}
	defer l.mu.Unlock()
	return nil, l.errClosed()
}

// fill writes frames with the records of a damaged place, in place and durably. If a crash interrupts it, the place is
// still damaged.
func (p *Partition) fill(d *Damage, frames []byte) error {
	data, timeMs, err := d.arrange(frames)
	if err != nil {
		return err
	}
	if err := overwrite(p.options.FS, d.File, data, d.Pos); err != nil {
		return err
	}
	p.handles.drop(d.segment) // its index may have ended at the damage
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	for i := range p.layout.segments {
		if s := &p.layout.segments[i]; s.base == d.segment {
			s.maxTimeMs = max(s.maxTimeMs, timeMs)
		}
	}
	return nil
}

// overwrite repairs a part of a segment, durably.
func overwrite(files FS, name string, data []byte, pos int64) error {
	f, err := openSegment(files, name)
	if err != nil {
		return diskError(err, "open", name)
	}
	if err = errors.Join(f.overwrite(data, pos), f.Close()); err != nil {
		return diskError(err, "repair", name)
	}
	return nil
}

// piece is a frame with its records.
type piece struct {
	frame
	records Block
}

// arrange returns frames with exactly the records and the length of the damage, and the latest append time. A replica
// that was restored from a snapshot has the same records in fewer frames, so frames are joined or divided as needed.
func (d *Damage) arrange(frames []byte) (data []byte, timeMs int64, err error) {
	pieces, err := d.pieces(frames)
	if err != nil {
		return nil, 0, err
	}
	payload := int64(0)
	for i := range pieces {
		payload += int64(len(pieces[i].records.Bytes))
	}
	room := d.End - d.Pos - payload
	if pieces, err = resize(pieces, int(room/frameHeaderBytes)); err != nil || room%frameHeaderBytes != 0 {
		return nil, 0, fault.New(fault.Corrupt, "corrupt", "%w: those from %d to %d have to fill bytes %d to %d of %s",
			errMisfit, d.From, d.To, d.Pos, d.End, d.File)
	}
	timeMs, next, raftIndex := noTime, d.From, d.before
	for i := range pieces {
		f := pieces[i].frame
		raftIndex = min(max(raftIndex, f.raftIndex), d.after)
		if i == len(pieces)-1 {
			raftIndex = d.after
		}
		f.base, f.raftIndex, f.count = next, raftIndex, pieces[i].records.Count
		f.size = frameHeaderBytes + len(pieces[i].records.Bytes)
		f.headers, f.packed = pieces[i].records.Headers, pieces[i].records.Packed
		next, timeMs = f.end(), max(timeMs, f.timeMs)
		var header [frameHeaderBytes]byte
		putFrameHeader(&header, f, []Block{pieces[i].records})
		data = append(append(data, header[:]...), pieces[i].records.Bytes...)
	}
	return data, timeMs, nil
}

// StoredFrames returns frames that another replica has stored, from the one with the record from on.
func StoredFrames(stored []byte, from Offset) (Frames, error) {
	frames := Frames{buf: stored, end: len(stored), from: from, next: from}
	for at := 0; at < len(stored); {
		base := frames.next
		if at == 0 && len(stored) >= frameHeaderBytes {
			base = min(from, decodeFrame(stored).base)
		}
		f, need, err := checkFrame(stored[at:], int64(len(stored)-at), base, 0)
		if err != nil || need > 0 {
			return Frames{}, corruptRecords("the frames of the other replica are invalid: %w", err)
		}
		frames.next = f.end()
		at += f.size
	}
	return frames, nil
}

// pieces verifies frames and returns them without the records outside of the damage.
func (d *Damage) pieces(frames []byte) (all []piece, err error) {
	if _, err := StoredFrames(frames, d.From); err != nil {
		return nil, err
	}
	next := d.From
	for len(frames) > 0 && next < d.To {
		f := decodeFrame(frames)
		if f.base > next {
			return nil, fault.New(fault.Corrupt, "corrupt", "%w: the other replica has compacted the partition", errMisfit)
		}
		records := f.block(frames[frameHeaderBytes:f.size])
		frames = frames[f.size:]
		if f.end() <= d.From {
			continue
		}
		if f.base < next {
			if records, err = records.After(int(next - f.base)); err != nil {
				return nil, err
			}
		}
		if f.end() > d.To {
			if records, _, err = records.divide(int(d.To - next)); err != nil {
				return nil, err
			}
			if next+Offset(records.Count) > d.To {
				return nil, fault.New(fault.Corrupt, "corrupt", "%w: the damage ends within a packed batch", errMisfit)
			}
		}
		next += Offset(records.Count)
		all = append(all, piece{f, records})
	}
	if next != d.To {
		return nil, fault.New(fault.Unavailable, "not_ready", "the other replica has records up to %d, not %d", next, d.To)
	}
	return all, nil
}

// divide returns the first n records, and the rest. The first part is longer if it would end within a packed batch.
func (b Block) divide(n int) (first, rest Block, err error) {
	c := b.Records(0, 0)
	for more := true; more && c.offset < Offset(n); {
		more = c.step()
	}
	first, rest = b, b
	size := len(b.Bytes) - len(c.rest)
	first.Bytes, first.Count, rest.Bytes, rest.Count = b.Bytes[:size:size], b.Count-c.left, c.rest, c.left
	return first, rest, c.Err()
}

// resize joins neighbours with the same time, or divides pieces with several records, until there are n.
func resize(pieces []piece, n int) ([]piece, error) {
	for i := 1; i < len(pieces) && len(pieces) > n; {
		if pieces[i-1].timeMs != pieces[i].timeMs {
			i++
			continue
		}
		var joined Block
		joined.Append(&pieces[i-1].records)
		joined.Append(&pieces[i].records)
		pieces[i].records = joined
		pieces = append(pieces[:i-1], pieces[i:]...)
	}
	for i := 0; i < len(pieces) && len(pieces) < n; i++ {
		for pieces[i].records.Count > 1 && len(pieces) < n {
			first, rest, err := pieces[i].records.divide(1)
			if err != nil {
				return nil, err
			}
			if rest.Count == 0 {
				break
			}
			whole := pieces[i]
			pieces[i].records = rest
			pieces = append(pieces[:i], append([]piece{{whole.frame, first}}, pieces[i:]...)...)
			i++
		}
	}
	if len(pieces) != n {
		return nil, errDamaged
	}
	return pieces, nil
}
