package api

import (
	"cmp"
	"context"

	"leat/api/access"
	"leat/api/intake"
	"leat/api/node"
	"leat/api/queries"
	"leat/api/schemas"
	"leat/api/transport"
	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// topicHandler answers the requests for topics.
type topicHandler struct {
	queries *queries.Service
	node    *node.Node
	schemas schemas.Registry
	formats *formats.Library
	intake  intake.Checker
	limits  node.Limits
}

// topicAnswer answers a change of a topic.
type topicAnswer struct {
	OK         transport.OK `json:"ok"`
	Topic      string       `json:"topic"`
	Partitions int32        `json:"partitions"`
	bus.Intake
}

type createdTopic struct {
	topicAnswer
	Warnings []string `json:"warnings,omitempty"`
}

// needsTopic and needsGroup are members of several bodies.
func needsTopic(name string) transport.Member {
	return transport.Required(name, transport.Text, "missing_topic", "Topic name is required")
}

func needsGroup() transport.Member {
	return transport.Required("group", transport.Text, "missing_group", "Group name is required")
}

func newTopic() transport.Members {
	return append(transport.Members{
		needsTopic("name"), transport.Optional("partitions", transport.Whole), transport.Optional("compact", transport.Truth),
		transport.Optional("key_hash", transport.Text),
	}, intakeMembers()...)
}

// create answers POST /broker/topics.
func (h *topicHandler) create(req *transport.Request, o *transport.Object) (a createdTopic, err error) {
	name := o.String("name")
	if err := node.CheckTopic(req, name, access.Admin); err != nil {
		return a, err
	}
	partitions, err := o.Integer("partitions", 1, int64(h.limits.Partitions), int64(h.limits.DefaultPartitions))
	if err != nil {
		return a, err
	}
	if err := h.checkIntake(req, name, o); err != nil {
		return a, err
	}
	ctx := req.Deadline()
	create := h.node.Writer(req).CreateTopic
	if o.HasValue("key_hash") {
		hash, known := bus.ParseKeyHash(o.String("key_hash"))
		if !known {
			return a, fault.New(fault.Invalid, "invalid_member", `"key_hash" has to be "xxhash", "murmur2" or "crc32"`).
				With("pointer", "/key_hash")
		}
		create = func(ctx context.Context, name string, partitions int32) (bus.Topic, error) {
			return h.node.Writer(req).CreateHashedTopic(ctx, name, partitions, hash)
		}
	}
	t, err := create(ctx, name, int32(partitions))
	if err == nil && o.True("compact") {
		err = h.node.Writer(req).ChangeSettings(ctx, name, bus.AnyPartition, func(own *bus.TopicSettings) error {
			if !own.Retention.Cleanup.Compacts() { // the topic may exist already, with "compact,delete"
				own.Retention.Cleanup = bus.CleanupCompact
			}
			return nil
		})
		a.Warnings = retentionWarnings(h.node, name, bus.AnyPartition, o)
	}
	a.topicAnswer = topicAnswer{Topic: t.Name, Partitions: t.Partitions}
	if err == nil {
		a.Intake, err = h.changeIntake(req, name, o)
	}
	return a, err
}

type grownTopicAnswer struct {
	topicAnswer
	Warnings []string `json:"warnings"`
}

func changedTopic() transport.Members {
	return append(transport.Members{transport.Optional("partitions", transport.Whole)}, intakeMembers()...)
}

// update answers PATCH /broker/topics/{topic}.
func (h *topicHandler) update(req *transport.Request, o *transport.Object) (a grownTopicAnswer, err error) {
	if !o.HasValue("partitions") && !changesIntake(o) {
		return a, fault.New(fault.Invalid, "missing_partition",
			`At least one of "partitions", "enforce_schema", "key_field" and "webhook" is required`).
			With("pointer", "/partitions")
	}
	t, err := h.node.LatestOf(req, access.Admin)
	if err != nil {
		return a, err
	}
	partitions, err := o.Integer("partitions", 1, int64(h.limits.Partitions), 0)
	if err != nil {
		return a, err
	}
	if err := h.checkIntake(req, t.Name, o); err != nil {
		return a, err
	}
	if int32(partitions) > t.Partitions && t.Source() == "" {
		if err := h.queries.CheckTopicGrowth(req.Deadline(), req.Grants, t.Name); err != nil {
			return a, err
		}
	}
	grown := t
	if partitions > 0 {
		if grown, err = h.node.Writer(req).GrowTopic(req.Deadline(), t.Name, int32(partitions)); err != nil {
			return a, err
		}
	}
	a = grownTopicAnswer{topicAnswer{Topic: grown.Name, Partitions: grown.Partitions}, []string{}}
	a.Intake, err = h.changeIntake(req, t.Name, o)
	if grown.Partitions > t.Partitions {
		a.Warnings = append(a.Warnings, "new records of a key may go to another partition than the earlier ones")
	}
	return a, err
}

type listedTopic struct {
	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"`
	CreatedMs  int64  `json:"created_ms"`
	Source     string `json:"source,omitempty"`   // that owns the topic
	Mirrored   bool   `json:"mirrored,omitempty"` // the source copies it from Kafka
}

type topicsAnswer struct {
	OK     transport.OK  `json:"ok"`
	Topics []listedTopic `json:"topics"`
}

// list answers GET /broker/topics with the topics that the token covers.
func (h *topicHandler) list(req *transport.Request) (topicsAnswer, error) {
	h.node.Settle(req.Deadline(), bus.MetaShard)
	a := topicsAnswer{Topics: []listedTopic{}}
	for _, t := range h.node.ListTopics() {
		if !t.Internal && req.Grants.Allow(access.Admin|access.Produce|access.Consume, t.Name) {
			a.Topics = append(a.Topics, listedTopic{t.Name, t.Partitions, t.CreatedMs, t.Source(), t.Mirrored})
		}
	}
	return a, nil
}

type describedTopic struct {
	OK transport.OK `json:"ok"`
	listedTopic
	KeyHash  string      `json:"key_hash"`
	Cleanup  bus.Cleanup `json:"cleanup"`
	TTLMs    int64       `json:"ttl_ms"`    // 0 = records are kept forever
	MaxBytes int64       `json:"max_bytes"` // of each partition, 0 = no limit
	TopicTiering
	bus.Intake
	Detail []describedPartition `json:"detail"`
}

type describedPartition struct {
	Partition int32      `json:"partition"`
	First     log.Offset `json:"first_offset"`
	Next      log.Offset `json:"next_offset"`
	Bytes     int64      `json:"bytes"` // on the disk
	// The records from First to Local are in the object store, where they take TieredBytes.
	Local       log.Offset   `json:"local_offset"`
	TieredBytes int64        `json:"tiered_bytes"`
	Leader      *string      `json:"leader"` // null while there is none
	Schema      *topicSchema `json:"schema"` // null if the topic has none
	// Hidden counts the offsets from First to Next that aborted transactions have taken.
	Hidden int64     `json:"hidden,omitzero"`
	HeldBy *bus.Hold `json:"held_by,omitempty"`
}

// topicSchema is the latest schema of a topic's values.
type topicSchema struct {
	Subject string        `json:"subject"`
	Version int           `json:"version"`
	ID      int           `json:"id"`
	Type    registry.Type `json:"type"`
}

// describe answers GET /broker/topics/{topic}.
func (h *topicHandler) describe(req *transport.Request) (a describedTopic, err error) {
	t, partitions, err := h.node.LatestWithPartitions(req, access.Admin|access.Produce|access.Consume)
	if err != nil {
		return a, err
	}
	schema, err := h.schema(t.Name)
	if err != nil {
		return a, err
	}
	policy, err := h.node.Retention(t.Name)
	if err != nil {
		return a, err
	}
	tiering, err := h.node.Tiering(t.Name, bus.AnyPartition)
	if err != nil {
		return a, err
	}
	a = describedTopic{
		listedTopic: listedTopic{t.Name, t.Partitions, t.CreatedMs, t.Source(), t.Mirrored}, KeyHash: t.KeyHash.String(),
		Cleanup: cmp.Or(policy.Cleanup, bus.CleanupDelete), TTLMs: policy.TTLMs, MaxBytes: policy.MaxBytes,
		TopicTiering: topicTiering(tiering), Detail: []describedPartition{},
	}
	if a.Intake, err = h.node.Intake(t.Name); err != nil {
		return a, err
	}
	leaders, all := make(map[uint64]uint64), h.node.Members()
	for _, shard := range h.node.Shards() {
		leaders[shard.ID] = shard.LeaderID
	}
	for _, p := range partitions {
		a.Detail = append(a.Detail, describedPartition{
			p.Partition, p.First, p.Next, p.Bytes, max(p.First, p.Local), p.TieredBytes,
			h.node.NameOf(all, leaders[p.Shard]), schema, p.Hidden, p.Hold().Shown(req.Grants.Knows),
		})
	}
	return a, nil
}

type deletedTopic struct {
	OK    transport.OK `json:"ok"`
	Topic string       `json:"topic"`
}

// delete answers DELETE /broker/topics/{topic}.
func (h *topicHandler) delete(req *transport.Request) (a deletedTopic, err error) {
	t, err := h.node.TopicOf(req, access.Admin)
	if err != nil {
		return a, err
	}
	if t.Source() == "" { // the deletion refuses those of sources with better advice
		if err := h.queries.CheckTopicDeletion(req.Deadline(), req.Grants, t.Name); err != nil {
			return a, err
		}
	}
	return deletedTopic{Topic: t.Name}, h.node.Writer(req).DeleteTopic(req.Deadline(), t.Name)
}

// schema returns the latest schema of a topic's values from the state of this node, nil if there is none.
func (h *topicHandler) schema(topic string) (*topicSchema, error) {
	v, err := h.schemas.At(topic+"-value", registry.Latest)
	if err != nil {
		if fault.KindOf(err) == fault.NotFound {
			err = nil
		}
		return nil, err
	}
	return &topicSchema{v.Subject, v.Number, v.Schema.ID, v.Schema.Type}, nil
}
