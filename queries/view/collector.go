package view

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"math"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/engine"
	"leat/queries/output"
)

// collector finds the rows of grouped results that a view may need, in log order. For each set of
// groups that fits its memory it makes two passes: one finds the rows, one copies them.
type collector struct {
	topics engine.Topics
	ranges []output.Range
	most   int64 // maximum number of rows to copy; 0 means no limit
	// withdraws is true if rows may be withdrawn until their window closes. Windows that start
	// before closed have closed, except the last session of a group. Without withdrawals only the
	// latest row of a group counts.
	withdraws bool
	closed    int64
	spare     int    // how many rows of closed windows to keep for each group
	start     *int64 // start of the only window to collect; nil for all
	// behind has the records after the ranges. These include all withdrawals from closed windows.
	behind output.Range

	bytes     int // approximate memory to use
	seed      maphash.Seed
	low, high uint64 // this pass covers the groups with hashes in this range
	groups    map[string]neededRows
	used      int
	rows      int64
	buf       []byte
}

// rowPlace is the position of a row.
type rowPlace struct {
	in int // index of the range
	at log.Offset
}

// neededRows are the rows of a group that a view may need.
type neededRows struct {
	last    rowPlace
	windows map[int64]rowPlace // by window start; used instead of last if rows may be withdrawn
}

const (
	scanRows       = 4096
	collectorBytes = 32 << 20
	// neededRowBytes is roughly the memory for a group, without its key, and for each of its
	// windows.
	neededRowBytes = 100
)

func newCollector(topics engine.Topics, ranges ...output.Range) *collector {
	return &collector{topics: topics, ranges: ranges, bytes: collectorBytes, spare: 2, seed: maphash.MakeSeed()}
}

// ErrManyRows means that a trim would free too little, because the view needs most of the rows.
var ErrManyRows = errors.New("the view needs most of the rows")

// collect passes the rows to write, in blocks.
func (c *collector) collect(ctx context.Context, write func(context.Context, log.Block) error) error {
	for width := uint64(math.MaxUint64); ; {
		c.high = math.MaxUint64
		if c.low < math.MaxUint64-width {
			c.high = c.low + width
		}
		c.groups, c.used = map[string]neededRows{}, 0
		if err := c.each(ctx, c.ranges, c.find); err != nil {
			return err
		}
		if c.withdraws {
			if err := c.each(ctx, []output.Range{c.behind}, c.replace); err != nil {
				return err
			}
		}
		for _, g := range c.groups {
			c.prune(g.windows)
			c.rows += int64(max(1, len(g.windows)))
		}
		if c.most > 0 && c.rows > c.most {
			return ErrManyRows
		}
		if err := c.copy(ctx, write); err != nil || c.high == math.MaxUint64 {
			return err
		}
		width, c.low = c.high-c.low, c.high+1
	}
}

// each calls row for all grouped rows of this pass.
func (c *collector) each(
	ctx context.Context, ranges []output.Range, row func(in int, at log.Offset, group, value, key []byte) error,
) error {
	var failed error
	for in, r := range ranges {
		for at := r.From; at < r.To; {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			end, err := output.Scan(c.topics, r.Topic, at, min(r.To, at+scanRows), 0, &c.buf,
				func(first log.Offset, values, keys [][]byte) {
					for i, key := range keys {
						window, group, ok := output.GroupOf(key)
						if c.start != nil && startOf(window) != *c.start {
							continue
						}
						if h := maphash.Bytes(c.seed, group); !ok || failed != nil || h < c.low || h > c.high {
							continue
						}
						failed = row(in, first+log.Offset(i), group, values[i], key)
					}
				})
			switch {
			case err != nil || failed != nil:
				return cmp.Or(err, failed)
			case end == at:
				return fault.New(fault.Corrupt, "corrupt_record", "%s ends at offset %d, before %d", r.Topic, end, r.To)
			}
			at = end
		}
	}
	return nil
}

// find records the position of a row.
func (c *collector) find(in int, at log.Offset, group, _, key []byte) error {
	g, known := c.groups[string(group)]
	if !known {
		c.used += len(group) + neededRowBytes
	}
	before := len(g.windows)
	if g.last = (rowPlace{in, at}); c.withdraws {
		value, _, _ := output.GroupOf(key)
		if g.windows == nil {
			g.windows = map[int64]rowPlace{}
		}
		if output.IsWithdrawal(key) {
			delete(g.windows, startOf(value))
		} else {
			g.windows[startOf(value)] = g.last
		}
	}
	c.groups[string(group)] = g
	c.used += (len(g.windows) - before) * neededRowBytes
	if c.used > c.bytes && c.high > c.low {
		c.halve()
	}
	return nil
}

// replace drops a row that a later record replaces or withdraws.
func (c *collector) replace(_ int, _ log.Offset, group, _, key []byte) error {
	value, _, _ := output.GroupOf(key)
	delete(c.groups[string(group)].windows, startOf(value))
	return nil
}

// prune drops rows that no view can need. It must be called when all withdrawals are known. A view returns the latest
// row that is not withdrawn. Rows of open windows may still be withdrawn, so the last two rows of closed windows
// (spare) are kept: the last one may belong to a long session.
func (c *collector) prune(windows map[int64]rowPlace) {
	var closed []int64
	for start := range windows {
		if start < c.closed {
			closed = append(closed, start)
		}
	}
	slices.SortFunc(closed, func(a, b int64) int {
		x, y := windows[a], windows[b]
		return cmp.Or(cmp.Compare(y.in, x.in), cmp.Compare(y.at, x.at))
	})
	for _, start := range closed[min(c.spare, len(closed)):] {
		delete(windows, start)
	}
}

// needs reports whether to copy a row.
func (c *collector) needs(group, key []byte, row rowPlace) bool {
	g, ok := c.groups[string(group)]
	if !c.withdraws {
		return ok && g.last == row
	}
	value, _, _ := output.GroupOf(key)
	place, ok := g.windows[startOf(value)]
	return ok && place == row
}

// halve leaves half of the groups to the next pass.
func (c *collector) halve() {
	c.high = c.low + (c.high-c.low)/2
	c.used = 0
	for group, g := range c.groups {
		if maphash.String(c.seed, group) > c.high {
			delete(c.groups, group)
			continue
		}
		c.used += len(group) + (len(g.windows)+1)*neededRowBytes
	}
}

// copy writes the rows that were found.
func (c *collector) copy(ctx context.Context, write func(context.Context, log.Block) error) error {
	var block log.Block
	err := c.each(ctx, c.ranges, func(in int, at log.Offset, group, value, key []byte) error {
		if !c.needs(group, key, rowPlace{in, at}) {
			return nil
		}
		block.Add(key, value)
		if len(block.Bytes) < copyBlockBytes {
			return nil
		}
		full := block
		block = log.Block{}
		return write(ctx, full)
	})
	if err == nil && block.Count > 0 {
		err = write(ctx, block)
	}
	return err
}
