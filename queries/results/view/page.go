package view

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// Order describes a request for the latest rows of all groups in order.
type Order struct {
	// By has the members to sort by, separated by commas, each with a leading "-" for descending order. If it is empty,
	// the rows are sorted by group.
	By          string
	Filter      string // an expression over the members of a row; empty for all rows
	Limit       int    // for a page at least 1 and at most MaxRows; otherwise 0 for all rows
	After       string // Page.Next of the previous page; empty for the first page
	WindowStart *int64 // only the rows of this window
	// Meter counts the rows of a page, which ends where it has no memory to spare. It may be nil.
	Meter memory.Meter
}

// MaxRows is the maximum number of rows in a page.
const MaxRows = 1000

// Page is one page of the rows of a view.
type Page struct {
	Rows []json.RawMessage
	Next string // "" if there are no more
	// Warnings say why the filter may not select the rows that were meant.
	Warnings []string
}

// A page ends before its limit when it has maxPageBytes. A row counts with its place and with rowOverhead.
const (
	maxPageBytes = 16 << 20
	rowOverhead  = 170
)

// ViewInOrder returns a page of the latest rows of all groups of a query. The first call with an order builds an index
// for it. A row that changes between two calls may be in both pages or in neither. If ctx ends while a filter
// rejects rows, the page ends there.
//
// Errors are those of View.
func (v *Views) ViewInOrder(ctx context.Context, name string, order Order) (page Page, err error) {
	q, want, err := v.requestOf(ctx, name, order)
	if err != nil {
		return Page{}, err
	}
	err = v.read(ctx, q, func(l *logs) error {
		rows, err := v.open(ctx, l, want)
		if err != nil {
			return err
		}
		rows.SetMeter(order.Meter)
		page = rows.page(ctx, order.Limit)
		page.Warnings = rows.filter.warnings()
		return rows.Close()
	})
	switch {
	case hasNoLog(err):
		return Page{}, nil
	case err != nil:
		return Page{}, fmt.Errorf("view of query %q: %w", name, err)
	}
	return page, nil
}

// OpenView is like ViewInOrder, but returns any number of rows. The caller has to close them.
func (v *Views) OpenView(ctx context.Context, name string, order Order) (*Rows, error) {
	q, want, err := v.requestOf(ctx, name, order)
	if err != nil {
		return nil, err
	}
	rows, err := v.rows(ctx, q, want)
	switch {
	case hasNoLog(err):
		rows = &Rows{table: &table{}, cursor: newMemoryStore().snapshot(), filter: want.filter}
	case err != nil:
		return nil, fmt.Errorf("view of query %q: %w", name, err)
	}
	rows.views, rows.query, rows.limit, rows.mark = v, q, order.Limit, v.markOf(q, rows.Offset)
	return rows, nil
}

func invalid(parameter, format string, args ...any) error {
	return fault.New(fault.Invalid, "invalid_parameter", format, args...).With("parameter", parameter)
}

// requestOf checks the parameters of a request for sorted rows.
func (v *Views) requestOf(
	ctx context.Context, name string, order Order,
) (q *catalogue.Query, want request, err error) {
	if q, err = v.rewritten(ctx, name); err != nil {
		return nil, want, err
	}
	if err := viewable(q.Parsed, len(q.Parsed.Identity()), order.WindowStart != nil); err != nil {
		return nil, want, err
	}
	want.window = order.WindowStart
	var row *codecs.Type
	if order.By != "" {
		if row, err = v.rowType(ctx, q); err != nil {
			return nil, want, err
		}
	}
	if want.by, err = parseOrdering(q.Parsed, row, order.By); err != nil {
		return nil, want, err
	}
	if want.filter, err = v.newFilter(ctx, q, order.Filter); err != nil {
		return nil, want, err
	}
	if order.After != "" {
		if want.from, err = want.by.keyAfter(order.After); err != nil {
			return nil, want, invalid("after", `after must be the "next" value of the previous page`)
		}
	}
	return q, want, nil
}

func (rows *Rows) page(ctx context.Context, limit int) (page Page) {
	var key, group []byte // of the last row in the page
	size := 0
	for r := range rows.records() {
		if !rows.filter.holds(r.row) {
			if rows.filter.err() != nil || rows.filter.failsFromHereOn(&rows.index.ordering) {
				break
			}
			if ctx.Err() == nil {
				continue
			}
			page.Next = rows.index.placeText(rows.cursor.Key()[prefixLen:], r.group)
			break
		}
		if len(page.Rows) == limit || size >= maxPageBytes || size > 0 && !rows.reserveSpare(size+len(r.encoded)) {
			page.Next = rows.index.placeText(key, group)
			break
		}
		row := bytes.Clone(output.Readable(r.row))
		key, group = append(key[:0], rows.cursor.Key()[prefixLen:]...), append(group[:0], r.group...)
		page.Rows, size = append(page.Rows, row), size+rowOverhead+len(key)+len(row)
	}
	return page
}
