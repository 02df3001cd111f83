package api

import (
	"cmp"
	"math"

	"leat/api/access"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/tiersettings"
)

// retentionHandler answers the requests that delete records or set retention policies.
type retentionHandler struct {
	node *node.Node
	tier func() TierStatus
}

type deletedRecords struct {
	OK    transport.OK `json:"ok"`
	Count int64        `json:"deleted_count"`
	Bytes int64        `json:"freed_bytes"`
}

func oldRecords() transport.Members {
	return transport.Members{
		needsTopic("topic"), needsPartition(),
		transport.Required("before_offset", transport.Whole, "missing_offset", "Offset is required"),
	}
}

// deleteBefore answers POST /broker/delete-before.
func (h *retentionHandler) deleteBefore(req *transport.Request, o *transport.Object) (a deletedRecords, err error) {
	before, err := o.Integer("before_offset", 0, math.MaxInt64, 0)
	if err != nil {
		return a, err
	}
	topic, partition, err := h.bodyPartition(req, o)
	if err != nil {
		return a, err
	}
	a.Count, a.Bytes, err = h.node.Writer(req).DeleteBefore(req.Deadline(), topic, partition, log.Offset(before))
	return a, err
}

// bodyPartition reads the members topic and partition of a body. The partition is AnyPartition if it is missing.
func (h *retentionHandler) bodyPartition(req *transport.Request,
	o *transport.Object) (topic string, partition int32, err error) {
	topic = o.String("topic")
	if err := node.CheckTopic(req, topic, access.Admin); err != nil {
		return "", 0, err
	}
	t, err := h.node.Lookup(req, topic)
	if err != nil {
		return "", 0, err
	}
	n, err := node.ReadPartition(h.node, req, &t, func(last int64) (int64, error) {
		return o.Integer("partition", 0, last, int64(bus.AnyPartition))
	})
	return t.Name, int32(n), err
}

// retentionAnswer has the policy as it is set. A bound of 0 keeps records forever.
type retentionAnswer struct {
	OK        transport.OK `json:"ok"`
	Topic     string       `json:"topic"`
	Partition *int32       `json:"partition"` // null = all of them
	TTLMs     int64        `json:"ttl_ms"`
	MaxBytes  int64        `json:"max_bytes"`
	Cleanup   bus.Cleanup  `json:"cleanup,omitempty"` // if it was given
	OwnTiering
	Warnings []string `json:"warnings,omitempty"`
}

func retentionPolicy() transport.Members {
	return transport.Members{
		needsTopic("topic"), transport.Optional("partition", transport.Whole),
		transport.Optional("ttl_ms", transport.Whole), transport.Optional("max_bytes", transport.Whole),
		transport.Optional("cleanup", transport.Text), transport.Optional("local_ms", transport.Whole),
		transport.Optional("local_bytes", transport.Whole), transport.Optional("tier", transport.Truth),
	}
}

// set answers POST /broker/retention: the policy of a topic, of one of its partitions, or of all topics without a
// policy of their own. What the request omits stays as it is.
func (h *retentionHandler) set(req *transport.Request, o *transport.Object) (a retentionAnswer, err error) {
	var policy bus.Retention
	if policy.TTLMs, err = bound(o, "ttl_ms"); err != nil {
		return a, err
	}
	if policy.MaxBytes, err = bound(o, "max_bytes"); err != nil {
		return a, err
	}
	switch policy.Cleanup = bus.Cleanup(o.String("cleanup")); policy.Cleanup {
	case "", bus.CleanupDelete, bus.CleanupCompact, bus.CleanupBoth, bus.CleanupNone:
	default:
		return a, fault.New(fault.Invalid, "invalid_member",
			`"cleanup" has to be "delete", "compact", "compact,delete" or "none"`).With("pointer", "/cleanup")
	}
	tiering, err := readTierChange(o)
	if err != nil {
		return a, err
	}
	changesPolicy := o.Has("ttl_ms") || o.Has("max_bytes") || policy.Cleanup != ""
	if !changesPolicy && tiering.names == nil {
		return a, fault.New(fault.Invalid, "missing_retention",
			`At least one of "ttl_ms", "max_bytes", "cleanup", "local_ms", "local_bytes" and "tier" is required`).
			With("pointer", "")
	}
	topic, partition := "*", bus.AnyPartition
	switch {
	case o.String("topic") != "*":
		topic, partition, err = h.bodyPartition(req, o)
	case req.Grants.Limited(access.Admin):
		err = access.Forbidden(access.Admin, "*")
	case o.HasValue("partition"):
		err = fault.New(fault.Invalid, "invalid_member", `"partition" needs a topic, not "*"`).With("pointer", "/partition")
	}
	if err == nil && policy.Cleanup != "" && (topic == "*" || partition != bus.AnyPartition) {
		err = fault.New(fault.Invalid, "invalid_member", `"cleanup" applies to one whole topic: name a topic other than `+
			`"*", and leave out "partition"`).With("pointer", "/cleanup")
	}
	if err != nil {
		return a, err
	}
	a = retentionAnswer{Topic: topic, Cleanup: policy.Cleanup}
	if partition != bus.AnyPartition {
		a.Partition = &partition
	}
	err = h.node.Writer(req).ChangeSettings(req.Deadline(), topic, partition, func(own *bus.TopicSettings) error {
		own.Retention.Cleanup = cmp.Or(policy.Cleanup, own.Retention.Cleanup)
		if o.Has("ttl_ms") {
			own.Retention.TTLMs = policy.TTLMs
		}
		if o.Has("max_bytes") {
			own.Retention.MaxBytes = policy.MaxBytes
		}
		a.TTLMs, a.MaxBytes = max(0, own.Retention.TTLMs), max(0, own.Retention.MaxBytes)
		tiering.apply(own)
		a.OwnTiering = ownTiering(tiersettings.Of(*own))
		return nil
	})
	if err == nil && topic != "*" && changesPolicy {
		a.Warnings = retentionWarnings(h.node, topic, partition, o)
	}
	if err == nil && tiering.asksToMove() {
		a.Warnings = append(a.Warnings, h.tierWarnings(topic, partition)...)
	}
	return a, err
}

// bound reads a member of a retention policy. It returns bus.NoBound for 0, which keeps records forever, and 0 if the
// member is missing or null, so that the more general policy applies.
func bound(o *transport.Object, name string) (int64, error) {
	n, err := o.Integer(name, 0, math.MaxInt64, 0)
	if n == 0 && o.HasValue(name) {
		n = bus.NoBound
	}
	return n, err
}
