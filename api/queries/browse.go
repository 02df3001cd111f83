package queries

import (
	"context"
	"math"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/schemas"
	"leat/api/transport"
	"leat/log"
	"leat/queries/adhoc/browse"
	"leat/queries/node/workload"
)

// Browse answers the requests for decoded records.
type Browse struct {
	node    *node.Node
	browser Browser
	tasks   *workload.Scheduler
}

// NewBrowse returns the handler.
func NewBrowse(n *node.Node, browser Browser, tasks *workload.Scheduler) *Browse {
	return &Browse{n, browser, tasks}
}

// Browsed has decoded records.
type Browsed struct {
	OK      transport.OK    `json:"ok"`
	Records []browse.Record `json:"records"`
	Scanned int             `json:"scanned"` // records read, including those that the filter dropped
	Format  string          `json:"format"`  // of records without a frame
	// Warnings say why the filter may not select the records that were meant.
	Warnings []string `json:"warnings,omitempty"`
}

// Records answers GET /broker/topics/{topic}/records.
func (h *Browse) Records(req *transport.Request) (a Browsed, err error) {
	wanted, err := beginBrowsing(h, req, browseRequest)
	if err != nil {
		return a, err
	}
	found, err := runTask(h.tasks, req, func(ctx context.Context) (browse.Result, error) {
		ctx, stop := context.WithTimeout(ctx, previewTime)
		defer stop()
		return h.browser.Browse(ctx, wanted)
	})
	return Browsed{
		Records: transport.NotNil(found.Records), Scanned: found.Scanned, Format: found.Format, Warnings: found.Warnings,
	}, err
}

// beginBrowsing reads the parameters of a request for the records of a topic with read.
func beginBrowsing[T any](
	h *Browse, req *transport.Request, read func(req *transport.Request, topic string, last int64) (T, error),
) (wanted T, err error) {
	t, err := h.node.TopicOf(req, access.Consume)
	if err != nil {
		return wanted, err
	}
	wanted, err = node.ReadPartition(h.node, req, &t, func(last int64) (T, error) { return read(req, t.Name, last) })
	if err == nil {
		_, err = h.node.PartitionsOf(req, t) // waits until this node has everything acknowledged before
	}
	return wanted, err
}

// readFilter reads the filter, which requires the scope query, and the schemas that the token may use.
func readFilter(req *transport.Request, topic string) (filter string, schemasOf []string, err error) {
	if filter, _ = req.Params.Get("filter"); filter != "" {
		err = node.CoversTopic(access.Query, topic)(req.Grants)
	}
	return filter, schemas.ReadablePrefixes(req), err
}

// browseRequest reads the parameters. last is the last partition of the topic.
func browseRequest(req *transport.Request, topic string, last int64) (r browse.Request, err error) {
	r.Topic = topic
	if r.Filter, r.SchemasOf, err = readFilter(req, topic); err != nil {
		return r, err
	}
	partition, err := req.Params.Integer("partition", 0, last, -1)
	if err != nil {
		return r, err
	}
	offset, err := req.Params.Integer("offset", 0, math.MaxInt64, -1)
	if err != nil {
		return r, err
	}
	if offset >= 0 && partition < 0 {
		return r, httperror.InvalidParameter("offset", `needs the parameter "partition"`)
	}
	if r.Limit, err = req.Params.Limit(node.DefaultPage, browse.MaxRecords); err != nil {
		return r, err
	}
	r.Partition, r.From = int32(partition), log.Offset(offset)
	r.Since, err = req.Params.Instant("from")
	return r, err
}
