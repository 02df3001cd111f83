package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strconv"
	"sync"
	"time"
)

const (
	// anonymous is the group name for consumers without a group. Nothing is ever committed for it.
	anonymous = "leat-client"
	// longPoll is how long a node is asked to wait for a record. The node has its own limit.
	longPoll = 30 * time.Second
	// lookForPartitions is the interval at which a consumer of all partitions checks for new ones.
	lookForPartitions = 5 * time.Second
)

// Fetch selects records of a partition.
type Fetch struct {
	Topic     string
	Partition int
	Offset    *int64        // of the first record; nil = after the group's commit, or the oldest record if there is none
	From      time.Time     // used if Offset is nil: start with the first record appended at this time or later
	Group     string        // "" for none
	Limit     int           // maximum number of records; 0 = the default of the node
	Wait      time.Duration // how long to wait for a record if there is none
	Times     bool          // return the append time of every record, not only of those with headers
	// Decode makes the node decode Avro and Protobuf, so that Record.Value is JSON unless Record.Reason is set. A key
	// with a registered schema becomes JSON too. The value of a tombstone is empty.
	Decode bool
}

// Page holds consecutive records of a partition.
type Page struct {
	Partition int
	Records   []Record
	Next      int64  // offset at which to continue
	Skipped   int64  // requested records that have been deleted
	PastEnd   int64  // records by which the committed offset is past the end, see ResetGroup
	Committed *int64 // offset of the last record that the group has processed; nil before its first commit
	HeldBy    []Hold // set if there are no Records, and an open transaction withholds some
	Stale     *Stale // nil unless the node may lack newer records
}

// Fetch reads records.
func (c *Client) Fetch(ctx context.Context, f Fetch) (Page, error) {
	q := recordForm(f.Decode)
	group := cmp.Or(f.Group, anonymous)
	switch {
	case f.Offset != nil:
		q.Set("offset", strconv.FormatInt(*f.Offset, 10))
	case !f.From.IsZero():
		q.Set("from", strconv.FormatInt(f.From.UnixMilli(), 10))
	}
	if f.Limit > 0 {
		q.Set("limit", strconv.Itoa(f.Limit))
	}
	if f.Times {
		q.Set("time", "1")
	}
	if f.Wait > 0 {
		q.Set("wait_ms", strconv.FormatInt(f.Wait.Milliseconds(), 10))
	}
	answer, err := get[struct {
		Messages  []message
		Next      int64 `json:"next_offset"`
		Skipped   int64
		PastEnd   int64  `json:"past_end"`
		Committed *int64 `json:"committed_offset"`
		HeldBy    []Hold `json:"held_by"`
		Stale     *Stale
	}](ctx, c, Path("broker", "consume", f.Topic, group, strconv.Itoa(f.Partition)), q)
	return Page{Partition: f.Partition, Records: records(answer.Messages), Next: answer.Next, Skipped: answer.Skipped,
		PastEnd: answer.PastEnd, Committed: answer.Committed, HeldBy: answer.HeldBy, Stale: answer.Stale}, err
}

// recordForm returns the parameter that asks for decoded records, or else for their exact bytes.
func recordForm(decode bool) url.Values {
	if decode {
		return url.Values{"decode": {"1"}}
	}
	return url.Values{"encoding": {"b64"}}
}

// message is a record as nodes write it.
type message struct {
	Partition int               `json:"partition"`
	Offset    int64             `json:"offset"`
	Key       []byte            `json:"key_b64"`
	Value     []byte            `json:"value_b64"`
	Headers   map[string]string `json:"headers"`
	Exact     [][2][]byte       `json:"headers_b64"`
	TimeMs    *int64            `json:"time_ms"`

	// With decode=1.
	DecodedKey   json.RawMessage `json:"key"`
	DecodedValue json.RawMessage `json:"value"`
	Reason       string          `json:"reason"`
	Text         string          `json:"text"`
	Deleted      bool            `json:"deleted"`
}

func records(messages []message) []Record {
	all := make([]Record, len(messages))
	for i, m := range messages {
		all[i] = m.record()
	}
	return all
}

func (m *message) record() Record {
	r := Record{Key: m.Key, Value: m.Value, Headers: m.Headers, Partition: m.Partition, Offset: m.Offset}
	if m.TimeMs != nil {
		r.Time = time.UnixMilli(*m.TimeMs)
	}
	r.Reason, r.ExactHeaders = m.Reason, m.Exact
	switch {
	case m.Value != nil, m.Deleted:
	case m.Reason != "":
		r.Value = []byte(m.Text)
	default:
		r.Value = m.DecodedValue
	}
	if m.Key == nil && m.DecodedKey != nil {
		r.Key = m.DecodedKey
		var text string
		if json.Unmarshal(m.DecodedKey, &text) == nil {
			r.Key = []byte(text)
		}
	}
	return r
}

// Committed is the response to Commit and ResetGroup.
type Committed struct {
	Answer
	Offset int64 `json:"committed_offset"` // of the last processed record; no commit goes back
}

// Commit commits an offset of a group: the records of the partition up to and including offset are processed.
func (c *Client) Commit(ctx context.Context, topic, group string, partition int,
	offset int64) (done Committed, err error) {
	return post[Committed](ctx, c, "/broker/commit",
		map[string]any{"topic": topic, "group": group, "partition": partition, "offset": offset})
}

// ConsumerOptions are the settings of a Consumer.
type ConsumerOptions struct {
	Topic      string
	Group      string    // start after its committed offsets; "" for none
	Partitions []int     // nil for all, also those that are added later
	Offset     *int64    // of the first record in each partition; nil as in Fetch
	From       time.Time // as in Fetch
	Times      bool      // as in Fetch
	Decode     bool      // as in Fetch
	// Holds makes Poll also return pages without records, whose HeldBy names the open transaction that the consumer waits
	// for. Such a page comes when it first reaches the end of a partition, and after every 30 seconds without records.
	Holds bool
}

// Consumer reads partitions of a topic, and waits for new records. Commit the records that have been processed: after a
// restart the group continues after them. Records may then be delivered twice, but none is skipped (at least once).
// Programs that use the same group have to divide the partitions themselves. A Consumer is safe for concurrent use.
type Consumer struct {
	client  *Client
	options ConsumerOptions
	pages   chan polled
	closed  <-chan struct{}
	cancel  context.CancelFunc
	readers sync.WaitGroup
}

type polled struct {
	page Page
	err  error
}

// NewConsumer returns a consumer that has started reading. The caller has to close it.
func (c *Client) NewConsumer(ctx context.Context, o ConsumerOptions) (*Consumer, error) {
	all := o.Partitions == nil
	if all {
		topic, err := c.Topic(ctx, o.Topic)
		if err != nil {
			return nil, err
		}
		for _, p := range topic.Partitions {
			o.Partitions = append(o.Partitions, p.Partition)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := &Consumer{client: c, options: o, pages: make(chan polled), closed: ctx.Done(), cancel: cancel}
	for _, partition := range o.Partitions {
		r.readers.Go(func() { r.read(ctx, partition) })
	}
	if all {
		r.readers.Go(func() { r.readAdded(ctx) })
	}
	return r, nil
}

// readAdded starts readers for partitions that are added to the topic later.
func (r *Consumer) readAdded(ctx context.Context) {
	look := time.NewTicker(lookForPartitions)
	defer look.Stop()
	for known := len(r.options.Partitions); ; {
		select {
		case <-look.C:
		case <-ctx.Done():
			return
		}
		topic, err := r.client.Topic(ctx, r.options.Topic)
		if err != nil {
			continue // the partition readers report errors
		}
		for ; known < len(topic.Partitions); known++ {
			partition := topic.Partitions[known].Partition
			r.readers.Go(func() { r.read(ctx, partition) })
		}
	}
}

// read reads a partition and sends its pages to Poll, one page ahead.
func (r *Consumer) read(ctx context.Context, partition int) {
	next := Fetch{Topic: r.options.Topic, Group: r.options.Group, Partition: partition, Offset: r.options.Offset,
		From: r.options.From, Limit: 1000, Wait: longPoll, Times: r.options.Times, Decode: r.options.Decode}
	if r.options.Holds {
		next.Wait = 0
	}
	for ctx.Err() == nil {
		page, err := r.client.Fetch(ctx, next)
		if err == nil {
			next.Offset = &page.Next
			if len(page.Records) == 0 && page.Skipped == 0 {
				next.Wait = longPoll
				if !r.options.Holds || len(page.HeldBy) == 0 {
					continue
				}
			}
		}
		select {
		case r.pages <- polled{page, err}:
		case <-ctx.Done():
		}
	}
}

// Poll waits for records and returns those of one partition, in the order of their offsets. After an
// error the next call tries again.
func (r *Consumer) Poll(ctx context.Context) (Page, error) {
	select {
	case p := <-r.pages:
		return p.page, p.err
	case <-r.closed:
		return Page{}, errors.New("the consumer is closed")
	case <-ctx.Done():
		return Page{}, ctx.Err()
	}
}

// Commit commits the last of records, which have to be of one partition and in the order in which Poll returned them.
// All records before them count as processed too.
func (r *Consumer) Commit(ctx context.Context, records []Record) error {
	if len(records) == 0 {
		return nil
	}
	last := records[len(records)-1]
	_, err := r.client.Commit(ctx, r.options.Topic, r.options.Group, last.Partition, last.Offset)
	return err
}

// Close stops the consumer.
func (r *Consumer) Close() {
	r.cancel()
	r.readers.Wait()
}
