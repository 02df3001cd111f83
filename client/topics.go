package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"time"
)

// Created is the response to CreateTopic.
type Created struct {
	Answer
	Topic      string   `json:"topic"`
	Partitions int      `json:"partitions"`
	Warnings   []string `json:"warnings"`
}

// TopicSettings say which records a topic accepts, and how.
type TopicSettings struct {
	// EnforceSchema makes the topic refuse values that do not fit the subject "{topic}-value", and encode JSON with it.
	EnforceSchema bool `json:"enforce_schema,omitzero"`
	// KeyField is the path of the field that gives records from HTTP their key, unless they have one.
	KeyField string `json:"key_field,omitzero"`
	// Webhook opens POST /hooks/{topic} to a sender that signs its requests.
	Webhook *Webhook `json:"webhook,omitzero"`
}

// Webhook describes how a sender signs its requests. With only SecretEnv, it follows Standard Webhooks.
type Webhook struct {
	SecretEnv []string `json:"secret_env"`         // the variables of the nodes' environment that hold the secrets
	Signature string   `json:"signature,omitzero"` // the name of a header, and optionally a prefix
	Signed    string   `json:"signed,omitzero"`    // the template of the signed text, such as "{time}.{body}"
	Time      string   `json:"time,omitzero"`      // the header with the time of the request
	ID        string   `json:"id,omitzero"`        // the header or field with its idempotency key
	Headers   []string `json:"headers,omitempty"`  // of the request, which become record headers
}

// DeclaredColumn is a column of a table, with the name that it has in the records.
type DeclaredColumn struct {
	SQLColumn
	// The other fields are zero unless the records of its table are lines.
	Format    string `json:"format"`    // "text" or "csv"
	Position  int    `json:"position"`  // of its cell, from 1
	Delimiter string `json:"delimiter"` // of CSV
	Skips     bool   `json:"skips"`     // the table skips bad records
}

// DeclaredColumns returns the columns that CREATE TABLE has declared for a topic, with the names that its records have.
func (c *Client) DeclaredColumns(ctx context.Context, topic string) ([]DeclaredColumn, error) {
	found, err := get[struct{ Columns []DeclaredColumn }](ctx, c, Path("broker", "topics", topic, "columns"), nil)
	return found.Columns, err
}

// TopicOptions are settings of a new topic. The zero value has the defaults of the node.
type TopicOptions struct {
	Partitions *int
	// Compact keeps only the newest record of each key. Records need a key, and one without a value deletes its key.
	Compact bool
	// KeyHash is how keys choose a partition: "xxhash", "murmur2" as Kafka's client for Java, or "crc32" as librdkafka.
	KeyHash string
	TopicSettings
}

// CreateTopic creates a topic. Creating it again is not an error. If partitions is nil, the node chooses the number.
func (c *Client) CreateTopic(ctx context.Context, topic string, partitions *int) (Created, error) {
	return c.CreateTopicWith(ctx, topic, TopicOptions{Partitions: partitions})
}

// CreateTopicWith is CreateTopic with more options.
func (c *Client) CreateTopicWith(ctx context.Context, topic string, o TopicOptions) (done Created, err error) {
	return post[Created](ctx, c, "/broker/topics", struct {
		Name       string `json:"name"`
		Partitions *int   `json:"partitions,omitempty"`
		Compact    bool   `json:"compact,omitempty"`
		KeyHash    string `json:"key_hash,omitempty"`
		TopicSettings
	}{topic, o.Partitions, o.Compact, o.KeyHash, o.TopicSettings})
}

// Grown is the response to UpdateTopic and ChangeTopic.
type Grown struct {
	Answer
	TopicSettings
	Topic      string   `json:"topic"`
	Partitions int      `json:"partitions"`
	Warnings   []string `json:"warnings"`
}

// UpdateTopic increases the number of partitions of a topic. New records with a key may then go to another partition
// than earlier ones with the same key. So it fails with "has_dependents" for a compacted topic that is in use.
func (c *Client) UpdateTopic(ctx context.Context, topic string, partitions int) (done Grown, err error) {
	return c.ChangeTopic(ctx, topic, TopicChange{Partitions: &partitions})
}

// UpdateTopicWithLoss is like UpdateTopic, but also changes a compacted topic that is in use.
func (c *Client) UpdateTopicWithLoss(ctx context.Context, topic string, partitions int) (done Grown, err error) {
	return c.ChangeTopic(ctx, topic, TopicChange{Partitions: &partitions, AllowLoss: true})
}

// TopicChange changes a topic. What is nil stays as it is, and a zero value removes a setting. See TopicSettings.
type TopicChange struct {
	Partitions    *int // see UpdateTopic
	AllowLoss     bool // see UpdateTopicWithLoss
	EnforceSchema *bool
	KeyField      *string
	Webhook       *Webhook
}

// ChangeTopic changes the settings of a topic, or adds partitions to it.
func (c *Client) ChangeTopic(ctx context.Context, topic string, change TopicChange) (Grown, error) {
	members := map[string]any{}
	if change.Partitions != nil {
		members["partitions"] = *change.Partitions
	}
	set := func(name string, value any) {
		if v := reflect.ValueOf(value); !v.IsNil() && v.Elem().IsZero() {
			members[name] = false
		} else if !v.IsNil() {
			members[name] = value
		}
	}
	set("enforce_schema", change.EnforceSchema)
	set("key_field", change.KeyField)
	set("webhook", change.Webhook)
	r := Request{Method: http.MethodPatch, Path: Path("broker", "topics", topic), Repeatable: true}
	r.Body, _ = json.Marshal(members) // numbers and strings can always be encoded
	if change.AllowLoss {
		r.Query = url.Values{"allow_loss": {"1"}}
	}
	return call[Grown](ctx, c, r)
}

// Topics is the list of topics.
type Topics struct {
	Answer
	Topics []struct {
		Topic      string `json:"topic"`
		Partitions int    `json:"partitions"`
		CreatedMs  int64  `json:"created_ms"`
		Source     string `json:"source"` // that owns the topic; "" if there is none
	} `json:"topics"`
}

// Topics lists the topics.
func (c *Client) Topics(ctx context.Context) (list Topics, err error) {
	return get[Topics](ctx, c, "/broker/topics", nil)
}

// Topic describes a topic.
type Topic struct {
	Answer
	TopicSettings
	Topic      string      `json:"topic"`
	Source     string      `json:"source"` // that owns the topic; "" if there is none
	Partitions []Partition `json:"detail"`
	// These are the settings for the object store that the topic has or inherits. See Tiering.
	LocalMs    int64 `json:"local_ms"`
	LocalBytes int64 `json:"local_bytes"`
	Tier       bool  `json:"tier"`
}

// Partition describes a partition of a topic.
type Partition struct {
	Partition int    `json:"partition"`
	First     int64  `json:"first_offset"` // of the oldest record
	Next      int64  `json:"next_offset"`  // one past the newest record
	Bytes     int64  `json:"bytes"`        // on the disk
	Leader    string `json:"leader"`
	Hidden    int64  `json:"hidden,omitzero"`   // offsets from First to Next that aborted transactions have taken
	HeldBy    *Hold  `json:"held_by,omitempty"` // nil unless records from Next on are withheld
	// The records from First to Local are in the object store, where they take TieredBytes.
	Local       int64 `json:"local_offset"`
	TieredBytes int64 `json:"tiered_bytes"`
}

// Topic describes a topic.
func (c *Client) Topic(ctx context.Context, topic string) (detail Topic, err error) {
	return get[Topic](ctx, c, Path("broker", "topics", topic), nil)
}

// DeleteTopic deletes a topic and its records. It fails with "has_dependents" if a query, table or view uses the topic.
func (c *Client) DeleteTopic(ctx context.Context, topic string) (done Answer, err error) {
	return call[Answer](ctx, c, Request{Method: http.MethodDelete, Path: Path("broker", "topics", topic)})
}

// DeleteTopicWithLoss is like DeleteTopic, but breaks what uses the topic.
func (c *Client) DeleteTopicWithLoss(ctx context.Context, topic string) (done Answer, err error) {
	return call[Answer](ctx, c, Request{
		Method: http.MethodDelete, Path: Path("broker", "topics", topic), Query: url.Values{"allow_loss": {"1"}},
	})
}

// Retention is a change of a retention policy. A limit that is nil stays as it is; 0 means no limit.
type Retention struct {
	Topic     string // "*" for every topic without a policy of its own
	Partition *int   // nil for all
	TTL       *time.Duration
	MaxBytes  *int64 // of each partition
	// Inherit makes the more general policy apply to the limits that are nil. It is implied if nothing else is set.
	Inherit bool
	// Cleanup is "delete", "compact", which keeps the newest record of each key instead of the bounds, or
	// "compact,delete" for both. "" leaves it as it is.
	Cleanup string
	Tiering Tiering
}

// Tiering is a change of the settings that say when records move to the object store. A limit of 0 means none.
type Tiering struct {
	LocalTTL   *time.Duration // the age from which records move
	LocalBytes *int64         // how much of each partition stays on the disks
	Tier       *bool          // false keeps further records on the disks
	// Inherit makes the more general policy apply to the fields that are nil. Otherwise they stay as they are.
	Inherit bool
}

func (t *Tiering) addTo(policy map[string]any) {
	if t.Inherit {
		policy["local_ms"], policy["local_bytes"], policy["tier"] = nil, nil, nil
	}
	if t.LocalTTL != nil {
		policy["local_ms"] = t.LocalTTL.Milliseconds()
	}
	if t.LocalBytes != nil {
		policy["local_bytes"] = *t.LocalBytes
	}
	if t.Tier != nil {
		policy["tier"] = *t.Tier
	}
}

// Retained is the response to SetRetention.
type Retained struct {
	Answer
	Topic     string   `json:"topic"`
	Partition *int     `json:"partition"`
	TTLMs     int64    `json:"ttl_ms"`
	MaxBytes  int64    `json:"max_bytes"`
	Warnings  []string `json:"warnings"` // such as about earlier limits that still delete records
	// These are nil if they are inherited. See Tiering.
	LocalMs    *int64 `json:"local_ms"`
	LocalBytes *int64 `json:"local_bytes"`
	Tier       *bool  `json:"tier"`
}

// SetRetention changes the policy of a topic or partition.
func (c *Client) SetRetention(ctx context.Context, r Retention) (set Retained, err error) {
	policy := map[string]any{"topic": r.Topic}
	if r.Partition != nil {
		policy["partition"] = *r.Partition
	}
	if r.Inherit || r == (Retention{Topic: r.Topic, Partition: r.Partition}) {
		policy["ttl_ms"], policy["max_bytes"] = nil, nil
	}
	if r.TTL != nil {
		policy["ttl_ms"] = r.TTL.Milliseconds()
	}
	if r.MaxBytes != nil {
		policy["max_bytes"] = *r.MaxBytes
	}
	r.Tiering.addTo(policy)
	if r.Cleanup != "" {
		policy["cleanup"] = r.Cleanup
	}
	return post[Retained](ctx, c, "/broker/retention", policy)
}

// Trimmed is the response to DeleteBefore.
type Trimmed struct {
	Answer
	Records int64 `json:"deleted_count"`
	Bytes   int64 `json:"freed_bytes"` // disk space that was freed; only whole files are deleted
}

// DeleteBefore permanently deletes the records of a partition below an offset.
func (c *Client) DeleteBefore(ctx context.Context, topic string, partition int,
	offset int64) (done Trimmed, err error) {
	return post[Trimmed](ctx, c, "/broker/delete-before",
		map[string]any{"topic": topic, "partition": partition, "before_offset": offset})
}

// Group is the progress of a consumer group in a topic.
type Group struct {
	Group      string          `json:"group"`
	Members    []string        `json:"members,omitempty"` // names; over Kafka's protocol, the IDs given by the node
	Queue      *QueueSettings  `json:"queue,omitempty"`   // of a work queue that has settings
	Partitions []GroupProgress `json:"partitions"`
}

// GroupProgress is the progress of a consumer group in a partition.
type GroupProgress struct {
	Partition int    `json:"partition"`
	Committed *int64 `json:"committed_offset"` // of the last processed record; nil before the first commit
	Next      int64  `json:"next_offset"`
	Lag       int64  `json:"lag"`              // unfinished records
	Member    string `json:"member,omitempty"` // that reads the partition

	// These count the jobs of a work queue.
	Leased  int   `json:"leased,omitempty"`
	Delayed int   `json:"delayed,omitempty"`
	Skipped int64 `json:"skipped,omitempty"` // deleted before they were finished
}

// Groups returns the groups that have committed offsets or members in a topic.
func (c *Client) Groups(ctx context.Context, topic string) ([]Group, error) {
	all := []Group{}
	for after := (url.Values{}); ; {
		page, err := get[struct {
			Groups []Group
			Next   *string `json:"next_after"`
		}](ctx, c, Path("broker", "topics", topic, "groups"), after)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Groups...)
		if page.Next == nil {
			return all, nil
		}
		after.Set("after", *page.Next)
	}
}
