package queries

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/results/view"
)

// A followed view as NDJSON, one JSON value a line:
//
//	{"meta":{"query":"q","reset":true}}      reset: all rows follow, so the client forgets those that it has
//	{"key":"[\"York\"]","row":{…}}           sets the row with the key
//	{"key":"[\"York\"]","row":null}          withdraws it
//	{"consistent":{"offset":"7-2-176…"}}     the rows so far are the view at one moment
//	{"heartbeat":{"offset":"7-2-176…"}}      likewise, after a time without changes
//	{"ok":false,"error":…}                   last, of an error
//
// While the view is stale, "meta", "consistent" and "heartbeat" have the field "stale". When the query first leaves
// out a kind of row, a "consistent" follows that has the field "warnings".
//
// A key is a string, because JavaScript would round large numbers in an array, and so merge different keys.
//
// As server-sent events, a change is the data of an unnamed event, and the others are the data of events with their
// names. Only those with an offset have an ID, so a browser that reconnects gets an unfinished round again.

// viewStream is one followed view.
type viewStream struct {
	*transport.Stream
	subscription *view.Subscription
	pending      bool // the last event does not end a round
	freshness    *node.Freshness
	warnings     func() []string // returns each warning once
}

// errEnded means that the client is gone, or that the stream has got its last event.
var errEnded = errors.New("the stream has ended")

// followView answers GET /queries/{name}/view?follow=1.
func (h *Handler) followView(req *transport.Request, r viewRequest) error {
	switch {
	case r.order.Limit != 0:
		return httperror.InvalidParameter("limit",
			`cannot be combined with follow=1; select rows with "filter", or with "top" in the query`)
	case r.order.After != "":
		return httperror.InvalidParameter("after", `cannot be combined with follow=1; resume a stream with "offset"`)
	case r.format != "json" && r.format != "ndjson":
		return httperror.InvalidParameter("format", "has to be ndjson with follow=1, not %q", r.format)
	}
	offset, _ := req.Params.Get("offset")
	last := string(req.Header("Last-Event-ID"))
	if last != "" {
		offset = last
	}
	ctx := req.Deadline()
	subscription, err := h.queries.Views.FollowView(ctx, r.query, r.order, offset)
	// A browser gives up after an error status, but connects again when a stream ends.
	browser := req.WantsEvents()
	if (browser || last != "") && view.IsGone(err) {
		subscription, err = h.queries.Views.FollowView(ctx, r.query, r.order, "")
	}
	if browser && fault.Retryable(err) {
		return req.Stream(ViewScopes, h.coversWith(r.query, ViewScopes), func(s *transport.Stream) { s.Fail(err) })
	}
	if err != nil {
		return err
	}
	if req.Method() == http.MethodHead {
		subscription.Close()
	}
	base := req.UntilShutdown()
	stream := &viewStream{
		subscription: subscription, pending: true, freshness: h.newFreshness(req, r.query),
		warnings: h.newWarnings(req, r.query),
	}
	return req.Stream(ViewScopes, h.coversWith(r.query, ViewScopes), func(s *transport.Stream) {
		defer subscription.Close()
		subscription.SetMeter(s.Meter())
		stream.Stream, s.Status = s, stream.freshness
		stream.run(base, r.query)
	})
}

// run writes the stream. It ends when the client disconnects or reads nothing for the write timeout.
func (s *viewStream) run(ctx context.Context, query string) {
	if !s.subscription.Resumed() {
		s.ForgetID()
	}
	meta, _ := codecs.MarshalJSON(struct {
		Query    string   `json:"query"`
		Reset    bool     `json:"reset"`
		Warnings []string `json:"warnings,omitempty"` // about the filter
	}{query, !s.subscription.Resumed(), s.subscription.Warnings()}) // cannot fail
	s.Event("meta", append(s.freshness.Append(meta[:len(meta)-len("}")]), '}'))
	for {
		err := s.subscription.Next(ctx, s.send)
		if errors.Is(err, errEnded) || s.Stopping() {
			return
		}
		if err != nil {
			s.Fail(err)
			return
		}
		if warnings := s.warnings(); s.pending || warnings != nil {
			s.mark("consistent", warnings)
		}
		if !s.Flush() || !s.wait(ctx) {
			return
		}
	}
}

func (s *viewStream) send(c view.Change) error {
	s.pending = true
	s.Unnumbered(func(dst []byte) []byte {
		dst = append(codecs.AppendJSONString(append(dst, `{"key":`...), string(c.Key)), `,"row":`...)
		if c.Row == nil {
			return append(dst, "null}"...)
		}
		return append(append(dst, c.Row...), '}')
	})
	if s.Full() && (!s.Flush() || s.Stopping()) {
		return errEnded
	}
	return nil
}

// mark adds an event with the offset and some warnings, and with the age of a stale view.
func (s *viewStream) mark(event string, warnings []string) {
	offset := s.subscription.Offset()
	s.TextID(offset)
	data := s.freshness.Append(fmt.Appendf(nil, `{"offset":%q`, offset))
	s.Event(event, append(appendWarnings(data, warnings), '}'))
	s.pending = false
}

// wait waits for changes, or until a heartbeat is due. It returns false if the stream has ended.
func (s *viewStream) wait(ctx context.Context) bool {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	wake := s.Wait(s.subscription.Changed(ctx))
	switch {
	case wake != transport.Heartbeat:
	case s.freshness.Recovered(): // the changes that the client has missed come first
		s.pending = true
	default:
		s.mark("heartbeat", nil)
	}
	return wake != transport.Ended
}
