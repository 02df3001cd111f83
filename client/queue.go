package client

import (
	"context"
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

// TakeOptions are the settings of Take. A zero field means the default of the node.
type TakeOptions struct {
	Limit    int
	Wait     time.Duration // how long to wait if there are no records
	Lease    time.Duration // length of the lease (30 s)
	Attempts int           // how often a record is leased before it becomes a dead letter (5)
	Decode   bool          // as in Fetch
}

// Job is a record that is leased to a worker.
type Job struct {
	Record
	Attempt int // from 1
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
}

// Poll is like Take, but also returns the open transactions that the queue waits for.
func (q Queue) Poll(ctx context.Context, o TakeOptions) (Taken, error) {
	query := recordForm(o.Decode)
	for name, n := range map[string]int64{
		"limit": int64(o.Limit), "wait_ms": o.Wait.Milliseconds(), "lease_ms": o.Lease.Milliseconds(),
		"max_attempts": int64(o.Attempts),
	} {
		if n > 0 {
			query.Set(name, strconv.FormatInt(n, 10))
		}
	}
	answer, err := get[struct {
		Messages []struct {
			message
			Attempt int
		}
		HeldBy []Hold `json:"held_by"`
		Stale  *Stale
	}](ctx, q.client, Path("broker", "queue", q.topic, q.group), query)
	jobs := make([]Job, len(answer.Messages))
	for i, m := range answer.Messages {
		jobs[i] = Job{Record: m.record(), Attempt: m.Attempt}
	}
	return Taken{jobs, answer.HeldBy, answer.Stale}, err
}

// Settled is the response to Ack and Nack.
type Settled struct {
	Answer
	// Count is the number of jobs that are processed after Ack, or whose lease was still valid at Nack.
	Count int `json:"settled"`
}

// Ack marks jobs as processed. They are never leased again.
func (q Queue) Ack(ctx context.Context, jobs ...Job) (done Settled, err error) {
	return report[Settled](ctx, q, "/broker/ack", "", 0, jobs)
}

// Nack marks jobs as failed. They are leased again after the delay.
func (q Queue) Nack(ctx context.Context, delay time.Duration, jobs ...Job) (done Settled, err error) {
	return report[Settled](ctx, q, "/broker/nack", "delay_ms", delay, jobs)
}

// Extended is the response to Extend.
type Extended struct {
	Answer
	// Count is the number of jobs that the worker still has. The others are processed, or another worker has them.
	Count int `json:"extended"`
}

// Extend gives a worker more time: the leases of the jobs end after the given time from now, 0 = 30 s.
func (q Queue) Extend(ctx context.Context, lease time.Duration, jobs ...Job) (done Extended, err error) {
	return report[Extended](ctx, q, "/broker/extend", "lease_ms", lease, jobs)
}

// report sends what a worker says about jobs. A duration of 0 is left out.
func report[T any](ctx context.Context, q Queue, path, member string, d time.Duration, jobs []Job) (T, error) {
	records := make([]map[string]int64, len(jobs))
	for i, j := range jobs {
		records[i] = map[string]int64{"partition": int64(j.Partition), "offset": j.Offset}
		if j.Attempt > 0 {
			records[i]["attempt"] = int64(j.Attempt)
		}
	}
	body := map[string]any{"topic": q.topic, "group": q.group, "records": records}
	if d > 0 {
		body[member] = d.Milliseconds()
	}
	return post[T](ctx, q.client, path, body)
}

// Retry appends the dead letters of the queue to the partitions of the topic that they come from, with their keys and
// headers, and returns their number. After an error it can be called again: each dead letter is put back once.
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
