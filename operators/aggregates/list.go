// Package aggregates has the aggregate functions of queries, and the partial results of groups.
package aggregates

import (
	"fmt"
	"slices"
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
)

// layout is the number of words and bags in a slot.
type layout struct{ words, bags int }

// List has the compiled aggregates of a query. It is not safe for concurrent use, except for Evaluate and Add.
// See Fork.
type List struct {
	all   []accumulator
	size  layout
	table bool // the last aggregate counts the rows of a group, and has no result

	results []int // the index of the accumulator for each result
	ofKeys  []int // the indexes of the accumulators with Spec.OfKey

	edit        int  // see Edit
	marksMissed bool // the last word of a slot is that of List.missed

	readsColumns   bool // see takeColumns
	operandColumns int  // width of Prepared.own

	distinct bool         // an aggregate has uniques
	dequeuer dequeuer     // reused by AddRows
	block    uniquesBlock // reused by Values
	overlap  *overlap     // see Overlap
}

// Compile fails if an aggregate has an unknown function or lacks an argument.
func Compile(specs []Spec) (*List, error) { return compile(specs, false) }

// CompileTable is like Compile, for rows that can be retracted. It also fails if an aggregate cannot follow that.
func CompileTable(specs []Spec) (*List, error) { return compile(specs, true) }

// DiffersForTables reports whether the result over a stream may differ from that over a table with the same rows,
// because it depends on their order. It does not count which of several equal values min and max return.
func (s Spec) DiffersForTables() bool {
	fn := Named(s.Fn)
	return fn == nil || !fn.InAnyOrder && (!fn.Sorts || fn.bag != nil)
}

func compile(specs []Spec, table bool) (*List, error) {
	specs, results := numberResults(specs)
	specs = inStoredOrder(specs)
	if table {
		specs = append(specs, Spec{Fn: count.Name})
	}
	list := make([]accumulator, len(specs))
	l := &List{all: list, table: table, results: make([]int, results)}
	size, columns := layout{}, 0
	var notated []int // the accumulators whose notations are still to come
	for i, s := range specs {
		fn := Named(s.Fn)
		switch {
		case fn == nil:
			return nil, fmt.Errorf("unknown aggregate %q", s.Fn)
		case s.removed:
		case s.Arg == nil && !fn.CountsRows:
			return nil, fmt.Errorf("aggregate %q has no argument", s.Text)
		case s.By == nil && fn.Second != nil && fn.Second.IsExpr() && s.Notations == nil:
			return nil, fmt.Errorf("aggregate %q has no second argument", s.Text)
		case table && !fn.FollowsTables():
			return nil, fmt.Errorf("no row can be retracted from aggregate %q", s.Text)
		}
		a := accumulator{
			Function: fn, words: fn.words, bag: fn.bag, at: size.words, bagAt: size.bags, arg: s.Arg, by: s.By, filter: s.Filter,
			param: s.Param, text: s.Text, hint: s.Hint, typ: s.Type, longest: MaxTextBytes, retracts: table,
			convert: s.Result, ofKey: s.OfKey, separator: s.Separator,
			placement: s.placement, opensEdit: s.edit > l.edit,
		}
		l.edit = max(l.edit, s.edit)
		for _, result := range s.results {
			l.results[result] = i
		}
		switch {
		case s.Notations != nil:
			notated = append(notated, i)
		case s.results == nil && s.OfKey == 0 && len(notated) > 0:
			list[notated[0]].notations, notated = i, notated[1:]
		}
		if s.OfKey > 0 {
			l.ofKeys = append(l.ofKeys, i)
		}
		if table && fn.ofTables != nil {
			a.words, a.bag = fn.ofTables, nil
		} else if table {
			a.words, a.bag = nil, *fn.tableBag()
		}
		if a.bag != nil {
			size.bags++
		} else {
			a.size, a.places = a.words.layout()
			size.words += a.size
		}
		a.column = columns
		if a.by != nil {
			columns += 2
		} else if a.arg != nil {
			columns++
		}
		list[i] = a
	}
	findShared(list, specs)
	findFamilies(list)
	if l.marksMissed = l.edit > 0; l.marksMissed {
		size.words++
	}
	l.size, l.readsColumns, l.operandColumns = size, readsColumns(list), columns
	l.distinct = slices.ContainsFunc(list, func(a accumulator) bool { return a.isDistinct() })
	return l, nil
}

// Fork returns a list of the same aggregates with scratch memory of its own, for another goroutine. The two may be used
// at the same time for different Groups. Unless Repeat or Overlap was called or the list is Stored, Result only reads
// its partials, so they may then compute results from the same Groups too.
func (l *List) Fork() *List {
	fork := *l
	fork.all, fork.dequeuer, fork.block = slices.Clone(l.all), dequeuer{}, uniquesBlock{}
	for i := range fork.all {
		fork.all[i].total, fork.all[i].ranks, fork.all[i].picked = nil, nil, nil
		fork.all[i].choice = choice{}
	}
	return &fork
}

// Len returns the number of aggregates without Spec.OfKey.
func (l *List) Len() int { return len(l.results) }

// IsEmpty reports whether all rows of a group have been retracted. The result of Compile never says so.
func (l *List) IsEmpty(p Partial) bool { return l.table && p.words(&l.all[len(l.all)-1])[0] == 0 }

// InAnyOrder reports whether the order in which rows are added never changes a result.
func (l *List) InAnyOrder() bool {
	return !slices.ContainsFunc(l.all, func(a accumulator) bool { return !a.InAnyOrder })
}

// CommonBags reports whether there are aggregates with bags, and none of them depends on the order of rows. The bags of
// a group can then be kept in one partial, even if other aggregates need a partial for each source partition.
func (l *List) CommonBags() bool {
	ordered := func(a accumulator) bool { return a.bag != nil && !a.InAnyOrder }
	return l.size.bags > 0 && !slices.ContainsFunc(l.all, ordered)
}

// KeepsEachValue reports whether an aggregate keeps each different value.
func (l *List) KeepsEachValue() bool {
	return l.distinct || slices.ContainsFunc(l.all, func(a accumulator) bool {
		_, is := a.bag.(tallies)
		return is
	})
}

// JoinsExactly reports whether joining two neighbouring partials never changes a result.
func (l *List) JoinsExactly() bool {
	return !slices.ContainsFunc(l.all, func(a accumulator) bool { return a.rounds })
}

// JoinsExactlyFrom reports whether joining a partial to its neighbours leaves all results as they are. That is not so
// for moments of floats, which are rounded in each step.
func (l *List) JoinsExactlyFrom(p Partial) bool {
	for i := range l.all {
		if a := &l.all[i]; a.rounds {
			if _, spread := a.words.(spreads); !spread || momentsOf(p.words(a)).n > 0 {
				return false
			}
		}
	}
	return true
}

// Repeat prepares for results that are asked for again and again while groups grow: large groups then keep what the
// last result has found. It is not for tables, nor for lists that are Stored.
func (l *List) Repeat() {
	for i := range l.all {
		l.all[i].repeated = true
	}
}

// Operands are the inputs of all aggregates from one row.
type Operands []operand

// Operands returns the number of operands of a row.
func (l *List) Operands() int { return len(l.all) }

// NewOperands returns memory for Evaluate.
func (l *List) NewOperands() Operands { return make(Operands, len(l.all)) }

// Evaluate sets in from a row. If it cannot, it returns the reason for the dead letter. Otherwise Add accepts in.
func (l *List) Evaluate(in Operands, b *dataflow.Batch, row int) (reason string) {
	for i := range l.all {
		if reason := l.all[i].evaluate(&in[i], b, row); reason != "" {
			return reason
		}
	}
	return ""
}

// NewGroups returns Groups that are empty.
func (l *List) NewGroups() *Groups { return newGroups(l.size) }

// Add adds a row to a slot. Rows may be added to different Groups at the same time.
func (l *List) Add(to *Groups, slot uint32, in Operands) {
	for i := range l.all {
		l.all[i].add(to, slot, &in[i])
	}
}

// AddApart is like Add, but adds the aggregates that have bags to another partial. See CommonBags.
func (l *List) AddApart(words, bags Partial, in Operands) {
	for i := range l.all {
		if a := &l.all[i]; a.bag != nil {
			a.add(bags.Groups, bags.Slot, &in[i])
		} else {
			a.add(words.Groups, words.Slot, &in[i])
		}
	}
}

// Retract removes a row that was added to a slot.
func (l *List) Retract(from *Groups, slot uint32, in Operands) {
	for i := range l.all {
		l.all[i].retract(from, slot, &in[i])
	}
}

// Join adds a partial to that in slot into of p, as if its rows had come after those of into. Both are of one source
// partition, unless the aggregates are InAnyOrder. Moments of floats are merged as those of two partitions are.
func (l *List) Join(p *Groups, into uint32, from Partial) {
	if l.marksMissed {
		l.noteMissed(p, into, *l.missed(from.Groups, from.Slot))
	}
	for i := range l.all {
		l.all[i].join(p, into, from)
	}
}

// JoinEither is like Join for two slots of p whose rows do not overlap in event time. It keeps the result in the slot
// with the larger bags and returns that, so that only the values of the other one are moved and written again.
func (l *List) JoinEither(p *Groups, earlier, later uint32) (into uint32) {
	var difference int64
	for i := range p.bagWidth {
		difference += p.bag(later, i).memory() - p.bag(earlier, i).memory()
	}
	into, from := earlier, later
	if difference > smallBagBytes {
		// The order matters for words. The result of a bag does not depend on it, because collect sorts by event time.
		into, from = later, earlier
		x, y := p.row(earlier), p.row(later)
		for i := range x {
			x[i], y[i] = y[i], x[i]
		}
	}
	l.Join(p, into, p.Partial(from, 0))
	return into
}

// Partial is a group in one of several Groups whose results are merged.
type Partial struct {
	Groups *Groups
	Slot   uint32
	Order  int32 // for the caller
}

// Partial returns the partial of a slot.
func (p *Groups) Partial(slot uint32, order int32) Partial { return Partial{p, slot, order} }

// Key is the canonical key of the group, a view.
func (p Partial) Key() []byte { return p.Groups.Key(p.Slot) }

func (p Partial) words(a *accumulator) []uint64 { return a.of(p.Groups, p.Slot) }

func (p Partial) bag(a *accumulator) *bag { return p.Groups.bag(p.Slot, a.bagAt) }

// Result returns the result of aggregate i over the partials of a group, which are merged in this order. If a sum
// does not fit, there is an error besides the exact decimal or the nearest float. The result is null if a partial had
// rows before the aggregate was added, see places.go.
func (l *List) Result(i int, parts []Partial) (codecs.Value, error) {
	return l.resultOf(&l.all[l.results[i]], parts)
}

func (l *List) resultOf(a *accumulator, parts []Partial) (codecs.Value, error) {
	if l.marksMissed && l.isIncomplete(a, parts) {
		return codecs.NullValue(), nil
	}
	if a.notations > 0 {
		a.written = l.all[a.notations].leastFrom(parts)
		defer func() { a.written = nil }()
	}
	v, err := a.result(parts)
	if err != nil || a.convert == nil {
		return v, err
	}
	if v, err = a.convert(v); err != nil {
		err = fmt.Errorf("%w in %s", err, a.text)
	}
	return v, err
}

// Unstored allows texts of up to 16 MiB, for groups that are never stored.
func (l *List) Unstored() {
	for i := range l.all {
		l.all[i].longest = textLengthMask
	}
}

// MaxTextBytes is the maximum size of a string, object or array that an aggregate such as min or max accepts.
const MaxTextBytes = 64 << 10

// view returns b as a string without copying. It is valid only as long as b does not change.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func failed(what string, err error) string { return fmt.Sprintf("%s: %v", what, err) }
