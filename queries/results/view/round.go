package view

import (
	"bytes"
	"context"
	"math"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/node/workload"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// A table has only the newest rows, because all readers of a node share it. A statement that needs the rows of another
// round takes a snapshot of the table, and patches the groups that have changed in between with records of the logs.
// That is quick if the snapshot is the older one. Otherwise the earlier rows of these groups have to be searched for.

// Round names the rows of a view that a statement reads. The zero value stands for the newest ones.
type Round struct {
	End *log.Offset // in the results
	// Held is a result of Hold, or nil. It is used by one Lookup or Scan at a time, and is not closed by them.
	Held *Rows
	// MaxBytes limits the rows that differ from those in the table.
	MaxBytes int64
}

// Hold returns a snapshot of the newest rows of a view, from which later rounds are reached quickly. It is nil if the
// query has not started. The caller has to close it.
func (v *Views) Hold(ctx context.Context, q *catalogue.Query) (*Rows, error) {
	rows, err := v.rows(ctx, q, request{})
	if hasNoLog(err) {
		return nil, nil
	}
	return rows, err
}

// rowsAt returns the rows of a round. Unless groups is nil, only the rows of those groups have to be right.
func (v *Views) rowsAt(ctx context.Context, q *catalogue.Query, at Round, groups [][]byte) (_ *Rows, err error) {
	base := at.Held
	if base == nil {
		if base, err = v.rows(ctx, q, request{}); err != nil || at.End == nil || *at.End == base.Offset {
			return base, err
		}
	}
	patched := &patchedCursor{base: base.cursor, closesBase: at.Held == nil}
	rows := *base
	rows.cursor = patched
	if at.End == nil || *at.End == base.Offset {
		return &rows, nil
	}
	p := patch{logs: v.logsOf(q), rows: map[string][]byte{}, maxBytes: at.MaxBytes, account: workload.NewAccount(ctx)}
	if groups != nil {
		p.wanted = map[string]bool{}
		for _, group := range groups {
			p.wanted[string(shortGroup(group))] = true
		}
	}
	if err := p.find(ctx, base.Offset, *at.End); err != nil {
		_ = patched.Close() // err is the cause
		return nil, err
	}
	for group, value := range p.rows {
		patched.changes = append(patched.changes, change{key: base.table.latestKey([]byte(group)), value: value})
	}
	slices.SortFunc(patched.changes, func(a, b change) int { return bytes.Compare(a.key, b.key) })
	rows.Offset = *at.End
	return &rows, nil
}

// patch collects the rows in which one round differs from another.
type patch struct {
	logs     *logs
	wanted   map[string]bool   // groups; nil for all
	rows     map[string][]byte // entries by group; nil for a group without a row
	bytes    int64             // of rows
	maxBytes int64
	account  *workload.Account
}

// firstSearch is the number of records in which the earlier row of a group is looked for at first. It then doubles.
const firstSearch = 1024

// find collects what leads from the round that ends at one offset to the round that ends at another.
func (p *patch) find(ctx context.Context, from, to log.Offset) error {
	l := p.logs
	if err := l.load(); err != nil {
		return err
	}
	if min(from, to) < l.copy.Results {
		return p.errTrimmed()
	}
	if from < to {
		return p.scan(ctx, from, to, p.set)
	}
	missing, end := map[string]bool{}, to
	err := p.scan(ctx, to, from, func(r record) {
		missing[string(r.group)] = true
		p.set(record{group: r.group})
	})
	for size := log.Offset(firstSearch); err == nil && len(missing) > 0 && to > l.copy.first(); size *= 2 {
		found := map[string]bool{}
		begin := max(l.copy.first(), to-size)
		err = p.scan(ctx, begin, to, func(r record) {
			if missing[string(r.group)] {
				found[string(r.group)] = true
				p.set(r)
			}
		})
		for group := range found {
			delete(missing, group)
		}
		to = begin
	}
	if err == nil && len(missing) > 0 && l.copy.Results > 0 {
		err = p.checkCopy(end)
	}
	return err
}

// checkCopy returns an error if the copy of trimmed rows may lack some that the view had at an offset. A trim leaves
// out the rows that have been replaced by then.
func (p *patch) checkCopy(end log.Offset) error {
	l := p.logs
	doc, err := l.docs.Doc(l.query.Shard, CopyKey(l.query.ID))
	if ms, ok := output.TimeAt(l.topics, l.topic, 0, end); err == nil && (!ok || ms <= doc.UpdatedMs) {
		return p.errTrimmed()
	}
	return err
}

func (p *patch) errTrimmed() error {
	return fault.New(fault.OutOfRange, "offset_out_of_range", "the results of query %q have been deleted",
		p.logs.query.Name)
}

// scan calls visit for the records of the wanted groups between two positions.
func (p *patch) scan(ctx context.Context, from, to log.Offset, visit func(record)) error {
	reached, err := p.logs.scan(ctx, from, to, func(r record) bool {
		if p.wanted == nil || p.wanted[string(r.group)] {
			visit(r)
		}
		return p.bytes <= p.maxBytes && p.account.Set(p.bytes) == nil
	})
	switch {
	case err == nil && p.bytes > p.maxBytes:
		return fault.New(fault.OutOfRange, "offset_out_of_range", "too many rows of view %q have changed", p.logs.query.Name)
	case err == nil && reached < to:
		return errBehind(to - reached)
	}
	return err
}

// set makes a record the row of its group. A record without a key stands for no row.
func (p *patch) set(r record) {
	var value []byte
	if r.key != nil && !r.withdraws() && !p.logs.copy.hasDropped(r.at) {
		value = encodeRecord(r.at, r.key, r.row)
	}
	old, known := p.rows[string(r.group)]
	if !known {
		p.bytes += int64(rowOverhead + len(r.group))
	}
	p.rows[string(r.group)], p.bytes = value, p.bytes+int64(len(value)-len(old))
}

// patchedCursor shows the entries of another cursor with some changes.
type patchedCursor struct {
	base       cursor
	closesBase bool
	changes    []change // sorted by key; without ranges

	hasBase bool // base is at an entry
	next    int  // the first change whose key is not before the current one
	changed bool // the current entry is that change
}

func (c *patchedCursor) SeekGE(key []byte) bool {
	c.hasBase = c.base.SeekGE(key)
	c.next, _ = slices.BinarySearchFunc(c.changes, key, func(e change, key []byte) int {
		return bytes.Compare(e.key, key)
	})
	return c.settle()
}

func (c *patchedCursor) Next() bool {
	if c.changed {
		c.next++
	} else {
		c.hasBase = c.base.Next()
	}
	return c.settle()
}

// settle moves to the first entry that is neither replaced nor deleted.
func (c *patchedCursor) settle() bool {
	for ; c.next < len(c.changes); c.next++ {
		order := math.MaxInt
		if c.hasBase {
			order = bytes.Compare(c.base.Key(), c.changes[c.next].key)
		}
		if order < 0 {
			break
		}
		if order == 0 {
			c.hasBase = c.base.Next()
		}
		if c.changes[c.next].value != nil {
			c.changed = true
			return true
		}
	}
	c.changed = false
	return c.hasBase
}

func (c *patchedCursor) Key() []byte {
	if c.changed {
		return c.changes[c.next].key
	}
	return c.base.Key()
}

func (c *patchedCursor) Value() []byte {
	if c.changed {
		return c.changes[c.next].value
	}
	return c.base.Value()
}

func (c *patchedCursor) Error() error { return c.base.Error() }

func (c *patchedCursor) Close() error {
	if c.closesBase {
		return c.base.Close()
	}
	return onDisk(c.base.Error())
}
