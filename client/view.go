package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
)

// View is the response with the latest row of a group.
type View struct {
	Answer
	Row json.RawMessage `json:"row"`
	// If the query has keys and none were given, Row is nil, and these are as in the first ViewPage.
	Rows []json.RawMessage `json:"rows,omitempty"`
	Next string            `json:"next,omitempty"`
	// Warnings say which rows the query has left out.
	Warnings []string `json:"warnings,omitempty"`
	// Stale is nil if the view is fresh.
	Stale *Stale `json:"stale,omitempty"`
}

// View returns the latest row of a group. keys has a value for each group_by field, as text or JSON. windowStart
// selects a window by its start in epoch milliseconds; nil selects the latest one.
func (q Queries) View(ctx context.Context, name string, keys []string, windowStart *int64) (found View, err error) {
	query := url.Values{"key": keys}
	if windowStart != nil {
		query.Set("window_start", strconv.FormatInt(*windowStart, 10))
	}
	return get[View](ctx, q.client, Path("queries", name, "view"), query)
}

// ViewOrder selects and sorts the latest rows of all groups.
type ViewOrder struct {
	// By has the members to sort by, separated by commas, each with a leading - in descending order; "" = sort by group.
	By          string
	Limit       int    // rows in a page; 0 = 100, and all rows for ExportView
	After       string // ViewPage.Next of the previous page; "" = the first page
	WindowStart *int64 // only the rows of this window, in epoch milliseconds; nil = the latest of each group
	Filter      string // an expression over the members of a row; "" = all rows
}

func (o *ViewOrder) values() url.Values {
	query := url.Values{"order": {o.By}}
	if o.Limit > 0 {
		query.Set("limit", strconv.Itoa(o.Limit))
	}
	if o.After != "" {
		query.Set("after", o.After)
	}
	if o.WindowStart != nil {
		query.Set("window_start", strconv.FormatInt(*o.WindowStart, 10))
	}
	if o.Filter != "" {
		query.Set("filter", o.Filter)
	}
	return query
}

// ViewPage is one page of the rows that ViewInOrder returns.
type ViewPage struct {
	Answer
	Rows []json.RawMessage `json:"rows"`
	Next string            `json:"next"` // "" if there are no more
	// Warnings say which rows the query has left out, and why the filter may not select the rows that were meant.
	Warnings []string `json:"warnings,omitempty"`
	// Stale is nil if the view is fresh.
	Stale *Stale `json:"stale,omitempty"`
}

// ViewInOrder returns the latest rows of all groups, sorted.
func (q Queries) ViewInOrder(ctx context.Context, name string, order ViewOrder) (page ViewPage, err error) {
	return get[ViewPage](ctx, q.client, Path("queries", name, "view"), order.values())
}

// ExportView writes the rows that a view has at one moment, in the format "csv", "ndjson" or "prometheus". For the
// first two it returns the offset from which FollowView gives the changes since then. After an error, what has been
// written is incomplete.
func (q Queries) ExportView(
	ctx context.Context, name string, order ViewOrder, format string, to io.Writer,
) (offset string, err error) {
	done, err := q.DownloadView(ctx, name, order, format, to)
	return done.Offset, err
}

// ViewDownload describes the rows that DownloadView has written.
type ViewDownload struct {
	Offset   string   // see ExportView
	Warnings []string // see ViewPage
	Stale    *Stale   // nil if the view was fresh
}

// DownloadView is like ExportView, but also returns the warnings, and the age of a stale view.
func (q Queries) DownloadView(
	ctx context.Context, name string, order ViewOrder, format string, to io.Writer,
) (done ViewDownload, err error) {
	query := order.values()
	query.Set("format", format)
	response, err := q.client.Open(ctx, Request{Method: http.MethodGet, Path: Path("queries", name, "view"), Query: query})
	if err != nil {
		return done, err
	}
	defer response.Body.Close()
	done.Offset = response.Header.Get("Leat-Offset")
	_ = json.Unmarshal([]byte(response.Header.Get("Leat-Warnings")), &done.Warnings) // the header is usually absent
	done.Stale = staleOf(response)
	return done, (&counted{to: to}).download(response)
}

// ViewChange is a step in following a view. Exactly one of Reset, Key and Offset is set.
type ViewChange struct {
	// Reset means that all rows of the view follow, so the caller has to forget those that it has.
	Reset bool `json:"reset,omitempty"`
	// Warnings may come with Reset or Offset, each once for a connection; see ViewPage.
	Warnings []string `json:"warnings,omitempty"`
	// Key identifies a row. It is the text of a JSON array with the values of the group. Row is the new row, or nil if
	// the key has none any more. The caller may never have got a row with that key.
	Key string          `json:"key,omitempty"`
	Row json.RawMessage `json:"row,omitempty"`
	// Offset means that the rows so far are those of the view at one moment. FollowView can continue from there.
	Offset string `json:"offset,omitempty"`
	// Stale comes with Reset and Offset while the view is stale. A step with an Offset also follows when the view becomes
	// stale or fresh, or gets another reason, although no row has changed.
	Stale *Stale `json:"stale,omitempty"`
}

// ViewFollower receives the rows of a view and their changes. It is not safe for concurrent use, except for Close.
type ViewFollower struct {
	*resumable
	order  ViewOrder
	offset string
	stale  string // the reason that the last step with an Offset had; "" if the view was fresh
}

// FollowView follows the rows of a view that order selects; its Limit and After have to be zero. Without an offset, the
// present rows come first. The caller has to close the follower.
func (q Queries) FollowView(ctx context.Context, name string, order ViewOrder, offset string) (*ViewFollower, error) {
	f := &ViewFollower{order: order, offset: offset}
	var err error
	f.resumable, err = q.client.resumable(ctx, Path("queries", name, "view"), f.rest)
	return f, err
}

func (f *ViewFollower) rest() url.Values {
	query := f.order.values()
	query.Set("follow", "1")
	if f.offset != "" {
		query.Set("offset", f.offset)
	}
	return query
}

// Next waits for a change. It reconnects if the connection breaks or the node stops, and then repeats the changes since
// the last Offset. After another error the next call tries again. If the code of the error is "changes_gone", as after
// a rebuild or a change of the columns, the next call begins again with a Reset.
func (f *ViewFollower) Next() (ViewChange, error) {
	for {
		var line struct {
			ViewChange
			Meta, Consistent, Heartbeat ViewChange
		}
		err := f.next(&line)
		if refused := (*Error)(nil); errors.As(err, &refused) && refused.Code == "changes_gone" {
			f.offset = ""
		}
		switch {
		case err != nil:
			return ViewChange{}, err
		case line.Meta.Reset:
			return line.Meta, nil
		case line.Consistent.Offset != "":
			f.reach(line.Consistent)
			return line.Consistent, nil
		case line.Heartbeat.Offset != "":
			if f.reach(line.Heartbeat) {
				return line.Heartbeat, nil
			}
		case line.Key != "":
			if string(line.Row) == "null" {
				line.Row = nil
			}
			return line.ViewChange, nil
		}
	}
}

// reach notes a step with an Offset. It reports whether the view has become stale or fresh, or has another reason.
func (f *ViewFollower) reach(c ViewChange) (changed bool) {
	before := f.stale
	f.offset, f.stale = c.Offset, ""
	if c.Stale != nil {
		f.stale = c.Stale.Reason
	}
	return f.stale != before
}
