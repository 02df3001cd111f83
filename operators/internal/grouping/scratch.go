package grouping

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/aggregates"
)

// Scratch is the memory with which one task adds rows to groups, computes their results and encodes them. Its List is
// a fork of that of the Grouper; an operator may replace it.
type Scratch struct {
	Encoder
	Input Input
	Parts []aggregates.Partial // for the caller of FillRow

	of       *Grouper
	direct   bool           // it is the only task, and fills the chunk itself
	out      dataflow.Batch // has the columns of the chunk, or those of own
	own      codecs.Columns // the rows of an owner, until they are copied to the chunk
	at       int            // the row of out that is being filled
	size     int            // of the keys and texts that have been filled
	verdicts []verdict      // of the rows that have been filled
	rows     []Row          // likewise, if there is a Shown
	next     int            // index of the first verdict that has not been recorded
}

// UseWorkers makes FillChunk use the workers, and provides a Scratch for each. The operator calls it in Divide.
func (g *Grouper) UseWorkers(w dataflow.Workers) { g.workers, g.scratch = w, make([]*Scratch, w.Len()) }

// Workers returns those of UseWorkers, or dataflow.Alone.
func (g *Grouper) Workers() dataflow.Workers { return g.workers }

// Scratch returns the memory of a task, whose number is less than that of the workers. It may be called concurrently
// for different tasks.
func (g *Grouper) Scratch(task int) *Scratch {
	if g.scratch[task] == nil {
		g.scratch[task] = &Scratch{
			Encoder: Encoder{List: g.List.Fork()}, Input: Input{Operands: g.List.NewOperands()}, of: g,
		}
	}
	return g.scratch[task]
}

// FillRow writes the row that FillChunk has asked for: the grouped row of a key in the window from start to end. The
// order of the partials is that in which they are merged.
func (s *Scratch) FillRow(key []byte, parts []aggregates.Partial, start, end dataflow.Time) {
	r := s.of.rowOf(key, parts, start)
	if s.of.Shown != nil {
		s.rows = append(s.rows, r)
	}
	s.FillGroup(key, parts, s.of.fillWindow(&s.out, s.at, r, end))
}

// FillGroup is FillRow without a window. op is OnlyTry, Upsert, or Replace if the results may already have a row of
// the group. That row is withdrawn if the new one is not kept.
func (s *Scratch) FillGroup(key []byte, parts []aggregates.Partial, op dataflow.UpsertOp) {
	v := s.of.fillGroup(s.List, &s.out, s.at, key, parts, op)
	v.size += len(key)
	s.size += v.size
	if s.direct {
		s.of.record(s.at, &v)
	} else {
		s.verdicts = append(s.verdicts, v)
	}
}

// begin prepares for the rows of a chunk.
func (s *Scratch) begin(direct bool) {
	s.direct, s.out, s.size, s.next = direct, s.of.Out, 0, 0
	s.verdicts, s.rows = s.verdicts[:0], s.rows[:0]
}

// FillChunk makes a chunk of at most limit rows with all workers, and returns the number of its rows. fill calls
// FillRow or FillGroup of s once, for the row with the given number. It may be called for rows that turn out not to
// fit, so it must not record any progress. Each task asks for its rows in ascending order.
//
// If owners is nil, each task fills a range of rows. That is faster, but computing a result must then change nothing,
// see aggregates.List.Fork. Otherwise owners has the owner of each row, and s is the Scratch of that owner.
func (g *Grouper) FillChunk(limit int, owners []uint8, fill func(s *Scratch, row int)) (rows int) {
	if g.workers.Len() > 1 && g.fitting > 0 {
		limit = min(limit, g.fitting) // or each task would compute a whole chunk in vain
	}
	g.BeginChunk(limit)
	switch {
	case g.workers.Len() == 1:
		s := g.Scratch(0)
		for s.begin(true); rows < limit && s.size < ChunkBytes; rows++ {
			s.at = rows
			fill(s, rows)
		}
		g.rows, s.rows = s.rows, g.rows
	case owners == nil:
		rows = g.fillRanges(limit, fill)
	default:
		rows = g.fillOwned(owners[:limit], fill)
	}
	g.fitting = 0
	if rows < limit {
		g.fitting = 2 * rows
	}
	g.EndChunk(rows)
	return rows
}

// rangesOf divides rows among the workers. A range is a multiple of 64 rows, so that few cache lines are shared.
func (g *Grouper) rangesOf(rows int) (tasks, each int) {
	each = max(1, (rows+g.workers.Len()-1)/g.workers.Len())
	if each > 64 {
		each = (each + 63) &^ 63
	}
	return (rows + each - 1) / each, each
}

// each is Workers.Each for tasks that compute results, which may read the disk.
func (g *Grouper) each(tasks, rows int, task func(number int)) {
	_ = keyed.Reraise(g.workers.Each(tasks, rows, func(number int) (err error) { // only the disk can fail
		defer keyed.Recover(&err)
		task(number)
		return nil
	}))
}

func (g *Grouper) fillRanges(limit int, fill func(s *Scratch, row int)) (rows int) {
	tasks, each := g.rangesOf(limit)
	g.each(tasks, limit, func(task int) {
		s := g.Scratch(task)
		s.begin(false)
		for s.at = task * each; s.at < min(limit, (task+1)*each) && s.size < ChunkBytes; s.at++ {
			fill(s, s.at)
		}
	})
	for task, size := 0, 0; rows < limit && size < ChunkBytes; rows++ {
		if rows == (task+1)*each {
			task++
		}
		size += g.takeRow(rows, g.scratch[task])
	}
	return rows
}

// fillOwned lets each owner fill columns of its own, and then copies them. The rows of the owners alternate, so they
// would otherwise write to the same cache lines all the time.
func (g *Grouper) fillOwned(owners []uint8, fill func(s *Scratch, row int)) (rows int) {
	var counts [dataflow.KeyGroups]int32
	g.places = codecs.Resize(g.places, len(owners))
	for row, owner := range owners {
		g.places[row] = counts[owner]
		counts[owner]++
	}
	g.each(g.workers.Len(), len(owners), func(owner int) {
		if owner >= len(counts) || counts[owner] == 0 {
			return
		}
		s := g.Scratch(owner)
		s.begin(false)
		s.own.Reset(int(counts[owner]), g.Width())
		s.out.Columns, s.at = s.own, 0
		for row := 0; row < len(owners) && s.size < ChunkBytes; row++ {
			if int(owners[row]) == owner {
				fill(s, row)
				s.at++
			}
		}
	})
	for size := 0; rows < len(owners) && size < ChunkBytes; rows++ {
		size += g.takeRow(rows, g.scratch[owners[rows]])
	}
	tasks, each := g.rangesOf(rows)
	_ = g.workers.Each(tasks, rows/8, func(task int) error { // a copy takes much less than a result
		for c := range g.Out.Columns.Cols {
			to := &g.Out.Columns.Cols[c]
			for row := task * each; row < min(rows, (task+1)*each); row++ {
				to.Set(row, g.scratch[owners[row]].own.Cols[c].Value(int(g.places[row])))
			}
		}
		return nil
	})
	return rows
}

// takeRow makes the next row of a task a row of the chunk, and returns its size. A task stops only when its own rows
// fill a chunk, so it has that row.
func (g *Grouper) takeRow(row int, from *Scratch) (size int) {
	v := &from.verdicts[from.next]
	g.record(row, v)
	if len(from.rows) > 0 {
		g.rows = append(g.rows, from.rows[from.next])
	}
	from.next++
	return v.size
}
