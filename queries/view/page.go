package view

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/latest"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/spec"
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

// ViewInOrder returns the latest rows of all groups of a query, sorted. The first call reads the whole result log, and
// so does the first one with another order or window. Later calls read only new rows, unless the rows do not fit into
// the memory for views. A row that changes between two calls may be in both pages or in neither.
//
// Errors are those of View.
func (v *Views) ViewInOrder(ctx context.Context, name string, order Order) (Page, error) {
	q, err := v.catalogue.Readable(name)
	if err != nil {
		return Page{}, err
	}
	if err := viewable(q.Parsed, len(q.Parsed.Identity()), order.WindowStart != nil); err != nil {
		return Page{}, err
	}
	options, after, err := rankingOf(q.Parsed, order)
	if err != nil {
		return Page{}, err
	}
	if _, ok := v.topics.Topic(output.Results.Topic(q.ID)); !ok {
		return Page{}, nil
	}
	page, err := v.page(ctx, q, options, after, order.Limit)
	switch f := fault.As(err); {
	case err == nil:
		return page, nil // also if ctx has ended meanwhile
	case f != nil && f.Code == spec.CodeUnknownTopic:
		return Page{}, nil // the topic exists but is not open yet, or has just been deleted
	case ctx.Err() != nil && (f == nil || f.Code != codeBehind):
		return Page{}, errBehind(0)
	}
	return Page{}, fmt.Errorf("view of query %q: %w", name, err)
}

// rankingOf returns how to sort rows, and the place after which the page begins.
func rankingOf(q *spec.Query, order Order) (o latest.Options, after latest.Place, err error) {
	invalid := func(parameter, format string, args ...any) error {
		return fault.New(fault.Invalid, "invalid_parameter", format, args...).With("parameter", parameter)
	}
	o = latest.Options{Window: order.WindowStart, MinRows: MaxRows + 1}
	o.Windows = q.Withdraws() && !q.Tables() && !q.Running() && order.WindowStart == nil
	if name, descending := strings.CutPrefix(order.By, "-"); name != "" {
		members := plan.OutputMembers(q)
		path := []string{name}
		if !slices.Contains(members, name) {
			path = strings.Split(name, ".")
		}
		if members != nil && !slices.Contains(members, path[0]) { // whole records may have any member
			return o, after, invalid("order", "the rows of query %q have no member %q; they have %s", q.Name, name,
				strings.Join(members, ", "))
		}
		steps := make([]codecs.Step, len(path))
		for i, member := range path {
			steps[i].Member = member
		}
		by := codecs.NewPath(steps...)
		o.By, o.Descending = &by, descending
	}
	if order.After != "" {
		if after, err = latest.ParsePlace(order.After); err != nil {
			return o, after, invalid("after", `after is the "next" of the page before`)
		}
	}
	return o, after, nil
}

// page returns the first rows of a query after a place.
func (v *Views) page(
	ctx context.Context, q *catalogue.Query, options latest.Options, after latest.Place, limit int,
) (Page, error) {
	view := v.of(q.Shard, q.ID)
	key := rankingKey{id: q.ID, descending: options.Descending, windows: options.Windows, window: math.MinInt64}
	if options.By != nil {
		key.by = options.By.String()
	}
	if options.Window != nil {
		key.window = *options.Window
	}
	r := v.ranking(key, options, after)
	page, err := r.page(ctx, view, q, after, limit)
	if errors.Is(err, errLeftOut) && !options.Windows && r.options.After != after {
		r = v.rankingFrom(key, options, after)
		page, err = r.page(ctx, view, q, after, limit)
	}
	if errors.Is(err, errLeftOut) {
		return view.scan(ctx, options, after, limit)
	}
	return page, err
}

func pageOf(rows []json.RawMessage, next latest.Place) Page {
	page := Page{Rows: rows}
	if next != (latest.Place{}) {
		page.Next = next.String()
	}
	return page
}

// scan finds a page in the logs, for a ranking that does not fit into memory.
func (v *queryView) scan(
	ctx context.Context, options latest.Options, after latest.Place, limit int,
) (page Page, err error) {
	withdraws := options.Windows
	options.Windows, options.After, options.MinRows, options.MaxBytes = false, after, limit+1, 0
	err = v.consistent(ctx, func(p bus.Partition, copied Copy) (bool, error) {
		rows := latest.New(options)
		c := newCollector(v.topics, copied.Rows(v.id), output.Results.Range(v.id, p.First, p.Next))
		c.withdraws, c.closed, c.spare, c.start = withdraws, math.MaxInt64, 1, options.Window
		err := c.collect(ctx, func(_ context.Context, b log.Block) error {
			records := b.Records(0, 0)
			for record, ok := records.Next(); ok; record, ok = records.Next() {
				rows.Add([][]byte{record.Value}, [][]byte{record.Key})
			}
			return records.Err()
		})
		found, next, _ := rows.Page(after, limit)
		page = pageOf(found, next)
		return false, err
	})
	return page, err
}
