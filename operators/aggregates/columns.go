package aggregates

import (
	"math"

	"leat/codecs"
	"leat/dataflow"
)

// Target says to which groups some rows are added.
type Target struct {
	Groups *Groups
	Slots  []uint32 // of each row
}

// run is the work of AddRows for one aggregate.
type run struct {
	Target
	rows       []int32
	picked     []int32 // indexes of the rows that its filter takes
	values, by *codecs.Column
}

// AddRows is Add for rows of a prepared batch that have no Reason. The aggregates that have bags are added to bags, and
// the others to words. These are the same unless the list has CommonBags. Of a Stored list, the common accumulators are
// added to bags. AddRows uses scratch memory of l, and may leave work for AddDeferred.
func (l *List) AddRows(in *Prepared, b *dataflow.Batch, rows []int32, words, bags Target) {
	if l.distinct {
		bags.Groups.beginRows(len(rows))
	}
	for i := range l.all {
		a := &l.all[i]
		if a.removed {
			continue
		}
		if a.sameFilter == i {
			a.pick(in.inputs[i].taken, rows)
		}
		r := run{Target: words, rows: rows, picked: l.all[a.sameFilter].picked}
		r.values, r.by = in.columns(a, b)
		if a.bag != nil || a.common {
			r.Target = bags
		}
		switch w := a.words.(type) {
		case counts:
			a.addCounts(&r)
		case sums:
			a.addSums(&r, true, true)
		case typedSums:
			if a.retracts {
				a.addEach(&r, b.Times)
			} else {
				a.addSums(&r, w.kind != codecs.Float, w.kind == codecs.Float)
			}
		case extremes:
			a.addExtremes(&r, w)
		case kept:
			l.addKept(i, w, in, &r, b.Times)
		case nil:
			switch a.bag.(type) {
			case sketches:
				a.addHashes(&r, in.hashesOf(a, i))
			case distincts:
				l.addUniques(i, in, &r)
			default:
				a.addEach(&r, b.Times)
			}
		default:
			a.addEach(&r, b.Times)
		}
		a.operand = operand{}
	}
}

// pick sets a.picked.
func (a *accumulator) pick(taken []uint8, rows []int32) {
	picked, n := codecs.Resize(a.picked, len(rows)), 0
	if a.filter == nil {
		for k := range picked {
			picked[k] = int32(k)
		}
		a.picked = picked
		return
	}
	for k, row := range rows {
		picked[n] = int32(k)
		n += int(taken[row])
	}
	a.picked = picked[:n]
}

func (a *accumulator) addEach(r *run, times []dataflow.Time) {
	in := &a.operand
	for _, k := range r.picked {
		row := int(r.rows[k])
		in.v, in.t = r.values.Value(row), times[row]
		if r.by != nil {
			in.by = r.by.Value(row)
		}
		a.add(r.Groups, r.Slots[k], in)
	}
}

func (a *accumulator) addCounts(r *run) {
	p, at, slots := r.Groups, a.at, r.Slots
	for _, k := range r.picked {
		if r.values == nil || r.values.Kinds[r.rows[k]] > codecs.Null {
			p.wordsFrom(slots[k], at)[0]++
		}
	}
}

// addSums is for words that begin with those of sums. The flags say which finite numbers are added as they are.
func (a *accumulator) addSums(r *run, integers, floats bool) {
	p, kinds, nums := r.Groups, r.values.Kinds, r.values.Nums
	for _, k := range r.picked {
		row, w := r.rows[k], (*[sumWords]uint64)(p.wordsFrom(r.Slots[k], a.at))
		switch kind, n := kinds[row], nums[row]; {
		case kind == codecs.Int && integers && w[3] == noFloat:
			w[1], w[2] = add128(w[1], w[2], uint64(int64(n)>>63), n)
			w[0]++
		case kind == codecs.Float && floats && n&exponentBits != exponentBits:
			p.addFloat(w[:], n)
			w[0]++
		case kind > codecs.Null:
			a.operand.v = r.values.Value(int(row))
			a.words.add(p, a.of(p, r.Slots[k]), &a.operand)
		}
	}
}

func (a *accumulator) addExtremes(r *run, e extremes) {
	p, kinds, nums, strs := r.Groups, r.values.Kinds, r.values.Nums, r.values.Strs
	for _, k := range r.picked {
		row, w := r.rows[k], (*[extremeWords]uint64)(p.wordsFrom(r.Slots[k], a.at))
		kind, n := kinds[row], nums[row]
		plain := w[0] == uint64(kind) && w[2]&textLengthMask == 0 && len(strs[row]) == 0
		switch {
		case kind == codecs.Int && plain && e.greatest:
			w[1] = uint64(max(int64(w[1]), int64(n)))
		case kind == codecs.Int && plain:
			w[1] = uint64(min(int64(w[1]), int64(n)))
		case kind == codecs.Float && plain:
			if c := codecs.CompareFloats(math.Float64frombits(n), math.Float64frombits(w[1])); c != 0 && c > 0 == e.greatest {
				w[1] = n
			}
		case kind > codecs.Null:
			a.operand.v = r.values.Value(int(row))
			e.add(p, w[:], &a.operand)
		}
	}
}

// addHashes is addToBag for a sketch.
func (a *accumulator) addHashes(r *run, hashes []uint64) {
	p, kinds := r.Groups, r.values.Kinds
	a.prefetchSketches(r)
	for _, k := range r.picked {
		row, b := r.rows[k], p.bag(r.Slots[k], a.bagAt)
		if kinds[row] <= codecs.Null || b.lost {
			continue
		}
		b.changes++
		s := b.sketchOf()
		register, rank := registerOf(hashes[row])
		if s.dense != nil && s.dense[register] >= rank {
			continue
		}
		memory, size := s.memory(), b.size()
		s.raise(register, rank)
		p.bagBytes += int64(s.memory() - memory)
		p.growth += int64(max(0, b.size()-size))
	}
}
