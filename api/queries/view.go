package queries

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"slices"
	"time"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/queries/engine/monitor"
	"leat/queries/output"
	"leat/queries/results/view"
)

// ViewScopes are the scopes of which a token needs one to read a view.
const ViewScopes = access.Query | access.View | access.Read

// offsetHeader is the header of a download of a view that has the offset from which its changes can be followed.
const offsetHeader = "Leat-Offset"

// warningsHeader is the header of a download or scrape that has a JSON array with Viewed.Warnings.
const warningsHeader = "Leat-Warnings"

// scrapeTime limits a scrape. Unlike a page, it cannot continue in the next call, and its filter may have to read the
// whole view, so the usual deadline would fail every scrape of a large view.
const scrapeTime = 5 * time.Minute

// The media types of views, besides those of JSON.
const (
	typeCSV        = "text/csv; charset=utf-8; header=present"
	typePrometheus = "text/plain; version=0.0.4; charset=utf-8"
)

// Viewed has the latest row of one group, or a page of those of all groups.
type Viewed struct {
	OK  transport.OK    `json:"ok"`
	Row json.RawMessage `json:"row,omitempty"`
	*ViewedPage
	// Warnings say which rows the query has left out, and why a filter may not select the rows that were meant.
	Warnings []string `json:"warnings,omitempty"`
	// Stale is present if the rows are out of date.
	Stale *monitor.Stale `json:"stale,omitempty"`
}

// ViewedPage is a page of rows in order.
type ViewedPage struct {
	Rows []json.RawMessage `json:"rows"`
	Next *string           `json:"next"` // null on the last page
	// NoRows says why the query has written no row yet, and what helps.
	NoRows *monitor.Wait `json:"no_rows,omitempty"`
}

// viewRequest has the parameters of a request for a view.
type viewRequest struct {
	query  string
	order  view.Order // its Limit is 0 if none is given
	format string
	follow bool
	lists  string // a parameter that asks for all rows; "" if there is none
}

// View answers GET /queries/{name}/view with Viewed, with all rows in another format, or with a stream.
func (h *Handler) View(req *transport.Request) error {
	r, err := h.viewRequest(req)
	switch {
	case err != nil:
		return err
	case r.follow:
		return h.followView(req, r)
	case r.format == "prometheus":
		return h.scrapeView(req, r)
	case r.format != "json":
		return h.downloadView(req, r)
	}
	a := Viewed{Stale: node.MarkStale(req, h.stale(req, r.query))}
	ctx := req.Deadline()
	if r.lists == "" {
		a.Row, err = h.viewRow(ctx, req, r)
	}
	if r.lists != "" || errors.Is(err, view.ErrNoKey) {
		r.order.Limit = min(cmp.Or(r.order.Limit, node.DefaultPage), node.MaxPage)
		r.order.Meter = req.AnswerMeter(pageCopies)
		var page view.Page
		page, err = h.queries.Views.ViewInOrder(ctx, r.query, r.order)
		a.ViewedPage = &ViewedPage{Rows: transport.NotNil(page.Rows), Next: transport.OrNull(page.Next)}
		a.Warnings = page.Warnings
		if err == nil && len(page.Rows) == 0 {
			a.NoRows = h.whyEmpty(ctx, req, r.query)
		}
	}
	if errors.Is(err, view.ErrEmpty) {
		if why := h.whyEmpty(ctx, req, r.query); why != nil {
			err = fault.New(fault.NotFound, "not_found", "query %q has written no row: %s; %s", r.query, why.Message,
				why.Advice).With("no_rows", why)
		}
	}
	a.Warnings = slices.Concat(a.Warnings, h.warnings(req, r.query))
	if len(a.Warnings) > 0 && fault.KindOf(err) == fault.NotFound { // the row may be among those that were left out
		err = fault.As(err).With("warnings", a.Warnings)
	}
	if a.Stale != nil && fault.KindOf(err) == fault.NotFound { // the database may have the row by now
		return fault.As(err).With("stale", a.Stale)
	}
	if err != nil {
		return err
	}
	return req.SendValue(http.StatusOK, transport.TypeJSON, a)
}

// viewRow returns the row of one group. If memory is short, it waits without the row, and then reads it again.
func (h *Handler) viewRow(ctx context.Context, req *transport.Request, r viewRequest) (json.RawMessage, error) {
	row, err := h.queries.Views.View(ctx, r.query, req.Params.List, r.order.WindowStart)
	size := int64(pageCopies * len(row))
	if err != nil || req.AnswerMemory().Take(size) {
		return row, err
	}
	if err := req.ReserveAnswer(int(size)); err != nil {
		return nil, err
	}
	return h.queries.Views.View(req.Deadline(), r.query, req.Params.List, r.order.WindowStart)
}

// whyEmpty says why a query has written no row. It returns nil if it has written one, or if the token may read only
// the view, because the reason may quote records.
func (h *Handler) whyEmpty(ctx context.Context, req *transport.Request, query string) *monitor.Wait {
	if !h.mayExplain(req, query) {
		return nil
	}
	if first, err := h.queries.Logs.Rows(query, output.Results, 0, 1, memory.Unmetered); err != nil || first.Next > 0 {
		return nil
	}
	return h.audience(req).Wait(h.queries.Status.WhyNoRows(ctx, query))
}

// setWarnings sets warningsHeader if there are warnings.
func setWarnings(req *transport.Request, warnings []string) {
	if len(warnings) > 0 {
		text, _ := codecs.MarshalJSON(warnings) // cannot fail
		req.SetHeader(warningsHeader, string(text))
	}
}

func (h *Handler) viewRequest(req *transport.Request) (r viewRequest, err error) {
	if r.query, err = h.queryWith(req, ViewScopes); err != nil {
		return r, err
	}
	p := &req.Params
	var errs [4]error
	r.order.WindowStart, errs[0] = p.Time("window_start")
	r.order.Limit, errs[1] = p.Limit(0, math.MaxInt)
	r.format, errs[2] = p.Choice("format", "json", "json", "ndjson", "csv", "prometheus")
	r.follow, errs[3] = p.Flag("follow")
	r.order.By, _ = p.Get("order")
	r.order.After, _ = p.Get("after")
	r.order.Filter, _ = p.Get("filter")
	for _, name := range []string{"after", "limit", "filter", "order"} {
		if _, given := p.Get(name); given {
			r.lists = name
		}
	}
	if r.follow {
		r.lists = "follow"
	} else if r.format != "json" {
		r.lists = "format"
	}
	_, resumes := p.Get("offset")
	switch err := cmp.Or(errs[:]...); {
	case err != nil:
		return r, err
	case r.lists != "" && len(p.List) > 0:
		return r, httperror.InvalidParameter("key",
			`selects a single row, and cannot be combined with %q; select several rows with "filter"`, r.lists)
	case resumes && !r.follow:
		return r, httperror.InvalidParameter("offset", `needs follow=1; for the next page, send "next" as "after"`)
	}
	return r, nil
}

// scrapeView answers with the rows as metrics.
func (h *Handler) scrapeView(req *transport.Request, r viewRequest) error {
	ctx := req.WhileConnected(req.Timeout(scrapeTime))
	stale := h.stale(req, r.query)
	rows, err := h.queries.Views.OpenView(ctx, r.query, r.order)
	if err != nil {
		return err
	}
	rows.SetMeter(req.AnswerMeter(pageCopies))
	out, err := rows.AppendPrometheus(ctx, req.Out())
	setWarnings(req, slices.Concat(rows.Warnings(), h.warnings(req, r.query)))
	node.MarkStale(req, stale)
	if err := cmp.Or(rows.Close(), err); err != nil {
		req.Discard(out)
		return err
	}
	return req.Send(http.StatusOK, typePrometheus, out)
}

// downloadCopies is how many times a row is in memory during a download: as it was read, in cells, and as a line.
const downloadCopies = 3

// downloadView answers with all rows as CSV or NDJSON.
func (h *Handler) downloadView(req *transport.Request, r viewRequest) error {
	stale := h.stale(req, r.query)
	rows, err := h.queries.Views.OpenView(req.Deadline(), r.query, r.order)
	if err != nil {
		return err
	}
	if rows.Check() != nil {
		return rows.Close()
	}
	contentType, write := transport.TypeNDJSON, rows.WriteNDJSON
	if r.format == "csv" {
		contentType, write = typeCSV, rows.WriteCSV
		req.SetHeader("Content-Disposition", `attachment; filename="`+r.query+`.csv"`)
	}
	setWarnings(req, slices.Concat(rows.Warnings(), h.warnings(req, r.query)))
	node.MarkStale(req, stale)
	req.SetHeader(offsetHeader, rows.Resume())
	req.SetHeader("Cache-Control", "no-store")
	if req.Method() == http.MethodHead {
		return cmp.Or(rows.Close(), req.Send(http.StatusOK, contentType, req.Out()))
	}
	ctx := req.WhileReceiving()
	meter := req.AnswerMeter(downloadCopies)
	req.DownloadAs(contentType, ViewScopes, h.coversWith(r.query, ViewScopes), func(w io.Writer) error {
		defer meter.Release()
		rows.SetMeter(meter)
		err := write(ctx, w)
		if err = cmp.Or(rows.Close(), err); err != nil { // the client reads the reason at the end of the incomplete file
			_, _ = w.Write(httperror.Append(nil, httperror.Classify(err)))
		}
		return err
	})
	return nil
}
