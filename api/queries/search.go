package queries

import (
	"context"
	"math"
	"time"

	"leat/api/node"
	"leat/api/transport"
	"leat/log"
	"leat/queries/adhoc/browse"
)

// searchTime is after how long a search answers with what it has found.
const searchTime = time.Second

// Searched has found records.
type Searched struct {
	OK      transport.OK    `json:"ok"`
	Records []browse.Record `json:"records"`     // the newest first
	Scanned int             `json:"scanned"`     // records read
	Next    *log.Offset     `json:"next_before"` // null if the whole partition has been searched
	Oldest  int64           `json:"oldest_ms"`   // append time of the oldest record read
	// Warnings say why the filter may not select the records that were meant.
	Warnings []string `json:"warnings,omitempty"`
}

// Search answers GET /broker/topics/{topic}/search.
func (h *Browse) Search(req *transport.Request) (a Searched, err error) {
	wanted, err := beginBrowsing(h, req, searchRequest)
	if err != nil {
		return a, err
	}
	found, err := runTask(h.tasks, req, func(ctx context.Context) (browse.Found, error) {
		enough, stop := context.WithTimeout(ctx, searchTime)
		defer stop()
		wanted.Enough = enough.Done()
		return h.browser.Search(ctx, wanted)
	})
	a = Searched{
		Records: transport.NotNil(found.Records), Scanned: found.Scanned, Oldest: found.Oldest, Warnings: found.Warnings,
	}
	if found.Next >= 0 {
		a.Next = &found.Next
	}
	return a, err
}

// searchRequest reads the parameters. last is the last partition of the topic.
func searchRequest(req *transport.Request, topic string, last int64) (s browse.Search, err error) {
	s.Topic = topic
	s.Text, _ = req.Params.Get("text")
	if s.Filter, s.SchemasOf, err = readFilter(req, topic); err != nil {
		return s, err
	}
	partition, err := req.Params.Integer("partition", 0, last, 0)
	if err != nil {
		return s, err
	}
	before, err := req.Params.Integer("before", 0, math.MaxInt64, -1)
	if err != nil {
		return s, err
	}
	s.Partition, s.Before = int32(partition), log.Offset(before)
	s.Limit, err = req.Params.Limit(node.DefaultPage, browse.MaxRecords)
	return s, err
}
