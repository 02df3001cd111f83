package client

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// Queue is a work queue: each record of a topic is leased to one worker of a group. Workers may finish the records in
// any order.
type Queue struct {
	client       *Client
	topic, group string
}

// Queue returns the work queue of a group for a topic.
func (c *Client) Queue(topic, group string) Queue { return Queue{c, topic, group} }

// QueueSettings are the stored settings of a queue. A zero field means the default of the node.
type QueueSettings struct {
	MaxAttempts int     `json:"max_attempts,omitempty"` // how often a job is leased before it becomes a dead letter (5)
	LeaseMs     int64   `json:"lease_ms,omitempty"`     // length of a lease (30 s)
	BackoffMs   []int64 `json:"backoff_ms,omitempty"`   // pauses after successive failures; the last one repeats
	DeadTopic   string  `json:"dead_topic,omitempty"`   // TOPIC.GROUP.dead
	Ordered     bool    `json:"ordered,omitempty"`      // only the oldest unfinished job of each key is leased
}

// Configured is the response to Queue.Configure.
type Configured struct {
	Answer
	Queue QueueSettings // with the defaults filled in
}

// Configure replaces all settings of the queue. It creates its topic and its dead topic if they are missing.
func (q Queue) Configure(ctx context.Context, s QueueSettings) (Configured, error) {
	r, _ := newPost(Path("broker", "queue", q.topic, q.group), s) // numbers and strings can always be encoded
	r.Method = http.MethodPut
	return call[Configured](ctx, q.client, r)
}

// TakeOptions are the settings of Take. A zero field means the setting of the queue, or the default of the node.
type TakeOptions struct {
	Limit    int
	Wait     time.Duration // how long to wait if there are no records
	Lease    time.Duration // length of the lease (30 s)
	Attempts int           // how often a record is leased before it becomes a dead letter (5); see QueueSettings
	Decode   bool          // as in Fetch
}

// Job is a record that is leased to a worker.
type Job struct {
	Record
	Attempt int    // from 1
	Receipt string // names this lease; without one, a job is named by its Partition, Offset and Attempt
}

// Take leases records: no other worker receives them until the lease ends. Use Poll to learn whether an open
// transaction is the reason for an empty result.
func (q Queue) Take(ctx context.Context, o TakeOptions) ([]Job, error) {
	taken, err := q.Poll(ctx, o)
	return taken.Jobs, err
}

// Taken is the response to Queue.Poll.
type Taken struct {
	Jobs   []Job
	HeldBy []Hold // set if there are no Jobs, and open transactions withhold records
	Stale  *Stale // nil unless the node may lack newer records

	Settled  int    // of the jobs passed to Next, as in Settled
	Skipped  int64  // unfinished jobs that were deleted; each is reported once
	Blocked  string // "window" or "memory" if there are no Jobs because the queue is at a limit
	Warnings []string
}

// Poll is like Take, but also returns what the queue waits for, and what it has lost.
func (q Queue) Poll(ctx context.Context, o TakeOptions) (Taken, error) { return q.Next(ctx, o) }

// Next acknowledges processed jobs, which need their Receipt, and then polls, in one call.
func (q Queue) Next(ctx context.Context, o TakeOptions, processed ...Job) (Taken, error) {
	query := recordForm(o.Decode)
	for name, n := range map[string]int64{
		"limit": int64(o.Limit), "wait_ms": o.Wait.Milliseconds(), "lease_ms": o.Lease.Milliseconds(),
		"max_attempts": int64(o.Attempts),
	} {
		if n > 0 {
			query.Set(name, strconv.FormatInt(n, 10))
		}
	}
	r := Request{Method: http.MethodGet, Path: Path("broker", "queue", q.topic, q.group)}
	if len(processed) > 0 {
		r, _ = newPost(r.Path, map[string]any{"ack": receipts(processed)}) // strings can always be encoded
	}
	r.Query = query
	answer, err := call[struct {
		Taken
		Messages []struct {
			message
			Attempt int
			Receipt string
		}
		HeldBy []Hold `json:"held_by"`
	}](ctx, q.client, r)
	taken := answer.Taken
	taken.Jobs, taken.HeldBy = make([]Job, len(answer.Messages)), answer.HeldBy
	for i, m := range answer.Messages {
		taken.Jobs[i] = Job{Record: m.record(), Attempt: m.Attempt, Receipt: m.Receipt}
	}
	return taken, err
}

func receipts(jobs []Job) []string {
	all := make([]string, len(jobs))
	for i := range jobs {
		all[i] = jobs[i].Receipt
	}
	return all
}

// Settled is the response to Ack and Nack.
type Settled struct {
	Answer
	// Count is the number of jobs that are processed after Ack, or whose lease was still valid at Nack.
	Count int `json:"settled"`
}

// Ack marks jobs as processed. They are never leased again.
func (q Queue) Ack(ctx context.Context, jobs ...Job) (done Settled, err error) {
	return report[Settled](ctx, q, "/broker/ack", map[string]any{}, jobs)
}

// Nack marks jobs as failed. They are leased again after the delay or, if that is 0, after the backoff of the queue. A
// job at its last attempt becomes a dead letter.
func (q Queue) Nack(ctx context.Context, delay time.Duration, jobs ...Job) (done Settled, err error) {
	return q.Fail(ctx, Failure{Delay: delay}, jobs...)
}

// Failure says what follows from a failed attempt.
type Failure struct {
	Delay  time.Duration // as in Nack; it does not go with GiveUp
	GiveUp bool          // the jobs become dead letters now
	Reason string        // for the header leat-reason of dead letters
}

// Fail is like Nack, with more options.
func (q Queue) Fail(ctx context.Context, f Failure, jobs ...Job) (done Settled, err error) {
	body := durationBody("delay_ms", f.Delay)
	if f.GiveUp {
		body["give_up"] = true
	}
	if f.Reason != "" {
		body["reason"] = f.Reason
	}
	return report[Settled](ctx, q, "/broker/nack", body, jobs)
}

// Extended is the response to Extend.
type Extended struct {
	Answer
	// Count is the number of jobs that the worker still has. The others are processed, or another worker has them.
	Count int `json:"extended"`
}

// Extend gives a worker more time: the leases of the jobs end after the given time from now. 0 is the lease
// time of the queue.
func (q Queue) Extend(ctx context.Context, lease time.Duration, jobs ...Job) (done Extended, err error) {
	return report[Extended](ctx, q, "/broker/extend", durationBody("lease_ms", lease), jobs)
}

// durationBody returns a body with a duration, which is left out if it is 0.
func durationBody(member string, d time.Duration) map[string]any {
	if d <= 0 {
		return map[string]any{}
	}
	return map[string]any{member: d.Milliseconds()}
}

// report adds jobs to a body, and sends it.
func report[T any](ctx context.Context, q Queue, path string, body map[string]any, jobs []Job) (T, error) {
	if all := receipts(jobs); len(all) > 0 && !slices.Contains(all, "") {
		body["receipts"] = all
		return post[T](ctx, q.client, path, body)
	}
	records := make([]map[string]int64, len(jobs))
	for i, j := range jobs {
		records[i] = map[string]int64{"partition": int64(j.Partition), "offset": j.Offset}
		if j.Attempt > 0 {
			records[i]["attempt"] = int64(j.Attempt)
		}
	}
	body["topic"], body["group"], body["records"] = q.topic, q.group, records
	return post[T](ctx, q.client, path, body)
}

// Retry makes the dead letters of the queue its jobs again, and returns their number. It appends nothing to the topic.
// After an error it can be called again: each dead letter comes back once.
func (q Queue) Retry(ctx context.Context) (records int, err error) {
	total := -1 // dead letters at the first request; later ones have failed again
	for {
		done, err := post[struct{ Retried, Left int }](ctx, q.client, "/broker/retry",
			map[string]any{"topic": q.topic, "group": q.group})
		if err != nil {
			return records, err
		}
		records += done.Retried
		if total < 0 {
			total = records + done.Left
		}
		if done.Left == 0 || records >= total {
			return records, nil
		}
	}
}
