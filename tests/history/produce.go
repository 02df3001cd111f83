package history

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Batch is the records of one request.
type Batch struct {
	// Timeout is sent as timeout_ms, unless it is 0.
	Timeout time.Duration

	ids  []uint64
	size int
	key  string
}

// NewBatch returns count new records of size bytes. Only an idempotent batch may be appended more than once.
func (p *Partition) NewBatch(count, size int, idempotent bool) *Batch {
	b := &Batch{size: size}
	p.mu.Lock()
	for range count {
		p.lastID++
		b.ids = append(b.ids, p.lastID)
	}
	p.mu.Unlock()
	if idempotent {
		b.key = fmt.Sprint("key-", b.ids[0])
	}
	p.send(b.ids, idempotent)
	return b
}

// Append sends a batch once. The error is nil if it was acknowledged as durable.
func (p *Partition) Append(c *Client, b *Batch) (Outcome, error) {
	route, lines := "produce", make([]string, len(b.ids))
	for i, id := range b.ids {
		lines[i] = payload(id, b.size)
	}
	if len(lines) > 1 {
		route = "produce-ndjson"
	}
	path := fmt.Sprintf("/broker/topics/%s/%s?partition=%d", p.Topic, route, p.Number)
	if b.key != "" {
		path += "&idempotency_key=" + b.key
	}
	if b.Timeout > 0 {
		path += fmt.Sprint("&timeout_ms=", b.Timeout.Milliseconds())
	}
	answer := struct {
		Offset             int64
		First              int64 `json:"first_offset"`
		Durable, Duplicate bool
	}{Offset: -1, First: -1}
	call := p.clock.now()
	outcome, err := c.Do("POST", path, strings.Join(lines, "\n"), &answer)
	at := stored{max(answer.Offset, answer.First), answer.Duplicate}
	if answer.Durable != (at.at >= 0) {
		c.Fail(fmt.Errorf("%s: the offset is %d, and durable is %t", path, at.at, answer.Durable))
	}
	if outcome == Done && !answer.Durable {
		outcome, err = Unknown, errors.New("the records are not durable yet")
	}
	p.appended(appended{call: call, ret: p.clock.now(), ids: b.ids, key: b.key, outcome: outcome, stored: at})
	return outcome, err
}

// AppendOne is a Step that appends one small record.
func (p *Partition) AppendOne(c *Client) error { return p.Producer(1, 300)(c) }

// Producer returns a Step that appends up to maxCount records of up to maxBytes each.
func (p *Partition) Producer(maxCount, maxBytes int) Step {
	return func(c *Client) error {
		_, err := p.Append(c, p.NewBatch(1+c.Rand.IntN(maxCount), recordSize(c.Rand, maxBytes), false))
		return err
	}
}

// IdempotentProducer returns a Step for one goroutine. It repeats a batch until that is acknowledged. Sometimes it
// sends one of its last hundred batches again.
func (p *Partition) IdempotentProducer() Step {
	var pending *Batch
	var recent []*Batch
	return func(c *Client) error {
		if pending == nil {
			pending = p.NewBatch(1+c.Rand.IntN(2)*c.Rand.IntN(5), recordSize(c.Rand, 300), true)
			recent = append(recent[max(0, len(recent)-99):], pending)
		}
		if _, err := p.Append(c, pending); err != nil {
			return err
		}
		pending = nil
		if c.Rand.IntN(3) == 0 {
			pending = recent[c.Rand.IntN(len(recent))]
		}
		return nil
	}
}

func recordSize(r *rand.Rand, maxBytes int) int { return 30 + r.IntN(maxBytes-30) }

// Trim deletes the records below an offset. They must have been read.
func (p *Partition) Trim(c *Client, before int64) error {
	var answer struct {
		Deleted int64 `json:"deleted_count"`
	}
	body := fmt.Sprintf(`{"topic":%q,"partition":%d,"before_offset":%d}`, p.Topic, p.Number, before)
	call := p.clock.now()
	outcome, err := c.Do("POST", "/broker/delete-before", body, &answer)
	p.trimmed(trimmed{call: call, ret: p.clock.now(), before: before, outcome: outcome, deleted: answer.Deleted})
	return err
}

// Trimmer returns a Step for one goroutine. It reads all records, and sometimes deletes all but up to keep of them.
func (p *Partition) Trimmer(keep int64) Step {
	var read, pending int64
	return func(c *Client) error {
		if pending > 0 {
			if err := p.Trim(c, pending); err != nil {
				return err
			}
			pending = 0
		}
		got, err := p.read(c, read, pageRecords)
		read = max(read, got.next)
		if c.Rand.IntN(3) == 0 {
			pending = read - c.Rand.Int64N(keep)
		}
		return err
	}
}
