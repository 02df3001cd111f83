package queries

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"time"

	"leat/api/access"
	"leat/api/fanout"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/queries/engine/monitor"
	"leat/queries/manage/status"
	"leat/queries/output"
)

// A followed result as NDJSON, one JSON value a line:
//
//	{"meta":{"query":"q","next_offset":0,"run":"7"}}       run changes when the query is restarted
//	{"skipped":{"rows":7,"next_offset":7}}                 before a row if some are gone
//	{"offset":0,"row":{…}}                                 any number of rows
//	{"heartbeat":{"next_offset":1,"watermark":1700000000000}}   also "no_rows", once for each reason of a pause
//	{"complete":true,"next_offset":1}                      last, of a bounded run
//	{"ok":false,"error":…}                                 last, of an error
//
// The field "warnings" reports each kind of row that the query has left out, once. It is in "meta", in "complete",
// or in an extra heartbeat. Like every heartbeat, that is only sent when the client has all rows so far.
//
// While the result is stale, "meta" and "heartbeat" have the field "stale". A heartbeat follows each change of that.
// While the offset is beyond the end of the results, they have the field "past_end".
//
// As server-sent events: the meta line is the data of the event "meta", a row is
// the data of an unnamed event whose id is its offset, the others are the data of
// the events "skipped", "heartbeat", "complete" and "error".

// runHeader is the header of responses with results that has the run of their rows.
const runHeader = "Leat-Run"

// followPage is how many rows are read at a time.
const followPage = 256

// resultStream is one followed result.
type resultStream struct {
	*transport.Stream
	queries     *Service
	audience    *status.Audience
	freshness   *node.Freshness
	page        page
	meter       memory.Meter
	follower    *fanout.Follower[resultPage]
	resultPage               // to be written next
	began       string       // Rows.Run of the first rows
	pastEnd     int64        // how far the offset is beyond the end of the results
	sent        bool         // a row has been sent
	reason      string       // of the last "no_rows" that was sent after the last row
	checkToken  func() error // another spec may read topics that the token does not cover
	readCaveats func() []monitor.Caveat
	told        monitor.Told // the caveats that have been sent
}

// follow answers GET /queries/{name}/results?follow=1: it streams new rows until the query is complete, the limit is
// reached or the server shuts down. An error before the first row is answered with an HTTP error status.
func (h *Handler) follow(req *transport.Request) error {
	p, err := h.page(req, output.Results, math.MaxInt, math.MaxInt)
	if err != nil {
		return err
	}
	again, err := p.resume(req)
	if err != nil {
		return err
	}
	grants := req.Grants // a stream outlives its request
	f := &resultStream{queries: h.queries, audience: h.audience(req), page: p}
	f.readCaveats = func() []monitor.Caveat { return h.caveats(grants, p.query) }
	f.checkToken = func() error { return h.covers(p.query)(grants) }
	if !grants.Limited(access.Query) {
		f.checkToken = func() error { return nil }
	}
	ended, err := h.probe(req, f)
	if err != nil {
		return err
	}
	if again && (p.limit == 0 || ended) {
		return req.SendStatus(http.StatusNoContent) // only then does a browser stop connecting again
	}
	req.SetHeader(runHeader, f.began)
	f.freshness = h.newFreshness(req, p.query)
	return req.Stream(access.Query, h.covers(p.query), func(s *transport.Stream) {
		f.Stream, f.meter, s.Status = s, s.Meter(), f.freshness
		f.follower = h.followers.Join(resultFollowers{query: p.query, run: f.began, grants: grants.Key()}, s.Budget())
		defer f.follower.Leave()
		f.run()
	})
}

// beforeFirstRow is the event ID of a stream that has started at the end of an empty log.
const beforeFirstRow = "-1"

// resume moves p behind the last event that a browser has received. again is true if the browser has connected again.
func (p *page) resume(req *transport.Request) (again bool, err error) {
	if p.atEnd && string(req.Header("Last-Event-ID")) == beforeFirstRow {
		p.offset = 0
		return req.WantsEvents(), nil
	}
	offset, again, err := req.ResumeFrom(int64(p.offset), 1)
	if again && p.limit != math.MaxInt && !p.atEnd { // the limit is for all its connections
		p.limit -= min(p.limit, int(max(0, offset-int64(p.offset))))
	}
	p.offset = log.Offset(offset)
	return again, err
}

// probe sets f.began and f.pastEnd, and reports whether the query is complete without a row at the offset. It keeps no
// rows, because a stream can reserve memory only after its handler has returned.
func (h *Handler) probe(req *transport.Request, f *resultStream) (ended bool, err error) {
	meter := req.AnswerMeter(1)
	defer meter.Release()
	first := f.page
	first.limit = min(first.limit, 1)
	rows, err := h.readPage(req, first, output.Results, meter)
	f.began, f.pastEnd = rows.Run, rows.PastEnd
	return rows.Complete && len(rows.Rows) == 0, err
}

// read reads the next rows. It returns false if the stream has ended with an error.
func (f *resultStream) read() bool {
	var err error
	f.resultPage = resultPage{}
	f.resultPage, err = f.nextPage()
	f.pastEnd = min(f.pastEnd, f.rows.PastEnd) // only the first value has been confirmed
	if err == nil && len(f.rows.Rows) > 0 {
		err = f.checkToken()
	}
	if err == nil && f.rows.Run != f.began {
		f.ForgetID() // after the restart, another row has this ID
		err = fault.New(fault.Conflict, "query_restarted", "query %q was restarted: its rows begin at offset 0 again",
			f.page.query)
	}
	if err != nil {
		f.Fail(err)
	}
	return err == nil
}

// run writes the stream. It ends when the client disconnects or reads nothing for the write timeout.
func (f *resultStream) run() {
	meta := fmt.Appendf(nil, `{"query":%q,"next_offset":%d,"run":%q`, f.page.query, f.page.offset, f.began)
	if f.page.atEnd { // a browser that connects again before the first row must not start at a later end
		f.ID(int64(f.page.offset) - 1)
	}
	f.Event("meta", append(appendWarnings(f.appendStatus(meta), f.told.News(f.readCaveats())), '}'))
	for f.read() {
		f.appendRows()
		switch {
		case f.rows.Complete:
			if !f.sent && !f.page.atEnd { // a browser that connects again needs an id, as if of the row before
				f.ID(max(0, int64(f.page.offset)-1))
			}
			last := fmt.Appendf(nil, `{"complete":true,"next_offset":%d`, f.page.offset)
			f.Last("complete", append(appendWarnings(last, f.warnings()), '}'))
			return
		case len(f.rows.Rows) == 0 && f.rows.Stopped != nil:
			f.Fail(f.rows.Stopped)
			return
		case len(f.rows.Rows) == 0:
			if warnings := f.warnings(); warnings != nil || f.freshness.Changed() {
				f.Event("heartbeat", append(appendWarnings(f.heartbeat(), warnings), '}'))
			}
		}
		if !f.Flush() || f.page.limit == 0 {
			return
		}
		if len(f.rows.Rows) == 0 && !f.waitForRows() {
			return
		}
	}
}

// warnings returns the warnings that the client has not got yet.
func (f *resultStream) warnings() []string { return f.told.News(f.caveats()) }

// waitForRows waits for more rows and sends heartbeats meanwhile. It returns false if the stream has to end.
func (f *resultStream) waitForRows() bool {
	arrived, err := f.arrival()
	if err != nil {
		f.Fail(err)
		return false
	}
	switch f.Wait(arrived) {
	case transport.Arrived:
		return true
	case transport.Ended:
		return false
	}
	f.Event("heartbeat", append(f.appendNoRows(f.heartbeat()), '}'))
	return f.Flush()
}

// heartbeat returns the data of a heartbeat without its closing brace.
func (f *resultStream) heartbeat() []byte {
	watermark := "null"
	if f.rows.Watermark != nil {
		watermark = strconv.FormatInt(*f.rows.Watermark, 10)
	}
	return f.appendStatus(fmt.Appendf(nil, `{"next_offset":%d,"watermark":%s`, f.page.offset, watermark))
}

// appendStatus appends the fields "past_end" and "stale" to an open object, if they apply.
func (f *resultStream) appendStatus(dst []byte) []byte {
	if f.pastEnd > 0 {
		dst = fmt.Appendf(dst, `,"past_end":%d`, f.pastEnd)
	}
	return f.freshness.Append(dst)
}

// explainTime limits the time that a heartbeat waits for its explanation.
const explainTime = time.Second

// appendNoRows appends the field "no_rows" to a heartbeat, unless the client already knows the reason.
func (f *resultStream) appendNoRows(beat []byte) []byte {
	ctx, cancel := context.WithTimeout(context.Background(), explainTime) // a stream outlives its request's context
	defer cancel()
	var why *monitor.Wait
	if f.pastEnd > 0 {
		why = new(monitor.PastEndWait(f.page.offset, f.pastEnd))
	} else {
		why = f.audience.Wait(f.queries.Status.WhyNoRows(ctx, f.page.query))
	}
	if why == nil || why.Reason == f.reason {
		return beat
	}
	f.reason = why.Reason
	text, _ := json.Marshal(why) // it has only strings
	return append(append(beat, `,"no_rows":`...), text...)
}

// appendRows appends the rows in f.rows to the output buffer.
func (f *resultStream) appendRows() {
	offset := f.rows.Next - log.Offset(len(f.rows.Rows))
	if f.rows.Skipped > 0 {
		f.Event("skipped", fmt.Appendf(nil, `{"rows":%d,"next_offset":%d}`, f.rows.Skipped, offset))
	}
	for _, row := range f.rows.Rows {
		f.Item(int64(offset), func(dst []byte) []byte {
			if f.Events { // the event ID of a row is its offset
				return append(dst, row...)
			}
			dst = strconv.AppendInt(append(dst, `{"offset":`...), int64(offset), 10)
			return append(append(append(dst, `,"row":`...), row...), '}')
		})
		offset++
	}
	if len(f.rows.Rows) > 0 {
		f.sent, f.reason = true, ""
	}
	f.page.offset = f.rows.Next
	f.page.limit -= min(f.page.limit, len(f.rows.Rows))
}
