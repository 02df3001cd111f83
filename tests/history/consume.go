package history

import (
	"fmt"
	"time"
)

// pageRecords is the limit of a read that wants all records.
const pageRecords = 1000

func (p *Partition) read(c *Client, from, limit int64) (page, error) {
	var answer struct {
		Messages []struct {
			Offset int64
			Value  string
			Time   int64 `json:"time_ms"`
		}
		Next      int64 `json:"next_offset"`
		Skipped   int64
		Truncated bool
	}
	call := p.clock.now()
	path := fmt.Sprintf("/broker/consume/%s/reader/%d?offset=%d&limit=%d&time=1", p.Topic, p.Number, from, limit)
	if _, err := c.Do("GET", path, "", &answer); err != nil {
		return page{}, err
	}
	got := page{next: answer.Next, skipped: answer.Skipped, truncated: answer.Truncated}
	for _, m := range answer.Messages {
		id, err := readPayload(m.Value)
		if err != nil {
			c.Fail(fmt.Errorf("%s at offset %d: %w", p, m.Offset, err))
			return page{}, err
		}
		got.ids, got.offsets = append(got.ids, id), append(got.offsets, m.Offset)
		p.sawTime(id, m.Time)
	}
	p.consumed(consumed{call: call, ret: p.clock.now(), from: from, limit: limit, page: got, stale: c.Stale})
	return got, nil
}

// ReadSome is a Step that reads a few records, mostly near the end.
func (p *Partition) ReadSome(c *Client) error {
	from := max(0, p.End()+2-c.Rand.Int64N(20))
	if c.Rand.IntN(5) == 0 {
		from = c.Rand.Int64N(p.End() + 1)
	}
	_, err := p.read(c, from, 1+c.Rand.Int64N(40))
	return err
}

// AgeChecker returns a Step that checks that no record younger than ttl has been deleted.
func (p *Partition) AgeChecker(ttl time.Duration) Step {
	return func(c *Client) error {
		got, err := p.read(c, 0, 1)
		p.keeps(got.skipped, ttl)
		return err
	}
}

// Range is the offsets that a partition has: from First up to, but not including, Next.
type Range struct{ First, Next int64 }

// ReadAll reads all records with each client. It returns an error if a read fails, a replica is behind, or the clients
// find different ranges. It can then be repeated.
func (p *Partition) ReadAll(clients ...*Client) (found Range, err error) {
	for i, c := range clients {
		r, err := p.readToEnd(c)
		switch {
		case err != nil:
			return r, err
		case r.Next < p.End():
			return r, fmt.Errorf("%s ends at %d on replica %d, but had %d records", p, r.Next, i, p.End())
		case i > 0 && r != found:
			return r, fmt.Errorf("%s has the offsets %v on replica 0, and %v on replica %d", p, found, r, i)
		}
		found = r
	}
	return found, nil
}

func (p *Partition) readToEnd(c *Client) (r Range, err error) {
	for {
		got, err := p.read(c, r.Next, pageRecords)
		if err != nil || got.next == r.Next {
			return r, err
		}
		if got.skipped > 0 {
			r.First = r.Next + got.skipped
		}
		r.Next = got.next
	}
}

// Check checks that a log could have given all answers since the last Check. r is what ReadAll has found after the
// last write.
func (p *Partition) Check(r Range) error { return p.settle(r.First, r.Next, p.clock.now()) }
