package api

import (
	"cmp"
	"maps"
	"math"
	"strconv"
	"strings"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

func queueSettings() transport.Members {
	return transport.Members{
		transport.Optional("max_attempts", transport.Whole), transport.Optional("lease_ms", transport.Whole),
		transport.Optional("backoff_ms", transport.Wholes), transport.Optional("dead_topic", transport.Text),
		transport.Optional("ordered", transport.Truth),
	}
}

type configuredQueue struct {
	OK    transport.OK      `json:"ok"`
	Topic string            `json:"topic"`
	Group string            `json:"group"`
	Queue bus.QueueSettings `json:"queue"`
}

// configure answers PUT /broker/queue/{topic}/{group}.
func (h *queueHandler) configure(req *transport.Request, o *transport.Object) (a configuredQueue, err error) {
	if a.Topic, err = node.TopicName(req, access.Admin); err != nil {
		return a, err
	}
	a.Group, _ = req.Path("group")
	attempts, err := o.Integer("max_attempts", 1, math.MaxInt32, 0)
	leaseMs, err2 := o.Integer("lease_ms", 1, bus.MaxLeaseMs, 0)
	a.Queue = bus.QueueSettings{
		MaxAttempts: attempts, LeaseMs: leaseMs, BackoffMs: o.Integers("backoff_ms"),
		DeadTopic: o.String("dead_topic"), Ordered: o.True("ordered"),
	}.Filled(a.Topic, a.Group)
	ctx, writer := req.Deadline(), h.node.Forwarding
	h.node.Settle(ctx, bus.MetaShard)
	if err := cmp.Or(
		node.CheckGroup(a.Group), err, err2, h.node.Require(ctx, feature.Jobs),
		node.CoversTopic(access.Admin, a.Queue.DeadTopic)(req.Grants),
	); err != nil {
		return a, err
	}
	set := func(own *bus.TopicSettings) error {
		all := map[string]bus.QueueSettings{}
		maps.Copy(all, own.Queues)
		all[a.Group], own.Queues = a.Queue, all
		return bus.CheckQueues(h.node, a.Topic, all)
	}
	own, _ := h.node.Settings(a.Topic) // the topic may be missing
	if err := cmp.Or(set(&own), h.checkUnused(&a), h.checkUncompacted(a.Queue.DeadTopic)); err != nil {
		return a, err
	}
	for _, t := range []bus.Topic{
		{Name: a.Topic, Partitions: int32(h.limits.DefaultPartitions)}, {Name: a.Queue.DeadTopic, Partitions: 1},
	} {
		if _, exists := h.node.Topic(t.Name); !exists {
			if _, err := writer.CreateTopic(ctx, t.Name, t.Partitions); err != nil && fault.KindOf(err) != fault.Conflict {
				return a, err
			}
		}
	}
	t, err := h.node.Lookup(req, a.Topic)
	if err == nil {
		err = writer.ChangeSettings(ctx, a.Topic, bus.AnyPartition, set)
	}
	if err == nil {
		_, err = h.node.PartitionsOf(req, t)
	}
	if err != nil {
		return a, err
	}
	// The queue begins now, so that it counts the jobs that expire before its first worker comes.
	claim, err := h.node.Claim(work.Demand{Queue: work.Queue{Topic: t.Name, TopicID: t.ID, Group: a.Group}})
	defer h.node.Release(claim, false)
	if err == nil {
		_, err = writer.Exchange(ctx, work.Exchange{Queue: claim.Queue, Parts: claim.Parts})
	}
	return a, err
}

// checkUnused refuses a dead topic that another queue, which has no settings, uses by default.
func (h *queueHandler) checkUnused(a *configuredQueue) error {
	name, isDefault := strings.CutSuffix(a.Queue.DeadTopic, ".dead")
	for i := 0; isDefault && i < len(name); i++ {
		if name[i] != '.' || name[:i] == a.Topic && name[i+1:] == a.Group {
			continue
		}
		t, exists := h.node.Topic(name[:i])
		q := work.Queue{Topic: t.Name, TopicID: t.ID, Group: name[i+1:]}
		if _, stored, err := h.node.QueueSettings(q); !exists || stored || err != nil {
			continue
		}
		if s, err := h.node.QueueStatus(q.Partition(0)); err != nil || s.Begun {
			return cmp.Or(err, bus.DeadTopicTaken(a.Queue.DeadTopic))
		}
	}
	return nil
}

// checkUncompacted refuses a dead topic that would keep one letter of each key, and take none without a key.
func (h *queueHandler) checkUncompacted(dead string) error {
	if policy, err := h.node.Retention(dead); err == nil && policy.Cleanup.Compacts() { // the topic may be missing
		return bus.InvalidQueue("dead_topic", "cannot be %q, because compaction would remove dead letters", dead)
	}
	return nil
}

const maxDelayMs = 365 * 24 * 3600 * 1000

// withDelay returns the headers of a produce request with its parameter delay_ms, if it has one.
func withDelay(n *node.Node, req *transport.Request, topic string, headers log.Headers) (log.Headers, error) {
	ms, err := req.Params.Integer("delay_ms", 0, maxDelayMs, 0)
	if err != nil || ms == 0 {
		return headers, err
	}
	policy, err := n.Retention(topic)
	if fault.KindOf(err) == fault.NotFound { // it is about to be created
		var general bus.TopicSettings
		general, err = n.Settings("*")
		policy = general.Retention
	}
	if err == nil && policy.Cleanup.Deletes() && policy.TTLMs > 0 && ms > policy.TTLMs {
		err = httperror.InvalidParameter("delay_ms", "cannot be above the ttl_ms of the topic, which is %d", policy.TTLMs)
	}
	if err = cmp.Or(err, n.Require(req.SharedDeadline(), feature.Jobs)); err != nil {
		return nil, err
	}
	return headers.Set([]byte(work.DelayHeader), strconv.AppendInt(nil, ms, 10)), nil
}
