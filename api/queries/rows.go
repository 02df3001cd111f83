package queries

import (
	"context"
	"encoding/json"
	"math"
	"net/http"

	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/results"
	"leat/queries/view"
)

// page has the parameters of a request for rows.
type page struct {
	query  string
	offset log.Offset
	limit  int
}

// page reads the parameters. absent and most are those of Params.Limit.
func (h *Handler) page(req *transport.Request, absent, most int) (page, error) {
	name, err := h.query(req)
	if err != nil {
		return page{}, err
	}
	offset, err := req.Params.Integer("offset", 0, math.MaxInt64, 0)
	if err != nil {
		return page{}, err
	}
	limit, err := req.Params.Limit(absent, most)
	return page{query: name, offset: log.Offset(offset), limit: limit}, err
}

// Results answers GET /queries/{name}/results with Rows, or with their stream.
func (h *Handler) Results(req *transport.Request) error {
	follow, err := req.Params.Flag("follow")
	if err != nil {
		return err
	}
	if follow {
		return h.follow(req)
	}
	a, rows, err := h.rows(req, h.queries.Results)
	if err != nil {
		return err
	}
	a.Complete = &rows.Complete
	req.SetHeader(runHeader, rows.Run)
	return req.SendValue(http.StatusOK, transport.TypeJSON, a)
}

// Viewed has the latest row of one group, or a page of those of all groups.
type Viewed struct {
	OK  transport.OK    `json:"ok"`
	Row json.RawMessage `json:"row,omitempty"`
	*ViewedPage
}

// ViewedPage is a page of rows in order.
type ViewedPage struct {
	Rows []json.RawMessage `json:"rows"`
	Next *string           `json:"next"` // null on the last page
}

// View answers GET /queries/{name}/view.
func (h *Handler) View(req *transport.Request) (a Viewed, err error) {
	name, err := h.query(req)
	if err != nil {
		return a, err
	}
	start, err := req.Params.Time("window_start")
	if err != nil {
		return a, err
	}
	ctx := req.Deadline()
	order, ordered := req.Params.Get("order")
	_, limited := req.Params.Get("limit")
	_, continued := req.Params.Get("after")
	if ordered || limited || continued {
		a.ViewedPage, err = h.viewInOrder(ctx, req, name, view.Order{By: order, WindowStart: start})
	} else {
		a.Row, err = h.queries.View(ctx, name, req.Params.List, start)
	}
	return a, err
}

// viewInOrder answers GET /queries/{name}/view?order=.
func (h *Handler) viewInOrder(
	ctx context.Context, req *transport.Request, name string, order view.Order,
) (_ *ViewedPage, err error) {
	if len(req.Params.List) > 0 {
		return nil, fault.New(fault.Invalid, "invalid_parameter",
			"order is for the rows of all groups, key for the row of one").With("parameter", "key")
	}
	if order.Limit, err = req.Params.Limit(node.DefaultPage, node.MaxPage); err != nil {
		return nil, err
	}
	order.After, _ = req.Params.Get("after")
	page, err := h.queries.ViewInOrder(ctx, name, order)
	return &ViewedPage{transport.NotNil(page.Rows), transport.OrNull(page.Next)}, err
}

// Rows is a page of results, late rows or dead letters.
type Rows struct {
	OK       transport.OK      `json:"ok"`
	Rows     []json.RawMessage `json:"rows"`
	Next     log.Offset        `json:"next_offset"`
	Skipped  int64             `json:"skipped,omitempty"`  // rows before the first one that have been deleted
	Complete *bool             `json:"complete,omitempty"` // results only: a bounded run has ended
}

// Late answers GET /queries/{name}/late.
func (h *Handler) Late(req *transport.Request) (Rows, error) {
	a, _, err := h.rows(req, h.queries.Late)
	return a, err
}

// DeadLetters answers GET /queries/{name}/dead-letters.
func (h *Handler) DeadLetters(req *transport.Request) (Rows, error) {
	a, _, err := h.rows(req, h.queries.DeadLetters)
	return a, err
}

type readRows func(name string, offset log.Offset, limit int) (results.Rows, error)

func (h *Handler) rows(req *transport.Request, read readRows) (a Rows, rows results.Rows, err error) {
	p, err := h.page(req, node.DefaultPage, node.MaxPage)
	if err != nil {
		return a, rows, err
	}
	rows, err = read(p.query, p.offset, p.limit)
	return Rows{Rows: transport.NotNil(rows.Rows), Next: rows.Next, Skipped: rows.Skipped}, rows, err
}
