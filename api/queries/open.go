package queries

import (
	"context"
	"encoding/json"

	"leat/api/node"
	"leat/api/transport"
	"leat/queries/engine/monitor"
	"leat/queries/manage/preview"
)

// OpenRows has the rows of open windows.
type OpenRows struct {
	OK        transport.OK      `json:"ok"`
	Rows      []json.RawMessage `json:"rows"`               // the oldest window first
	Truncated bool              `json:"truncated"`          // there are more rows
	Watermark *int64            `json:"watermark"`          // null before the first event time
	Warnings  []string          `json:"warnings,omitempty"` // as in Rows
	Stale     *monitor.Stale    `json:"stale,omitempty"`    // as in Rows
}

// Open answers GET /queries/{name}/open.
func (h *Handler) Open(req *transport.Request) (a OpenRows, err error) {
	name, err := h.query(req)
	if err != nil {
		return a, err
	}
	limit, err := req.Params.Limit(node.DefaultPage, node.MaxPage)
	if err != nil {
		return a, err
	}
	stale := node.MarkStale(req, h.stale(req, name))
	open, err := runTask(h.tasks, req, func(ctx context.Context) (preview.OpenRows, error) {
		return h.queries.Previews.OpenWindows(ctx, name, limit)
	})
	return OpenRows{
		Rows: transport.NotNil(open.Rows), Truncated: open.Truncated, Watermark: open.Watermark,
		Warnings: h.warnings(req, name), Stale: stale,
	}, err
}
