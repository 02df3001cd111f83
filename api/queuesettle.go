package api

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"

	"leat/api/access"
	"leat/api/groups"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/feature"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

const maxReasonBytes = 1024

func queueOf() transport.Members { return transport.Members{needsTopic("topic"), needsGroup()} }

// checkQueue checks the names of the topic and the group in a body.
func checkQueue(req *transport.Request, o *transport.Object) error {
	if err := node.CheckTopic(req, o.String("topic"), access.Consume); err != nil {
		return err
	}
	return node.CheckGroup(o.String("group"))
}

// leasedRecords describes a body with leased records, and further members.
func leasedRecords(more ...transport.Member) transport.Members {
	const each = `Each element of "records" needs the fields "partition" and "offset"`
	return append(transport.Members{
		transport.Optional("receipts", transport.Texts),
		needsTopic("topic").Unless("receipts"), needsGroup().Unless("receipts"),
		transport.Required("records", transport.List, "missing_records", `Field "records" or "receipts" is required`).Of(
			transport.Required("partition", transport.Whole, "missing_partition", each),
			transport.Required("offset", transport.Whole, "missing_offset", each),
			transport.Optional("attempt", transport.Whole),
		).Unless("receipts"),
	}, more...)
}

func failedRecords() transport.Members {
	return leasedRecords(transport.Optional("delay_ms", transport.Whole), transport.Optional("give_up", transport.Truth),
		transport.Optional("reason", transport.Text))
}

func extendedRecords() transport.Members {
	return leasedRecords(transport.Optional("lease_ms", transport.Whole))
}

func invalidMember(pointer, message string) error {
	return fault.New(fault.Invalid, "invalid_member", "%s", message).With("pointer", pointer)
}

type settledLeases struct {
	OK      transport.OK `json:"ok"`
	Settled int          `json:"settled"`
}

// ack answers POST /broker/ack: records are processed.
func (h *queueHandler) ack(req *transport.Request, o *transport.Object) (a settledLeases, err error) {
	a.Settled, err = h.settle(req, o, work.Processed, -1)
	return a, err
}

// nack answers POST /broker/nack: the records have failed, and will be leased again or become dead letters.
func (h *queueHandler) nack(req *transport.Request, o *transport.Object) (a settledLeases, err error) {
	delayMs, err := o.Integer("delay_ms", 0, bus.MaxLeaseMs, -1)
	outcome := work.Failed
	switch {
	case err != nil:
	case len(o.String("reason")) > maxReasonBytes:
		err = invalidMember("/reason", `"reason" can have at most `+strconv.Itoa(maxReasonBytes)+" bytes")
	case o.True("give_up") && delayMs >= 0:
		err = invalidMember("/delay_ms", `"delay_ms" cannot be combined with "give_up"`)
	case o.True("give_up"):
		outcome, err = work.GivenUp, h.node.Require(req.Deadline(), feature.Jobs)
	}
	if err == nil {
		a.Settled, err = h.settle(req, o, outcome, delayMs)
	}
	return a, err
}

type extendedLeases struct {
	OK       transport.OK `json:"ok"`
	Extended int          `json:"extended"`
}

// extend answers POST /broker/extend: the worker needs more time for the records.
func (h *queueHandler) extend(req *transport.Request, o *transport.Object) (a extendedLeases, err error) {
	leaseMs, err := o.Integer("lease_ms", 1, bus.MaxLeaseMs, -1)
	if err == nil {
		a.Extended, err = h.settle(req, o, work.Extended, leaseMs)
	}
	return a, err
}

// settle ends the leases of the records in the body and returns their number. If delayMs is negative, the settings of
// their queues apply.
func (h *queueHandler) settle(
	req *transport.Request, o *transport.Object, outcome work.Outcome, delayMs int64,
) (sum int, err error) {
	all, err := h.named(req, o)
	if err != nil {
		return 0, err
	}
	ctx := req.Deadline()
	for _, j := range all {
		x := work.Exchange{Queue: j.queue, Ended: j.acks, Outcome: outcome, Ordered: j.settings.Ordered}
		switch {
		case delayMs >= 0:
			x.DelaysMs = []int64{delayMs}
		case outcome == work.Extended:
			x.DelaysMs = []int64{j.settings.LeaseMs}
		case outcome == work.Failed:
			x.DelaysMs = j.settings.BackoffMs
		}
		if j.stored {
			x.MaxAttempts = int(j.settings.MaxAttempts)
		}
		done, err := h.node.Forwarding.Exchange(ctx, x)
		if outcome != work.Processed || x.Ordered {
			h.workers.Expect(j.queue, 0)
		}
		if err = cmp.Or(err, h.buryNow(ctx, j, done.Dead, o.String("reason"))); err != nil {
			return 0, err
		}
		sum += done.Settled
	}
	return sum, nil
}

// buryNow makes dead letters of jobs whose worker has reported their last failure. It copies a few at a time.
func (h *queueHandler) buryNow(ctx context.Context, j *queueRequest, dead []work.Job, reason string) (err error) {
	for len(dead) > 0 && err == nil {
		_, most := h.room(j.req, nil)
		dead, err = h.readJobs(ctx, j, dead, func(job *work.Job, r log.Record) bool {
			most -= j.fail(job, r, job.Attempt, reason)
			return most > 0
		})
		err = cmp.Or(err, h.bury(ctx, j), j.unread)
	}
	return err
}

// named returns the queues that a body names, each with its jobs in acks.
func (h *queueHandler) named(req *transport.Request, o *transport.Object) ([]*queueRequest, error) {
	if o.HasValue("receipts") {
		if o.HasValue("topic") || o.HasValue("group") || o.HasValue("records") {
			return nil, invalidMember("/receipts", `"receipts" cannot be combined with "topic", "group" or "records"`)
		}
		return h.receipts(req, o, "receipts", nil)
	}
	if err := checkQueue(req, o); err != nil {
		return nil, err
	}
	t, err := h.node.Lookup(req, o.String("topic"))
	if err != nil {
		return nil, err
	}
	jobs, err := node.ReadPartition(h.node, req, &t, func(last int64) ([]work.Job, error) {
		return jobsOf(o.List("records"), last)
	})
	if err != nil {
		return nil, err
	}
	j, err := h.request(req, t, o.String("group"))
	j.acks = jobs
	return []*queueRequest{j}, err
}

// jobsOf returns the records of a request body. last is the last partition of the topic.
func jobsOf(records []*transport.Object, last int64) ([]work.Job, error) {
	jobs := make([]work.Job, len(records))
	for i, r := range records {
		partition, err := r.Integer("partition", 0, last, 0)
		offset, err2 := r.Integer("offset", 0, math.MaxInt64-1, 0)
		attempt, err3 := r.Integer("attempt", 1, math.MaxInt32, 0)
		if err := cmp.Or(err, err2, err3); err != nil {
			return nil, err
		}
		jobs[i] = work.Job{Partition: int32(partition), Offset: log.Offset(offset), Attempt: int(attempt)}
	}
	return jobs, nil
}

// receipts is like named, for the receipts in a member. If only is not nil, they have to be of that queue. It leaves
// out those of topics that have been created anew.
func (h *queueHandler) receipts(
	req *transport.Request, o *transport.Object, member string, only *work.Queue,
) (all []*queueRequest, _ error) {
	for i, text := range o.Strings(member) {
		q, job, ok := groups.ParseReceipt(text)
		if !ok || only != nil && (q.Topic != only.Topic || q.Group != only.Group) {
			message := "The receipt is damaged: send it as it came with the message"
			if ok {
				message = "The receipt is of another queue"
			}
			return nil, invalidMember("/"+member+"/"+strconv.Itoa(i), message)
		}
		at := slices.IndexFunc(all, func(j *queueRequest) bool { return j.queue == q })
		if at < 0 || job.Partition >= all[at].topic.Partitions {
			t, err := h.topicOf(req, q, job.Partition)
			if err != nil {
				return nil, err
			}
			if t.ID != q.TopicID {
				continue
			}
			if at < 0 {
				j, err := h.request(req, t, q.Group)
				if err != nil {
					return nil, err
				}
				at, all = len(all), append(all, j)
			}
			all[at].topic = t
		}
		all[at].acks = append(all[at].acks, job)
	}
	return all, nil
}

// topicOf returns the topic that has the name in a receipt. The node that gave the receipt may be ahead of this one.
func (h *queueHandler) topicOf(req *transport.Request, q work.Queue, partition int32) (bus.Topic, error) {
	if err := node.CheckTopic(req, q.Topic, access.Consume); err != nil {
		return bus.Topic{}, err
	}
	t, err := h.node.Lookup(req, q.Topic)
	if err == nil && (t.ID < q.TopicID || t.ID == q.TopicID && t.Partitions <= partition) {
		return h.node.Latest(req, q.Topic)
	}
	return t, err
}

type retriedLetters struct {
	OK      transport.OK `json:"ok"`
	Retried int          `json:"retried"`
	Left    int64        `json:"left"`
}

// retry answers POST /broker/retry: dead letters become jobs of their queue again.
func (h *queueHandler) retry(req *transport.Request, o *transport.Object) (a retriedLetters, err error) {
	if err := checkQueue(req, o); err != nil {
		return a, err
	}
	t, err := h.node.Latest(req, o.String("topic"))
	if err != nil {
		return a, err
	}
	j, err := h.request(req, t, o.String("group"))
	if err != nil {
		return a, err
	}
	dead, err := h.node.Lookup(req, j.settings.DeadTopic)
	if err == nil {
		a.Retried, a.Left, err = h.dead.Retry(req.Deadline(), t, dead, j.queue.Group)
		h.workers.Expect(j.queue, 0)
	}
	if fault.KindOf(err) == fault.NotFound { // without the topic there are no dead letters
		err = nil
	}
	return a, err
}
