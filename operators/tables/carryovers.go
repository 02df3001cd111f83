package tables

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// carryover is what a Table keeps about a row or a move, see unchanged.go, while another record may need its values or
// bring them. If a row changes its key several times before its values are known, the carryovers form a chain from the
// first move to the row.
type carryover struct {
	t dataflow.Time // append time of the record that made it
	// cells are those with which a move has departed, or those of a displaced row; otherwise nil.
	cells  []byte
	key    []byte        // of the row in the table; not for a move
	wanted []codecs.Path // columns whose values are not certain
	lacks  bool          // the wanted columns are unknown. Otherwise only a record in flight may outdate them
	// donor names the move that will bring the wanted columns, and heir the carryover that waits for this move. A link
	// counts only while each names the other.
	donor, heir string
	arrived     bool // the insertion of a move has been read
}

// carryovers has the carryovers of a table.
type carryovers struct {
	byName  keyed.Map
	lacking *keyed.Multimap // has the names of those for which lacksColumns holds
	bytes   uint64          // sum of their sizes
	expired dataflow.Time   // those before it have been removed, except complete moves

	expiring dataflow.Time // what expired will be at the end of walk; 0 = there is no such walk
	walk     keyed.Walk
}

// The first byte of a carryover's name. The name of the record key follows for a row, see moveName for the others.
const (
	rowCarryover        = 'r'
	moveCarryover       = 'm'
	loggedMoveCarryover = 'l' // a move whose position in the log of the database is known
)

const (
	// carryoverMs is how far apart the append times of the two records may be at least. Kafka's producers give up on a
	// record after two minutes.
	carryoverMs = 10 * 60 * 1000
	// spareCarryoverBytes limits the carryovers that are kept although no record may ever need them: displaced rows, of
	// which a key that is not unique has any number, and complete moves.
	spareCarryoverBytes = 8 << 20
)

func rowName(recordKey []byte) string { return string(rune(rowCarryover)) + string(recordKey) }

func (all *carryovers) hasRoom() bool { return all.bytes < spareCarryoverBytes }

// carryover returns a copy of the carryover of a name, or an empty one for a record with the append time now.
func (t *Table) carryover(name string, now dataflow.Time) carryover {
	if h := t.carryovers.get(name); h != nil {
		return *h
	}
	return carryover{t: now}
}

// setRow stores the carryover of a row if it is still needed.
func (t *Table) setRow(name string, h carryover) {
	if len(h.wanted) == 0 && h.cells == nil {
		t.carryovers.set(name, nil)
		return
	}
	t.carryovers.set(name, &h)
}

// setMove stores the carryover of a move if it is still needed. A complete move whose values a row has taken stays for
// a while, because the connector may repeat it when those values are no longer in the table.
func (t *Table) setMove(name string, h carryover) {
	complete := h.arrived && h.cells != nil && (len(h.wanted) == 0 || h.donor == "")
	if complete && (name[0] != loggedMoveCarryover || h.heir == "" || !t.carryovers.hasRoom()) {
		t.carryovers.set(name, nil)
		return
	}
	t.carryovers.set(name, &h)
}

// get returns a copy of the carryover of a name, or nil.
func (all *carryovers) get(name string) *carryover {
	if all.byName.Len() == 0 || name == "" {
		return nil
	}
	value, found := all.byName.Get([]byte(name))
	if !found {
		return nil
	}
	h, _ := readCarryover(value)
	return h
}

// set replaces the carryover of a name, or removes it if h is nil.
func (all *carryovers) set(name string, h *carryover) {
	old := all.get(name)
	if old == nil && h == nil {
		return
	}
	key := []byte(name)
	all.bytes += h.size(name) - old.size(name)
	if h == nil {
		all.byName.Delete(key)
	} else {
		all.byName.Put(key, h.appendTo(nil))
	}
	switch was, is := old.lacksColumns(name), h.lacksColumns(name); {
	case is && !was:
		all.lacking.Insert(nil, key, nil)
	case was && !is:
		all.lacking.Delete(nil, key)
	}
}

// size returns what a carryover counts against spareCarryoverBytes; 0 for nil.
func (h *carryover) size(name string) uint64 {
	if h == nil {
		return 0
	}
	return uint64(256 + len(name) + len(h.donor) + len(h.cells) + len(h.heir) + len(h.key) + 64*len(h.wanted))
}

// lacksColumns reports whether a carryover, which may be nil, stands for a row with columns that are null for now.
func (h *carryover) lacksColumns(name string) bool {
	return h != nil && name[0] == rowCarryover && h.lacks && len(h.wanted) > 0
}

// expireCarryovers removes some of the carryovers whose other record can no longer come, and reports whether those were
// all.
func (t *Table) expireCarryovers() (done bool) {
	all := &t.carryovers
	if all.expiring == 0 {
		if all.byName.Len() == 0 || t.reached < 2*carryoverMs {
			return true
		}
		before := t.reached - t.reached%carryoverMs - carryoverMs // moves in steps, so that few calls look at all of them
		if before <= all.expired {
			return true
		}
		all.expiring = before
	}
	done = all.byName.Walk(&all.walk, maxEntries, func(e keyed.Entry) {
		h, _ := readCarryover(e.Value)
		// A complete move stays for one more step, which is the first one after a connector has been down.
		if h.t < all.expired || h.t < all.expiring && (!h.arrived || h.cells == nil) {
			if t.unknownColumns(string(e.Key), h) == nil { // a new snapshot may come at any time
				all.set(string(e.Key), nil)
			}
		}
	})
	if !done {
		return false
	}
	all.expired, all.expiring = all.expiring, 0
	return t.expireCarryovers() // the watermark may have moved on meanwhile
}

// findUnknown sets t.unknown to the columns that some row lacks until a record comes, or to nil if all are complete.
func (t *Table) findUnknown() {
	t.unknown = nil
	if t.carryovers.lacking.Len() == 0 {
		return
	}
	for member := range t.carryovers.lacking.Scan(nil, nil) {
		name := string(member)
		if t.unknown = t.unknownColumns(name, t.carryovers.get(name)); t.unknown != nil {
			return
		}
	}
}

// unknownColumns returns the columns that are null in the table because a carryover has not got their values.
func (t *Table) unknownColumns(name string, h *carryover) []codecs.Path {
	if h.lacksColumns(name) {
		if _, exists := t.rowOf(name, h); exists {
			return h.wanted
		}
	}
	return nil
}

// The flags in the entry of a carryover.
const (
	lacksFlag = 1 << iota
	arrivedFlag
)

func (h *carryover) appendTo(dst []byte) []byte {
	var flags byte
	if h.lacks {
		flags |= lacksFlag
	}
	if h.arrived {
		flags |= arrivedFlag
	}
	dst = append(entry.AppendTime(dst, h.t), flags)
	for _, text := range [][]byte{[]byte(h.donor), []byte(h.heir), h.cells, h.key} {
		dst = entry.AppendSized(dst, text)
	}
	return entry.AppendPaths(dst, h.wanted)
}

// readCarryover decodes a carryover. Its cells and key are views.
func readCarryover(value []byte) (h *carryover, ok bool) {
	r, h := entry.Reader{Src: value}, &carryover{}
	if at := r.Take(8); at != nil {
		h.t = entry.ReadTime(at)
	}
	flags := r.Byte()
	h.lacks, h.arrived = flags&lacksFlag != 0, flags&arrivedFlag != 0
	h.donor, h.heir = string(r.Sized()), string(r.Sized())
	for _, text := range []*[]byte{&h.cells, &h.key} {
		if read := r.Sized(); len(read) > 0 {
			*text = read
		}
	}
	h.wanted = r.Paths()
	return h, !r.Bad
}
