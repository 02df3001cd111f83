package queries

import (
	"context"
	"encoding/json"
	"math"
	"net/http"
	"time"

	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/memory"
	"leat/log"
	"leat/queries/engine/monitor"
	"leat/queries/output"
	"leat/queries/results"
)

// page has the parameters of a request for rows.
type page struct {
	query  string
	offset log.Offset
	limit  int
	atEnd  bool // offset was the end of the log when the request came
}

// page reads the parameters. absent and most are those of Params.Limit.
func (h *Handler) page(req *transport.Request, of output.Log, absent, most int) (page, error) {
	name, err := h.query(req)
	if err != nil {
		return page{}, err
	}
	offset, err := req.Params.Integer("offset", 0, math.MaxInt64, 0)
	if err != nil {
		return page{}, err
	}
	p := page{query: name, offset: log.Offset(offset)}
	if p.limit, err = req.Params.Limit(absent, most); err != nil {
		return p, err
	}
	if p.atEnd, err = req.Params.StartsAtEnd(); p.atEnd {
		p.offset, err = h.queries.Logs.End(req.Deadline(), name, of)
	}
	return p, err
}

// Results answers GET /queries/{name}/results with Rows, or with their stream.
func (h *Handler) Results(req *transport.Request) error {
	follow, err := req.Params.Flag("follow")
	if err != nil {
		return err
	}
	mark, err := req.Params.Flag("mark")
	if err != nil {
		return err
	}
	of := output.Results
	recomputed, err := req.Params.Flag("recomputed")
	switch {
	case err != nil:
		return err
	case follow && mark:
		return httperror.InvalidParameter("mark",
			"cannot be combined with follow=1; follow the view to get changes with their keys")
	case follow && recomputed:
		return httperror.InvalidParameter("recomputed",
			"cannot be combined with follow=1, because its offsets begin again with each replacement")
	case follow:
		return h.follow(req)
	case recomputed:
		of = results.Recomputed
	}
	a, rows, err := h.rows(req, of)
	if err != nil {
		return err
	}
	if mark {
		rows.Mark() // a has the same slice
	}
	a.Complete, a.Changes, a.Version = &rows.Complete, rows.Changes, rows.Version
	name, _ := queryName(req) // h.rows has checked it
	a.Warnings = h.warnings(req, name)
	if a.PastEnd > 0 {
		a.NoRows = new(monitor.PastEndWait(rows.Next, a.PastEnd))
	} else if len(a.Rows) == 0 {
		a.NoRows = h.audience(req).Wait(h.queries.Status.WhyNoRows(req.Deadline(), name))
	}
	req.SetHeader(runHeader, rows.Run)
	return req.SendValue(http.StatusOK, transport.TypeJSON, a)
}

// Rows is a page of results, late rows or dead letters.
type Rows struct {
	OK       transport.OK      `json:"ok"`
	Rows     []json.RawMessage `json:"rows"`
	Next     log.Offset        `json:"next_offset"`
	Skipped  int64             `json:"skipped,omitempty"`  // rows before the first one that have been deleted
	Complete *bool             `json:"complete,omitempty"` // results only: a bounded run has ended
	Changes  bool              `json:"changes,omitempty"`  // results only: rows may replace or withdraw earlier ones
	// Version is present with recomputed=1. If it differs between two pages, their offsets do not belong together.
	Version string `json:"version,omitempty"`
	// PastEnd is how far the offset is beyond the end of the log: the number of future rows that the reader would skip.
	PastEnd int64 `json:"past_end,omitempty"`
	// Truncated is true if the page has fewer rows than the limit, although more follow at next_offset.
	Truncated bool `json:"truncated,omitempty"`
	// Warnings say which rows the results lack, because they were late or had errors.
	Warnings []string `json:"warnings,omitempty"`
	// NoRows says why a page of results is empty, and what helps.
	NoRows *monitor.Wait `json:"no_rows,omitempty"`
	// Stale is present if newer rows may be missing: the query does not keep up, or the node cannot serve a shard.
	Stale *monitor.Stale `json:"stale,omitempty"`
}

// Late answers GET /queries/{name}/late.
func (h *Handler) Late(req *transport.Request) (Rows, error) {
	a, _, err := h.rows(req, output.Late)
	return a, err
}

// DeadLetters answers GET /queries/{name}/dead-letters.
func (h *Handler) DeadLetters(req *transport.Request) (Rows, error) {
	a, _, err := h.rows(req, output.Dead)
	return a, err
}

// pageCopies is how many times the rows of a page are in memory: as they were read, twice in the growing buffer of
// package json, and in the response.
const pageCopies = 4

func (h *Handler) rows(req *transport.Request, of output.Log) (a Rows, rows results.Rows, err error) {
	p, err := h.page(req, of, node.DefaultPage, node.MaxPage)
	if err != nil {
		return a, rows, err
	}
	stale := node.MarkStale(req, h.stale(req, p.query))
	rows, err = h.readPage(req, p, of, req.AnswerMeter(pageCopies))
	a = Rows{Rows: transport.NotNil(rows.Rows), Next: rows.Next, Skipped: rows.Skipped, Stale: stale}
	a.Truncated, a.PastEnd = rows.Truncated, rows.PastEnd
	return a, rows, err
}

// confirmTime limits the time that a read waits to learn whether its offset is past the end.
const confirmTime = time.Second

// readPage reads a page. Its PastEnd is set only if the leader confirms it, because the client may have its offset
// from a node that is ahead of this one.
func (h *Handler) readPage(req *transport.Request, p page, of output.Log, meter memory.Meter) (results.Rows, error) {
	rows, err := h.queries.Logs.Rows(p.query, of, p.offset, p.limit, meter)
	if err != nil || rows.PastEnd == 0 {
		return rows, err
	}
	ctx, cancel := context.WithTimeout(req.Deadline(), confirmTime)
	defer cancel()
	if h.queries.Logs.CatchUp(ctx, p.query) != nil { // the field "stale" reports a lasting outage
		rows.PastEnd = 0
		return rows, nil
	}
	return h.queries.Logs.Rows(p.query, of, p.offset, p.limit, meter)
}
