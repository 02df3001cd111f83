// Package latest keeps the latest row of each group of a query, in an order. It reads the records of the result log,
// and answers pages of rows from memory.
package latest

import (
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/tidwall/btree"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/queries/output"
)

// Options say which rows are kept, and how.
type Options struct {
	By         *codecs.Path // leads to the value by which rows are sorted; nil = by group
	Descending bool
	After      Place  // only rows after this place are kept
	Window     *int64 // only rows of the window with this start are kept; nil = the latest row of any window
	// Windows is true if a row may be withdrawn so that the row of another window is the latest one of its group. Then
	// After has to be zero, and Window nil.
	Windows bool
	// MaxBytes limits the memory. Rows at the end that do not fit are left out, but never the first MinRows, unless
	// these are more than a page can have. With Windows, no rows are kept if they do not all fit.
	MaxBytes int
	MinRows  int
}

// Rows are the latest rows of groups, in order. Not safe for concurrent use.
type Rows struct {
	options Options
	groups  map[string]*group
	// sorted has all groups. It is nil while many rows are added, and made when it is needed.
	sorted *btree.BTreeG[*group]
	bytes  int   // approximate memory
	older  int   // number of rows in group.older
	kept   int   // older after the last Prune
	end    Place // rows after it are left out; zero = none are
	full   bool  // see Full

	decoder *jsoncodec.Decoder // nil = by group
	columns codecs.Columns
	changes []change
	values  [][]byte
	key     []byte
}

// group has the latest row of a group.
type group struct {
	key string
	row
	older []row // with Options.Windows: the latest rows of other windows, the newest last
}

type row struct {
	start int64  // of the window, MinInt64 without windows
	by    string // canonical key of the value by which it is sorted
	text  string // JSON
}

func (g *group) place() Place { return Place{g.by, g.key} }

// change is a record of the result log.
type change struct {
	group     []byte
	start     int64
	withdrawn bool
}

const (
	// groupBytes is the memory for a group besides its texts: a group, its element of the map and of the tree, and the
	// unused ends of allocations. rowBytes is that of an older row.
	groupBytes = 170
	rowBytes   = 60
	// maxPageBytes is the memory of rows at which a page ends before its limit.
	maxPageBytes = 16 << 20
)

// New returns an empty set of rows.
func New(o Options) *Rows {
	r := &Rows{options: o, groups: map[string]*group{}}
	if o.By != nil {
		r.decoder = jsoncodec.New([]codecs.Path{*o.By})
	}
	return r
}

// Bytes returns approximately how much memory the rows take.
func (r *Rows) Bytes() int { return r.bytes }

// Full reports whether the rows do not fit into the memory. Then none are kept, and Page finds none. This happens only
// with Options.Windows.
func (r *Rows) Full() bool { return r.full }

// Expect says how many records are about to be added. Adding many is faster if the rows are sorted afterwards.
func (r *Rows) Expect(records int) {
	if records > len(r.groups) && r.end == (Place{}) {
		r.sorted = nil
	}
}

// Add adds records of grouped rows, which must follow those added before. Adding records again, up to the last one, has
// no effect. The values and keys are not kept.
func (r *Rows) Add(values, keys [][]byte) {
	if r.full {
		return
	}
	r.changes, r.values = r.changes[:0], r.values[:0]
	for i, key := range keys {
		window, group, ok := output.GroupOf(key)
		start := int64(math.MinInt64)
		if window.Kind == codecs.Int {
			start = window.Int()
		}
		if !ok || r.options.Window != nil && start != *r.options.Window {
			continue
		}
		r.changes = append(r.changes, change{shortGroup(group), start, output.IsWithdrawal(key)})
		r.values = append(r.values, output.Readable(values[i]))
	}
	if r.decoder != nil {
		r.decoder.Decode(r.values, &r.columns) // a row that is not an object has no value
	}
	for i, c := range r.changes {
		if c.withdrawn {
			r.withdraw(c)
		} else {
			r.put(c, r.by(i), r.values[i])
		}
	}
	if r.bytes > r.options.MaxBytes {
		r.shrink()
	}
}

// by returns the canonical key of the value by which a row of the current records is sorted.
func (r *Rows) by(i int) []byte {
	if r.decoder == nil {
		return []byte(null)
	}
	r.key = codecs.AppendKey(r.key[:0], r.columns.Cols[0].Value(i))
	return shortValue(r.key)
}

func (r *Rows) put(c change, by, text []byte) {
	g := r.groups[string(c.group)]
	if r.leavesOut(by, c.group) {
		if g != nil {
			r.remove(g)
		}
		return
	}
	if g == nil {
		g = &group{key: string(c.group), row: row{start: c.start, by: r.text(by), text: string(text)}}
		r.groups[g.key] = g
		r.bytes += groupBytes + len(g.key) + len(g.by) + len(g.text)
		r.link(g)
		return
	}
	if r.options.Windows && g.start != c.start {
		r.drop(g, c.start)
		g.older = append(g.older, g.row)
		r.older++
		r.bytes += rowBytes + len(g.by) + len(g.text)
	}
	next := row{start: c.start, by: g.by, text: string(text)}
	if g.by != string(by) {
		next.by = r.text(by)
	}
	r.replace(g, next)
}

// leavesOut reports whether a row is not kept because of its place.
func (r *Rows) leavesOut(by, group []byte) bool {
	if r.options.After == (Place{}) && r.end == (Place{}) {
		return false
	}
	p := Place{string(by), string(group)}
	return r.compare(p, r.options.After) <= 0 || r.end != (Place{}) && r.compare(p, r.end) > 0
}

func (r *Rows) compare(a, b Place) int { return a.compare(b, r.options.Descending) }

// text returns a canonical key as a string.
func (r *Rows) text(by []byte) string {
	if string(by) == null {
		return null
	}
	return string(by)
}

// replace replaces the latest row of a group.
func (r *Rows) replace(g *group, next row) {
	r.bytes += len(next.by) + len(next.text) - len(g.by) - len(g.text)
	if g.by == next.by {
		g.row = next
		return
	}
	r.unlink(g)
	g.row = next
	r.link(g)
}

// withdraw removes the row of a window. If it is the latest one of its group, the one before takes its place.
func (r *Rows) withdraw(c change) {
	g := r.groups[string(c.group)]
	switch {
	case g == nil:
	case g.start != c.start:
		r.drop(g, c.start)
	case len(g.older) == 0:
		r.remove(g)
	default:
		last := g.older[len(g.older)-1]
		r.drop(g, last.start)
		r.replace(g, last)
	}
}

// drop removes the older row of a window.
func (r *Rows) drop(g *group, start int64) {
	r.dropIf(g, func(old row) bool { return old.start == start })
}

func (r *Rows) dropIf(g *group, gone func(row) bool) {
	g.older = slices.DeleteFunc(g.older, func(old row) bool {
		if !gone(old) {
			return false
		}
		r.older--
		r.bytes -= rowBytes + len(old.by) + len(old.text)
		return true
	})
}

func (r *Rows) remove(g *group) {
	r.dropIf(g, func(row) bool { return true })
	r.bytes -= groupBytes + len(g.key) + len(g.by) + len(g.text)
	r.unlink(g)
	delete(r.groups, g.key)
}

func (r *Rows) link(g *group) {
	if r.sorted != nil {
		r.sorted.Set(g)
	}
}

func (r *Rows) unlink(g *group) {
	if r.sorted != nil {
		r.sorted.Delete(g)
	}
}

// Prune frees the memory of older rows that cannot become the latest ones. Windows that start before closed have
// closed, except the last session of a group, and all withdrawals of their rows must have been added.
func (r *Rows) Prune(closed int64) {
	if r.older <= 2*r.kept+len(r.groups)/8 {
		return
	}
	for _, g := range r.groups {
		left := 0 // rows of closed windows
		for _, old := range g.older {
			if old.start < closed {
				left++
			}
		}
		r.dropIf(g, func(old row) bool {
			if old.start >= closed {
				return false
			}
			left--
			return left >= 2
		})
	}
	r.kept = r.older
}

// sort makes sorted if it is missing.
func (r *Rows) sort() {
	if r.sorted != nil {
		return
	}
	all := slices.SortedFunc(maps.Values(r.groups), func(a, b *group) int { return r.compare(a.place(), b.place()) })
	r.sorted = btree.NewBTreeGOptions(func(a, b *group) bool { return r.compare(a.place(), b.place()) < 0 },
		btree.Options{NoLocks: true})
	for _, g := range all {
		r.sorted.Load(g)
	}
}

// shrink leaves out the last rows, so that the others take 7/8 of the memory.
func (r *Rows) shrink() {
	if r.options.Windows {
		*r = Rows{options: r.options, full: true}
		return
	}
	r.sort()
	for r.bytes > r.options.MaxBytes/8*7 && (len(r.groups) > r.options.MinRows || r.bytes > 2*maxPageBytes) {
		last, _ := r.sorted.Max()
		r.remove(last)
		if last, ok := r.sorted.Max(); ok {
			r.end = last.place()
		}
	}
}

// Page returns the first rows after a place, and the place of the last one; the zero Place if no row follows it. ok is
// false if some of these rows may have been left out.
func (r *Rows) Page(after Place, limit int) (rows []json.RawMessage, next Place, ok bool) {
	if r.full || r.compare(after, r.options.After) < 0 {
		return nil, Place{}, false
	}
	r.sort()
	more, size := false, 0
	r.sorted.Ascend(&group{key: after.Group, row: row{by: after.By}}, func(g *group) bool {
		if g.place() == after {
			return true
		}
		if more = len(rows) == limit || size >= maxPageBytes; !more {
			rows, next = append(rows, json.RawMessage(g.text)), g.place()
			size += groupBytes + len(g.key) + len(g.by) + len(g.text)
		}
		return !more
	})
	if !more {
		next = Place{}
	}
	return rows, next, more || r.end == (Place{})
}
