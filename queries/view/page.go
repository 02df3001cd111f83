package view

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/queries/catalogue"
	"leat/queries/output"
	"leat/queries/plan"
)

// Order describes a request for the latest rows of all groups in order.
type Order struct {
	By          string // member to sort by, with a leading "-" for descending order; empty to sort by group
	Limit       int    // at least 1, at most MaxRows
	After       string // Page.Next of the previous page; empty for the first page
	WindowStart *int64 // only the rows of this window
}

// MaxRows is the maximum number of rows in a page.
const MaxRows = 1000

// Page is one page of the rows of a view.
type Page struct {
	Rows []json.RawMessage
	Next string // "" if there are no more
}

// A page ends before its limit when it has maxPageBytes. A row counts with its place and with rowOverhead.
const (
	maxPageBytes = 16 << 20
	rowOverhead  = 170
)

// ViewInOrder returns a page of the latest rows of all groups of a query. The first call with an order builds an index
// for it. A row that changes between two calls may be in both pages or in neither.
//
// Errors are those of View.
func (v *Views) ViewInOrder(ctx context.Context, name string, order Order) (page Page, err error) {
	q, want, err := v.requestOf(name, order)
	if err != nil {
		return Page{}, err
	}
	err = v.read(ctx, q, func(l *logs) error {
		rows, err := v.open(ctx, l, want)
		if err != nil {
			return err
		}
		page = rows.page(order.Limit)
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

// OpenView is like ViewInOrder, but returns all rows after order.After, however many they are. The caller has to close
// them.
func (v *Views) OpenView(ctx context.Context, name string, order Order) (*Rows, error) {
	q, want, err := v.requestOf(name, order)
	if err != nil {
		return nil, err
	}
	rows, err := v.rows(ctx, q, want)
	switch {
	case hasNoLog(err):
		return &Rows{table: &table{}, cursor: newMemoryStore().snapshot()}, nil
	case err != nil:
		return nil, fmt.Errorf("view of query %q: %w", name, err)
	}
	return rows, nil
}

// requestOf checks the parameters of a request for sorted rows.
func (v *Views) requestOf(name string, order Order) (q *catalogue.Query, want request, err error) {
	invalid := func(parameter, format string, args ...any) error {
		return fault.New(fault.Invalid, "invalid_parameter", format, args...).With("parameter", parameter)
	}
	if q, err = v.config.Catalogue.Readable(name); err != nil {
		return nil, want, err
	}
	if err := viewable(q.Parsed, len(q.Parsed.Identity()), order.WindowStart != nil); err != nil {
		return nil, want, err
	}
	want.window = order.WindowStart
	if name, descending := strings.CutPrefix(order.By, "-"); name != "" {
		members := plan.OutputMembers(q.Parsed)
		path := []string{name}
		if !slices.Contains(members, name) {
			path = strings.Split(name, ".")
		}
		if members != nil && !slices.Contains(members, path[0]) { // whole records may have any member
			return nil, want, invalid("order", "the rows of query %q have no member %q; they have %s", q.Name, name,
				strings.Join(members, ", "))
		}
		want.by = ordering{Path: path, Descending: descending}
	}
	if order.After != "" {
		if want.after, err = parsePlace(order.After); err != nil {
			return nil, want, invalid("after", `after is the "next" of the page before`)
		}
	}
	return q, want, nil
}

func (rows *Rows) page(limit int) (page Page) {
	var last place
	size := 0
	for r := range rows.records() {
		if len(page.Rows) == limit || size >= maxPageBytes {
			page.Next = last.String()
			break
		}
		row := bytes.Clone(output.Readable(r.row))
		last = placeOf(rows.cursor.Key()[prefixLen:], r.group, rows.index.Descending)
		page.Rows, size = append(page.Rows, row), size+rowOverhead+len(last.by)+len(last.group)+len(row)
	}
	return page
}
