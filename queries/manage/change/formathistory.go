package change

import (
	"cmp"
	"context"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/plan/sample"
	"leat/queries/stored/catalogue"
)

// formatHistory implements sourcebind.History.
type formatHistory struct {
	topics    bus.Topics
	catalogue *catalogue.Catalogue
}

func (h formatHistory) Newest(ctx context.Context, topic string) [][]byte {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	_ = h.topics.Barrier(ctx, bus.MetaShard, topic) // best effort: an unavailable partition must not block Create
	return sample.NewReader(ctx, h.topics, h.topics).Newest(topic, sample.MaxRecords)
}

func (h formatHistory) Outer(ctx context.Context, topic string) []log.Record {
	return sample.NewReader(ctx, h.topics, h.topics).Outer(topic)
}

func (h formatHistory) Pin(query, topic string) (pin string, found bool) {
	q, err := h.catalogue.Find(query)
	if err != nil {
		return "", false
	}
	if q = cmp.Or(q.Rebuild, q); q.Parsed == nil {
		return "", false
	}
	for i, s := range q.Parsed.Topics() {
		if s.Topic == topic && s.Message == "" && i < len(q.Formats) {
			return q.Formats[i], true
		}
	}
	for i := range q.Sinks {
		if q.Sinks[i].Topic == topic {
			return q.Sinks[i].Format.Pin, true
		}
	}
	return "", false
}
