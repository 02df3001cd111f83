package api

import (
	"cmp"
	"context"
	"slices"

	"leat/api/groups"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

// expiredReason is the reason in the dead letter of a job whose last lease has run out.
const expiredReason = "lease expired"

// deliver appends leased jobs to the response, or makes dead letters of them. It returns the leases of those that do
// not fit or cannot be read now, so that the attempt does not count.
func (h *queueHandler) deliver(ctx context.Context, j *queueRequest, leased []work.Job, out []byte) ([]byte, error) {
	if len(leased) == 0 {
		return out, nil
	}
	out, most := h.room(j.req, out)
	copied := 0 // bytes in j.failed
	left, err := h.readJobs(ctx, j, leased, func(job *work.Job, r log.Record) bool {
		if job.Dead || int64(job.Attempt) > j.settings.MaxAttempts {
			copied += j.fail(job, r, job.Attempt-1, expiredReason)
			return len(out)+copied < most
		}
		if j.count++; j.count > 1 {
			out = append(out, ',')
		}
		out = j.Append(out, r, job.Partition)
		out = append(appendField(out[:len(out)-1], "attempt", int64(job.Attempt)), `,"receipt":"`...)
		out = append(groups.AppendReceipt(out, j.queue, job), `"}`...)
		return len(out)+copied < most
	})
	j.full, out = len(out) >= most, j.req.TrimAnswer(out)
	return out, cmp.Or(err, h.giveBack(ctx, j, left), h.bury(ctx, j))
}

// fail adds a copy of a record to j.failed, and returns its size.
func (j *queueRequest) fail(job *work.Job, r log.Record, attempts int, reason string) int {
	r.Key, r.Value = slices.Clone(r.Key), slices.Clone(r.Value)
	r.Headers, r.Attributes = slices.Clone(r.Headers), slices.Clone(r.Attributes)
	j.failed = append(j.failed, groups.Failed{Job: *job, Record: r, Attempts: attempts, Reason: reason})
	return len(r.Key) + len(r.Value) + len(r.Headers)
}

// bury makes dead letters of j.failed.
func (h *queueHandler) bury(ctx context.Context, j *queueRequest) error {
	failed := j.failed
	j.failed = nil
	if len(failed) == 0 {
		return nil
	}
	defer h.workers.Expect(j.queue, 0) // their keys are free
	return h.dead.Bury(ctx, j.topic, j.queue.Group, j.settings.DeadTopic, failed)
}

// giveBack returns the leases of jobs that no worker gets.
func (h *queueHandler) giveBack(ctx context.Context, j *queueRequest, jobs []work.Job) error {
	return h.end(ctx, j, work.Returned, jobs)
}

func (h *queueHandler) end(ctx context.Context, j *queueRequest, outcome work.Outcome, jobs []work.Job) error {
	if len(jobs) == 0 {
		return nil
	}
	defer h.workers.Expect(j.queue, 0)
	_, err := h.node.Forwarding.Exchange(ctx, work.Exchange{Queue: j.queue, Ended: jobs, Outcome: outcome})
	return err
}

// place returns where the record of a job is.
func (j *queueRequest) place(job *work.Job) work.Letter {
	if job.Copy > 0 {
		return job.Letter
	}
	return work.Letter{Topic: j.queue.TopicID, Partition: job.Partition, Offset: job.Offset}
}

// readJobs passes the records of leased jobs to take, until that returns false or one cannot be read, which sets
// j.unread. It ends the jobs whose records are gone, and returns the remaining ones.
func (h *queueHandler) readJobs(
	ctx context.Context, j *queueRequest, jobs []work.Job, take func(*work.Job, log.Record) (more bool),
) (left []work.Job, err error) {
	slices.SortFunc(jobs, func(a, b work.Job) int {
		p, q := j.place(&a), j.place(&b)
		return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition), cmp.Compare(p.Offset, q.Offset))
	})
	var deleted []work.Job
	var at work.Letter
	source, more := bus.Topic{}, true
	for len(jobs) > 0 && more && err == nil && j.unread == nil {
		first, run := j.place(&jobs[0]), 1
		for next := first; run < len(jobs); run++ {
			next.Offset++
			if j.place(&jobs[run]) != next {
				break
			}
		}
		if first.Topic != at.Topic || first.Partition != at.Partition {
			at = first
			source, err = h.source(ctx, j, at)
		}
		read := 0
		if err == nil && source.ID != 0 {
			err = h.readRun(j, source, first, run, func(r log.Record) bool {
				deleted, read = append(deleted, jobs[read:r.Offset-first.Offset]...), int(r.Offset-first.Offset)+1
				job := &jobs[read-1]
				if job.Copy > 0 {
					r = groups.Restored(r, job.Offset)
				}
				more = take(job, r)
				return more
			})
		}
		if more && err == nil && j.unread == nil {
			deleted, read = append(deleted, jobs[read:run]...), run
		}
		jobs = jobs[read:]
	}
	return jobs, cmp.Or(err, h.end(ctx, j, work.Deleted, deleted))
}

// source returns the topic with the record of a job, or the zero value if it was deleted. A record that this node then
// does not find is gone: the lease has brought the node up to date with the queue's shard, but a dead letter may be in
// another one.
func (h *queueHandler) source(ctx context.Context, j *queueRequest, at work.Letter) (bus.Topic, error) {
	if at.Topic == j.topic.ID {
		return j.topic, nil
	}
	t, _ := h.node.Topic(j.settings.DeadTopic)
	if t.ID != at.Topic {
		if err := h.node.Confirm(ctx, bus.MetaShard); err != nil {
			return t, err
		}
		all := h.node.ListTopics()
		i := slices.IndexFunc(all, func(t bus.Topic) bool { return t.ID == at.Topic })
		if i < 0 {
			return bus.Topic{}, nil
		}
		t = all[i]
	}
	p, err := h.node.AwaitPartition(ctx, t.Name, at.Partition)
	if err == nil {
		err = h.node.Confirm(ctx, p.Shard)
	}
	return t, err
}

// readRun passes the records at consecutive offsets to take.
func (h *queueHandler) readRun(
	j *queueRequest, t bus.Topic, first work.Letter, records int, take func(log.Record) bool,
) error {
	defer j.req.Answers().BeginRead().End()
	buffer := h.buffers.Get()
	defer h.buffers.Put(buffer)
	r := consumption{
		topic: t.Name, id: t.ID, partition: first.Partition, limit: records,
		from: first.Offset, until: first.Offset + log.Offset(records), Form: j.Form,
	}
	err := h.records(&r, buffer, take)
	j.unread = r.unread
	if r.unread != nil {
		return nil
	}
	return err
}
