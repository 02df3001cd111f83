package view

import (
	"bytes"
	"cmp"
	"context"
	"sort"

	"leat/log"
	"leat/queries/node/workload"
	"leat/queries/stored/catalogue"
)

// Lookup returns the rows that some groups have in a round. A group is the canonical keys of its values. complete is
// false if the rows take more than maxBytes.
func (v *Views) Lookup(
	ctx context.Context, q *catalogue.Query, at Round, groups [][]byte, maxBytes int,
) (found log.Block, complete bool, err error) {
	rows, err := v.rowsAt(ctx, q, at, groups)
	if hasNoLog(err) {
		return found, true, nil
	} else if err != nil {
		return found, false, err
	}
	for _, group := range groups {
		if r, ok := rows.latest(shortGroup(group)); ok && len(found.Bytes) <= maxBytes {
			found.Add(nil, r.row)
		}
	}
	return found, len(found.Bytes) <= maxBytes, rows.Close()
}

// scanPartBytes is the size of the rows that a Scan reads at once.
const scanPartBytes = 256 << 10

// scanCopies is how many times a row is in memory during a Scan: twice in a cursor on disk, which keeps its previous
// entry, in a block, and in a frame.
const scanCopies = 4

// Scan has the rows of a view at one moment, numbered from 0 like the records of a partition. It is not safe for
// concurrent use.
type Scan struct {
	Count log.Offset
	rows  *Rows // nil if the query has not started
	parts []scanPart
}

type scanPart struct {
	first, end log.Offset
	key        []byte // of the first row, without the prefix of the table
}

// Scan counts the rows of a view in a round. It first waits until the task of ctx has the memory for the largest row,
// because the cursor keeps a row while the task waits for its turn. The caller has to close the result.
func (v *Views) Scan(ctx context.Context, q *catalogue.Query, at Round) (*Scan, error) {
	rows, err := v.rowsAt(ctx, q, at, nil)
	if hasNoLog(err) {
		return &Scan{}, nil
	} else if err != nil {
		return nil, err
	}
	s, size, account := &Scan{rows: rows}, scanPartBytes, workload.NewAccount(ctx)
	reserve := func() error { return account.Estimate(scanCopies * rows.table.largest.Load()) }
	if err := reserve(); err != nil {
		return nil, cmp.Or(rows.Close(), err)
	}
	for r := range rows.selected(ctx) {
		rows.table.noteEntry(len(r.encoded))
		if size >= scanPartBytes {
			// An error has ended ctx, which selected reports.
			_ = cmp.Or(reserve(), workload.From(ctx).Step())
			s.parts, size = append(s.parts, scanPart{first: s.Count, key: bytes.Clone(rows.cursor.Key()[prefixLen:])}), 0
		}
		s.Count, size = s.Count+1, size+len(r.row)
		s.parts[len(s.parts)-1].end = s.Count
	}
	if err := cmp.Or(rows.stopped, rows.cursor.Error()); err != nil {
		return nil, cmp.Or(rows.Close(), err)
	}
	return s, nil
}

// Read adds some rows to an empty block, among them the one with a given number, which has to be below Count.
// first is the number of the first of them.
func (s *Scan) Read(number log.Offset, into *log.Block) (first log.Offset, err error) {
	part := s.parts[sort.Search(len(s.parts), func(i int) bool { return s.parts[i].end > number })]
	s.rows.from = part.key
	for r := range s.rows.records() {
		into.Add(nil, r.row)
		if into.Count == int(part.end-part.first) {
			break
		}
	}
	return part.first, onDisk(s.rows.cursor.Error())
}

// Close releases the rows.
func (s *Scan) Close() {
	if s.rows != nil {
		_ = s.rows.Close() // Read has returned its errors
	}
}
