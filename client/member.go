package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"
)

// MemberOptions are the settings of a Member.
type MemberOptions struct {
	Topic, Group string
	Name         string        // unique within the group; a later Client with the same name replaces this one
	Timeout      time.Duration // a member that makes no request for longer loses its partitions; 0 = 30 seconds
	Limit        int           // maximum number of records per Poll; 0 = the default of the node
	Decode       bool          // as in Fetch
}

// Member is a consumer that shares the partitions of a topic with the other members of its group. It is safe for
// concurrent use, but two calls of Poll can return the same records.
type Member struct {
	client  *Client
	options MemberOptions
}

// NewMember returns a member. It joins its group with the first Poll.
func (c *Client) NewMember(o MemberOptions) *Member { return &Member{c, o} }

// Batch is the result of one Poll.
type Batch struct {
	Records  []Record // those of a partition are consecutive and in order
	Assigned []int    // the member's partitions
	Skipped  int64    // records that were deleted before the group had read them
	PastEnd  int64    // records by which committed offsets are past the end, see ResetGroup; set if there are no Records
	HeldBy   []Hold   // set if there are no Records, and open transactions withhold some
	Stale    *Stale   // nil unless the node may lack newer records
}

// Poll returns records from the partitions that are assigned to the member, beginning after the offsets that the group
// has committed. If there are none, it waits for at most wait, and may return no records. Records that are not
// committed are returned again. A partition that another member has to give up is assigned to this one once the other
// has committed its records or calls Poll again. The error "member_replaced" means that another Client has joined the
// group under the same name.
func (m *Member) Poll(ctx context.Context, wait time.Duration) (Batch, error) {
	q := recordForm(m.options.Decode)
	q.Set("member", m.options.Name)
	q.Set("wait_ms", strconv.FormatInt(wait.Milliseconds(), 10))
	if m.options.Timeout > 0 {
		q.Set("member_timeout_ms", strconv.FormatInt(m.options.Timeout.Milliseconds(), 10))
	}
	if m.options.Limit > 0 {
		q.Set("limit", strconv.Itoa(m.options.Limit))
	}
	answer, err := call[struct {
		Messages []message
		Assigned []int
		Skipped  int64
		PastEnd  int64  `json:"past_end"`
		HeldBy   []Hold `json:"held_by"`
		Stale    *Stale
	}](ctx, m.client, Request{Method: http.MethodGet, Path: m.path(), Query: q, Header: m.instance()})
	return Batch{Records: records(answer.Messages), Assigned: answer.Assigned, Skipped: answer.Skipped,
		PastEnd: answer.PastEnd, HeldBy: answer.HeldBy, Stale: answer.Stale}, err
}

// instance returns the header by which nodes tell this member from another one with its name.
func (m *Member) instance() http.Header { return http.Header{"Leat-Instance": {m.client.instance}} }

func (m *Member) path() string { return Path("broker", "consume", m.options.Topic, m.options.Group) }

// Commit commits the last of records in each partition. All records before it count as processed. The error
// "not_assigned" means that another member has taken over a partition and will receive these records again; the other
// partitions are still committed.
func (m *Member) Commit(ctx context.Context, records []Record) error {
	last := make(map[int]int64)
	for _, r := range records {
		last[r.Partition] = max(last[r.Partition], r.Offset)
	}
	errs := make([]error, 0, len(last))
	var mu sync.Mutex
	var commits sync.WaitGroup
	for partition, offset := range last {
		commits.Go(func() {
			err := m.commit(ctx, partition, offset)
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		})
	}
	commits.Wait()
	return errors.Join(errs...)
}

func (m *Member) commit(ctx context.Context, partition int, offset int64) error {
	r, err := newPost("/broker/commit", map[string]any{"topic": m.options.Topic, "group": m.options.Group,
		"partition": partition, "offset": offset, "member": m.options.Name})
	if err != nil {
		return err
	}
	r.Header = m.instance()
	_, err = m.client.Call(ctx, r)
	return err
}

// Leave ends the membership at once, and the other members take over its partitions.
func (m *Member) Leave(ctx context.Context) error {
	_, err := m.client.Call(ctx, Request{Method: http.MethodDelete, Path: m.path(),
		Query: url.Values{"member": {m.options.Name}}, Header: m.instance(), Repeatable: true})
	return err
}
