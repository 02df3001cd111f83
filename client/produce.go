package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// ProduceOptions are the settings of a produce request. With the zero value, the node chooses the partition.
type ProduceOptions struct {
	Key       []byte // of each record, nil for none; it also determines the partition
	Partition *int
	// IdempotencyKey makes the request idempotent: records that were appended with this key are not appended again.
	IdempotencyKey string
	Headers        map[string]string // of each record
	Base64         bool              // each line is a record in base64, so records can have any bytes
	Envelope       bool              // lines are JSON objects with key, value, headers and partition
	Repartition    bool              // ignore the partitions in envelopes, as for a topic with another number of them
	Delay          time.Duration     // before work queues lease the records
	Mode           string            // sealed or rocket, see docs/http/topics.md; "" = the default of the node
	// Subject, as SUBJECT or SUBJECT:VERSION, makes the node encode the values with a registered schema. They have to be
	// rows in JSON, or CSV with a header.
	Subject       string
	Message       string // of a Protobuf schema; "" = the first
	IgnoreUnknown bool   // leave out the fields that the schema of Subject lacks
	// Rows is the path of the array of objects in a body that is one JSON object. Its elements are then the records.
	Rows string
	Text bool // the lines are meant as they are, so the node does not warn if they look like CSV with a header

	cloudEvents bool
}

// Produced is the result of a produce request.
type Produced struct {
	Answer
	Partition int    // the first one of several
	Offset    *int64 // of the first record; nil if the records are only queued, and a crash may lose them
	Records   int
	Duplicate bool // the records had been appended before, with the same idempotency key
}

// Warnings returns what the node found doubtful about the records, although it has appended them.
func (p Produced) Warnings() []string {
	var answer struct{ Warnings []string }
	_ = json.Unmarshal(p.JSON(), &answer) // an answer that cannot be parsed has none
	return answer.Warnings
}

// Produce appends a record.
func (c *Client) Produce(ctx context.Context, topic string, value []byte, o ProduceOptions) (Produced, error) {
	return c.produce(ctx, Path("broker", "topics", topic, "produce"), value, o)
}

// ProduceLines appends each line as a record: either all or none, at consecutive offsets. Empty lines are skipped, and
// a line that is one JSON string is stored as its text.
func (c *Client) ProduceLines(ctx context.Context, topic string, lines []byte, o ProduceOptions) (Produced, error) {
	return c.produce(ctx, Path("broker", "topics", topic, "produce-ndjson"), lines, o)
}

// ProduceCloudEvents appends CloudEvents in the JSON format: one event, or an array of them. An event whose source and
// id were appended recently is left out, so the call is safe to repeat. It takes no IdempotencyKey. Offset is nil if
// there are several events.
func (c *Client) ProduceCloudEvents(ctx context.Context, topic string, events []byte,
	o ProduceOptions) (Produced, error) {
	o.cloudEvents = true
	return c.ProduceLines(ctx, topic, events, o)
}

// ProduceRecords appends records with keys and headers of their own. The records of one partition are appended
// atomically. If some partitions fail, a retry with the same idempotency key appends the missing records.
func (c *Client) ProduceRecords(ctx context.Context, topic string, records []Record,
	o ProduceOptions) (Produced, error) {
	var lines []byte
	for _, r := range records {
		lines = append(lines, `{"value_b64":"`...)
		lines = append(base64.StdEncoding.AppendEncode(lines, r.Value), '"')
		if r.Key != nil {
			lines = append(lines, `,"key_b64":"`...)
			lines = append(base64.StdEncoding.AppendEncode(lines, r.Key), '"')
		}
		if len(r.Headers) > 0 {
			headers, err := json.Marshal(r.Headers)
			if err != nil {
				return Produced{}, fmt.Errorf("encode headers: %w", err)
			}
			lines = append(append(lines, `,"headers":`...), headers...)
		}
		lines = append(lines, "}\n"...)
	}
	o.Envelope = true
	return c.ProduceLines(ctx, topic, lines, o)
}

func (c *Client) produce(ctx context.Context, path string, body []byte, o ProduceOptions) (Produced, error) {
	q := url.Values{}
	if o.Partition != nil {
		q.Set("partition", strconv.Itoa(*o.Partition))
	}
	if o.Key != nil {
		q.Set("key", string(o.Key))
	}
	for name, value := range map[string]string{
		"idempotency_key": o.IdempotencyKey, "mode": o.Mode, "subject": o.Subject, "message": o.Message, "rows": o.Rows,
	} {
		if value != "" {
			q.Set(name, value)
		}
	}
	if o.Delay != 0 {
		q.Set("delay_ms", strconv.FormatInt(o.Delay.Milliseconds(), 10))
	}
	if o.IgnoreUnknown {
		q.Set("ignore_unknown", "1")
	}
	if o.Base64 {
		q.Set("encoding", "b64")
	} else if o.Text {
		q.Set("encoding", "text")
	}
	if o.cloudEvents {
		q.Set("envelope", "cloudevents")
	} else if o.Envelope {
		q.Set("envelope", "1")
	}
	if o.Repartition {
		q.Set("repartition", "1")
	}
	header := http.Header{}
	for name, value := range o.Headers {
		if !isHeader(name, value) {
			return Produced{}, fmt.Errorf("the header %q has characters that HTTP does not allow", name)
		}
		header["Leat-Header-"+name] = []string{value} // in its own spelling
	}
	done, err := call[struct {
		Answer
		Partition int    `json:"partition"`
		Offset    *int64 `json:"offset"`
		First     *int64 `json:"first_offset"` // instead, of lines
		Count     *int   `json:"count"`
		Duplicate bool   `json:"duplicate"`
		Places    []struct {
			Partition int   `json:"partition"`
			First     int64 `json:"first_offset"`
		} `json:"partitions"` // of envelopes
	}](ctx, c, Request{Method: http.MethodPost, Path: path, Query: q, Header: header, Body: body,
		Repeatable: o.IdempotencyKey != "" || o.cloudEvents})
	p := Produced{Answer: done.Answer, Partition: done.Partition, Offset: done.Offset, Records: 1,
		Duplicate: done.Duplicate}
	if done.Count != nil {
		p.Offset, p.Records = done.First, *done.Count
	}
	if len(done.Places) > 0 {
		p.Partition, p.Offset = done.Places[0].Partition, &done.Places[0].First
	}
	return p, err
}

// isHeader reports whether HTTP allows the characters of a header.
func isHeader(name, value string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool {
		return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
	}) && !strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}
