package api

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"leat/api/httperror"
	"leat/api/records"
	"leat/api/transport"
	"leat/codecs/cloudevents"
	"leat/internal/readscope"
	"leat/log/bus"
)

// cloudEvents is the value of the parameter envelope for CloudEvents.
const cloudEvents = "cloudevents"

func hasCloudEvents(req *transport.Request) bool {
	envelope, _ := req.Params.Get("envelope")
	return envelope == cloudEvents
}

func messageOf(req *transport.Request, body []byte) *cloudevents.Message {
	return &cloudevents.Message{
		ContentType: string(req.Header("Content-Type")), Headers: req.HeadersAfter(cloudevents.HeaderPrefix), Body: body,
	}
}

// produceEvents answers POST …/produce-ndjson?envelope=cloudevents.
func (h *produceHandler) produceEvents(req *transport.Request, p produceOptions) error {
	for _, other := range []string{"encoding", "file", "rows"} {
		if _, given := req.Params.Get(other); given {
			return httperror.InvalidParameter(other, "cannot be combined with envelope=%s", cloudEvents)
		}
	}
	if p.idempotencyKey != "" {
		return httperror.InvalidParameter("idempotency_key",
			`cannot be combined with envelope=%s: "source" and "id" are the idempotency key of each event`, cloudEvents)
	}
	p.anyBody = true
	body, err := req.ReadBody(h.limits.BodyBytes, "body_too_large")
	if err != nil {
		return err
	}
	batch, err := h.readEvents(req, &p, messageOf(req, body))
	if err != nil {
		return err
	}
	ctx := p.context(req)
	done, err := h.storeEvents(ctx, req, &p, batch)
	return h.answer(ctx, req, &p, &done, err)
}

func (h *produceHandler) readEvents(
	req *transport.Request, p *produceOptions, m *cloudevents.Message,
) (records.Batch, error) {
	if err := req.Reserve(int64(len(m.Body))); err != nil { // for the event that is being read
		return records.Batch{}, err
	}
	return p.common.CloudEvents(m, h.admitEncoded(req))
}

// storeEvents appends the events of a batch that are not stored yet.
func (h *produceHandler) storeEvents(
	ctx context.Context, req *transport.Request, p *produceOptions, batch records.Batch,
) (produced, error) {
	done := produced{batch: true, count: batch.Count, parsed: h.now()}
	places, err := h.appendEvents(ctx, req, p, batch.Events)
	done.Partition = bus.AnyPartition
	if len(places) > 0 {
		done.Appended = together(places)
	}
	done.Count = batch.Count
	return done, err
}

const (
	// eventsInFlight limits the concurrent appends of one request.
	eventsInFlight = 256
	// eventDeadlineAge is how long appends share a deadline. A batch as a whole has none unless the request sets one,
	// because a batch that took too long once would do so in each retry.
	eventDeadlineAge = time.Second
)

// appendEvents appends each event with its own idempotency key, and stops after an error.
//
// Appends overlap, so that they share proposals. Each begins when the one before it is queued, which keeps their order
// unless they are forwarded or retried. The order of a key must never change, so an event also waits for the result of
// the previous one with its key. If all events are forwarded to one partition, they count as having one key.
func (h *produceHandler) appendEvents(
	ctx context.Context, req *transport.Request, p *produceOptions, events []records.Event,
) ([]bus.Appended, error) {
	places, errs := make([]bus.Appended, len(events)), make([]error, len(events))
	var running sync.WaitGroup
	var failed atomic.Bool
	slots := make(chan struct{}, eventsInFlight)
	lastOfKey, serial := map[string]chan struct{}{}, h.forwardsToOnePartition(p)
	ctx, renewed := readscope.With(ctx, readscope.All), h.now()
	for i := range events {
		a, finished, queued := p.append(&events[i].Block), make(chan struct{}), make(chan struct{})
		a.IdempotencyKey, a.Queued = events[i].Identity, sync.OnceFunc(func() { close(queued) })
		cursor := a.Block.Records(0, 0)
		record, _ := cursor.Next()
		key := string(record.Key)
		if serial {
			key = ""
		}
		a.Key = record.Key
		if serial || a.Key != nil {
			if previous := lastOfKey[key]; previous != nil {
				<-previous
			}
			lastOfKey[key] = finished
		}
		slots <- struct{}{}
		if failed.Load() {
			break
		}
		if p.timeout == 0 && h.now().Sub(renewed) > eventDeadlineAge {
			ctx, renewed = readscope.With(p.context(req), readscope.All), h.now()
		}
		ctx := ctx
		running.Go(func() {
			if places[i], errs[i] = h.appendEvent(ctx, p, a); errs[i] != nil {
				failed.Store(true)
			}
			a.Queued()
			close(finished)
			<-slots
		})
		<-queued
	}
	running.Wait()
	return places, failureOf(places, errs)
}

// forwardsToOnePartition reports whether all records of a request go to one partition, which another node leads.
func (h *produceHandler) forwardsToOnePartition(p *produceOptions) bool {
	if p.partition == bus.AnyPartition && p.topic.Partitions > 1 {
		return false
	}
	at, _ := h.node.Locate(p.topic.Name, max(p.partition, 0)) // an unknown partition has no leader
	return at.Leader != h.node.ID()
}

func (h *produceHandler) appendEvent(ctx context.Context, p *produceOptions, a bus.Append) (bus.Appended, error) {
	if p.common.DerivesKeys() && a.Partition == bus.AnyPartition {
		own := h.node.KeyPartition(a.Key, p.topic.KeyHash, p.topic.Partitions)
		found, err := h.isStoredElsewhere(ctx, &p.topic, a.IdempotencyKey, func(other int32) bool { return other != own })
		if found || err != nil {
			return repeated(a.Block.Count), err
		}
	}
	return h.appendPart(ctx, p, a)
}
