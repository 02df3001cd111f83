package api

import (
	"net/http"

	"golang.org/x/sync/errgroup"

	"leat/api/transport"
	"leat/log/bus"
)

// commitsAtOnce limits the concurrent commits of one request. They share their proposals.
const commitsAtOnce = 64

// startGroup applies the parameter "start". With "latest", it commits the end of each partition that the group has not
// begun to read.
//
// A committed offset in partition 0 means that the group has started. That partition is committed last, so a call that
// fails is completed by the next one. Partitions that are added afterwards are read from their beginning.
func (h *consumeHandler) startGroup(req *transport.Request, t bus.Topic, group string) error {
	latest, err := req.Params.StartsAtEnd()
	if err != nil || !latest || req.Method() == http.MethodHead {
		return err
	}
	if _, err := h.node.PartitionOf(req, t, 0, true); err != nil {
		return err
	}
	place := func(p int32) bus.GroupOffset {
		return bus.GroupOffset{Group: group, Topic: t.Name, TopicID: t.ID, Partition: p}
	}
	if _, started, err := h.node.Committed(place(0)); started || err != nil {
		return err
	}
	// The ends are read before the group's offsets. So this call skips no record that was appended after a concurrent
	// call has started the group.
	ends, err := h.node.PartitionsOf(req, t)
	if err != nil {
		return err
	}
	ctx := req.Deadline()
	skip := func(p bus.Partition) error {
		if err := h.node.Confirm(ctx, p.Shard); err != nil {
			return err
		}
		if _, committed, err := h.node.Committed(place(p.Partition)); committed || err != nil {
			return err
		}
		if queue, err := h.node.QueueStatus(place(p.Partition)); queue.Jobs > 0 || err != nil {
			return err
		}
		_, err := h.node.Forwarding.CommitGroup(ctx, place(p.Partition), p.Next-1)
		return err
	}
	var skipping errgroup.Group
	skipping.SetLimit(commitsAtOnce)
	for _, p := range ends[1:] {
		skipping.Go(func() error { return skip(p) })
	}
	if err := skipping.Wait(); err != nil {
		return err
	}
	return skip(ends[0])
}
