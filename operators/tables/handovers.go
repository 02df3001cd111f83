package tables

import (
	"bytes"
	"maps"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// handover is what a Table keeps about a row or a move, see unchanged.go, while another record may need its values or
// bring them. If a row changes its key several times before its values are known, the handovers form a chain from the
// first move to the row.
type handover struct {
	t dataflow.Time // append time of the record that made it
	// cells are those with which a move has departed, or those of a displaced row; otherwise nil.
	cells  []byte
	key    []byte        // of the row in the table; not for a move
	wanted []codecs.Path // columns whose values are not certain
	lacks  bool          // the wanted columns are null. Otherwise they have values that may be outdated
	// source names the move that will bring the wanted columns, and heir the handover that waits for this move. A link
	// counts only while each names the other.
	source, heir string
	arrived      bool // the insertion of a move has been read
}

// handovers has the handovers of a table.
type handovers struct {
	byName  map[string]*handover
	unsaved map[string]struct{}
	bytes   int64
	expired dataflow.Time // those before it have been removed, except complete moves
}

// The first byte of a handover's name. The name of the record key follows for a row, see moveName for the others.
const (
	rowHandover        = 'r'
	moveHandover       = 'm'
	loggedMoveHandover = 'l' // a move whose position in the log of the database is known
)

const (
	handoverEntry = 'h'
	// handoverMs is how far apart the append times of the two records may be at least. Kafka's producers give up on a
	// record after two minutes.
	handoverMs = 10 * 60 * 1000
	// spareHandoverBytes limits the handovers that are kept although no record may ever need them: displaced rows, of
	// which a key that is not unique has any number, and complete moves.
	spareHandoverBytes = 8 << 20
)

func rowName(recordKey []byte) string { return string(rune(rowHandover)) + string(recordKey) }

func (all *handovers) hasRoom() bool { return all.bytes < spareHandoverBytes }

// handover returns a copy of the handover of a name, or an empty one for a record with the append time now.
func (t *Table) handover(name string, now dataflow.Time) handover {
	if h := t.handovers.byName[name]; h != nil {
		return *h
	}
	return handover{t: now}
}

// setRow stores the handover of a row if it is still needed.
func (t *Table) setRow(name string, h handover) {
	if len(h.wanted) == 0 && h.cells == nil {
		t.setHandover(name, nil)
		return
	}
	t.setHandover(name, &h)
}

// setMove stores the handover of a move if it is still needed. A complete move whose values a row has taken stays for a
// while, because the connector may repeat it when those values are no longer in the table.
func (t *Table) setMove(name string, h handover) {
	complete := h.arrived && h.cells != nil && (len(h.wanted) == 0 || h.source == "")
	if complete && (name[0] != loggedMoveHandover || h.heir == "" || !t.handovers.hasRoom()) {
		t.setHandover(name, nil)
		return
	}
	t.setHandover(name, &h)
}

// setHandover replaces the handover of a name, or removes it if h is nil. A handover does not change once it is set.
func (t *Table) setHandover(name string, h *handover) {
	all := &t.handovers
	if h == nil && all.byName[name] == nil {
		return
	}
	if all.byName == nil {
		all.byName, all.unsaved = map[string]*handover{}, map[string]struct{}{}
	}
	size := func(h *handover) int64 {
		if h == nil {
			return 0
		}
		return int64(256 + len(name) + len(h.source) + len(h.cells) + len(h.heir) + len(h.key) + 64*len(h.wanted))
	}
	growth := size(h) - size(all.byName[name])
	t.bytes, all.bytes, t.changed = t.bytes+growth, all.bytes+growth, t.changed+size(h)
	if all.unsaved[name] = struct{}{}; h == nil {
		delete(all.byName, name)
	} else {
		all.byName[name] = h
	}
}

// expireHandovers removes the handovers whose other record can no longer come.
func (t *Table) expireHandovers() {
	if len(t.handovers.byName) == 0 || t.reached < 2*handoverMs {
		return
	}
	before := t.reached - t.reached%handoverMs - handoverMs // moves in steps, so that few calls look at all of them
	last := t.handovers.expired
	if before == last {
		return
	}
	t.handovers.expired = before
	for name, h := range t.handovers.byName {
		// A complete move stays for one more step, which is the first one after a connector has been down.
		if h.t < last || h.t < before && (!h.arrived || h.cells == nil) {
			t.warnings.addUnknown(t.Topic, t.unknownColumns(name, h))
			t.setHandover(name, nil)
		}
	}
}

// unknownColumns returns the columns that are null in the table because a handover has not got their values.
func (t *Table) unknownColumns(name string, h *handover) []codecs.Path {
	if h.lacks {
		if _, exists := t.rowOf(name, h); exists {
			return h.wanted
		}
	}
	return nil
}

func (all *handovers) snapshot(w *dataflow.StateWriter) {
	names := maps.Keys(all.unsaved)
	if w.Full {
		names = maps.Keys(all.byName)
	}
	for _, name := range slices.Sorted(names) {
		key := append([]byte{handoverEntry}, name...)
		if h := all.byName[name]; h != nil {
			w.Put(0, key, h.appendTo(nil))
		} else {
			w.Delete(0, key)
		}
	}
	clear(all.unsaved)
}

// The flags in the entry of a handover.
const (
	lacksFlag = 1 << iota
	arrivedFlag
)

func (h *handover) appendTo(dst []byte) []byte {
	var flags byte
	if h.lacks {
		flags |= lacksFlag
	}
	if h.arrived {
		flags |= arrivedFlag
	}
	dst = append(entry.AppendTime(dst, h.t), flags)
	for _, text := range [][]byte{[]byte(h.source), []byte(h.heir), h.cells, h.key} {
		dst = entry.AppendSized(dst, text)
	}
	return entry.AppendPaths(dst, h.wanted)
}

func (t *Table) restoreHandover(e dataflow.StateEntry) error {
	name := string(e.Key[1:])
	defer func() { delete(t.handovers.unsaved, name); t.changed = 0 }()
	if e.Deleted {
		t.setHandover(name, nil)
		return nil
	}
	r := entry.Reader{Src: bytes.Clone(e.Value)}
	h := &handover{}
	if at := r.Take(8); at != nil {
		h.t = entry.ReadTime(at)
	}
	flags := r.Byte()
	h.lacks, h.arrived = flags&lacksFlag != 0, flags&arrivedFlag != 0
	h.source, h.heir = string(r.Sized()), string(r.Sized())
	for _, text := range []*[]byte{&h.cells, &h.key} {
		if read := r.Sized(); len(read) > 0 {
			*text = read
		}
	}
	h.wanted = r.Paths()
	if r.Bad || name == "" || !t.isRow(h.cells) {
		return entry.ErrDamaged
	}
	t.setHandover(name, h)
	return nil
}
