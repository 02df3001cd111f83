package groups

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log"
	"leat/log/bus"
	"leat/log/bus/work"
)

// Headers of a dead letter: the partition and the offset that the record had, how often it was handed out, and why it
// has failed.
const (
	partitionHeader = "leat-partition"
	offsetHeader    = "leat-offset"
	attemptsHeader  = "leat-attempts"
	reasonHeader    = "leat-reason"
	queueHeader     = "leat-queue" // see queueName
)

// originalPrefix is put before the names of a job's own headers that would mean something else in its dead letter.
const originalPrefix = "leat-original-"

// describesLetter reports whether a header, whose name is in lower case, is one that Bury adds.
func describesLetter(name string) bool {
	return slices.Contains([]string{partitionHeader, offsetHeader, attemptsHeader, reasonHeader, queueHeader}, name)
}

// queueName identifies a queue in its dead letters, because a dead topic can pass to another queue, and the defaults of
// a.b/c and a/b.c are equal. Letters lack it if the name of their topic is enough.
func queueName(topic, group string) string { return topic + "/" + group }

const (
	// runMs is how long the documents of this file are kept in log time. It is longer than any lease.
	runMs = 365 * 24 * 3600 * 1000
	// retryBytes and retryRecords limit how much of a partition one call of Retry puts back.
	retryBytes, retryRecords = 1 << 20, 1000
	// lettersInFlight is how many dead letters Bury appends before it ends their jobs.
	lettersInFlight = 32
)

// Letters has the methods of a cluster node that DeadLetters needs. It forwards writes to the leader. Every method is
// safe for concurrent use.
type Letters interface {
	Node
	Topic(name string) (bus.Topic, bool)
	CreateTopic(ctx context.Context, name string, partitions int32) (bus.Topic, error)
	Append(ctx context.Context, a bus.Append) (bus.Appended, error)
	Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error)
	Lag(topic string, p bus.Partition, from log.Offset) (int64, error)
	KeyPartition(key []byte, hash bus.KeyHash, partitions int32) int32
	CommitGroup(ctx context.Context, g bus.GroupOffset, offset log.Offset) (log.Offset, error)
	Exchange(ctx context.Context, x work.Exchange) (work.Exchanged, error)
	Requeue(ctx context.Context, q work.Queue, partition int32, shard uint64, letters []work.Entry, doc bus.Doc) error
}

// DeadLetters moves the records of work queues that have failed too often to a topic of their own, and back. It is safe
// for concurrent use. Two kinds of documents make sure that each record is moved once:
//
//	queue/TOPIC/PARTITION/GROUP       the run of a queue, a random text; in the shard of the partition
//	retried/DEAD/PARTITION/TARGET     how far the dead letters of a partition are jobs in partition TARGET of the
//	                                  queue again; in the shard of that one
//
// A run ends when the group is reset: what fails after that is a new dead letter.
type DeadLetters struct{ node Letters }

// NewDeadLetters returns the dead letters that a node stores.
func NewDeadLetters(node Letters) *DeadLetters { return &DeadLetters{node} }

// Failed is a job that has failed for good.
type Failed struct {
	Job      work.Job
	Record   log.Record
	Attempts int    // how often it was handed out
	Reason   string // "" if there is none
}

// Bury appends the records of leased jobs to the topic dead, and ends their leases. If that fails, it can be repeated
// for the jobs that remain: the idempotency keys prevent duplicates.
func (d *DeadLetters) Bury(ctx context.Context, topic bus.Topic, group, dead string, failed []Failed) error {
	if _, known := d.node.Topic(dead); !known {
		if _, err := d.node.CreateTopic(ctx, dead, 1); err != nil && fault.KindOf(err) != fault.Conflict {
			return err
		}
	}
	for some := range slices.Chunk(failed, lettersInFlight) {
		if err := d.appendLetters(ctx, topic, group, dead, some); err != nil {
			return err
		}
		done := work.Exchange{Queue: work.Queue{Topic: topic.Name, TopicID: topic.ID, Group: group}, Outcome: work.Processed}
		for _, f := range some {
			done.Ended = append(done.Ended, f.Job)
		}
		if _, err := d.node.Exchange(ctx, done); err != nil {
			return err
		}
	}
	return nil
}

// appendLetters begins each append when the one before it is queued, so that they keep their order and share a sync.
func (d *DeadLetters) appendLetters(
	ctx context.Context, topic bus.Topic, group, dead string, failed []Failed,
) (err error) {
	var appends errgroup.Group
	var run, queue string
	if dead != topic.Name+"."+group+".dead" || strings.Contains(topic.Name+group, ".") {
		queue = queueName(topic.Name, group)
	}
	for i, f := range failed {
		if i == 0 || f.Job.Partition != failed[i-1].Job.Partition {
			if run, err = d.run(ctx, topic, f.Job.Partition, group); err != nil {
				break
			}
		}
		key := fmt.Sprintf("%s/%d", run, f.Job.Offset)
		if f.Job.Copy > 0 {
			key = fmt.Sprintf("%s/%d", key, f.Job.Copy)
		}
		queued := make(chan struct{})
		a := bus.Append{
			Topic: dead, Partition: bus.AnyPartition, Block: f.letter(queue), IdempotencyKey: key,
			Queued: sync.OnceFunc(func() { close(queued) }),
		}
		appends.Go(func() error {
			defer a.Queued()
			_, err := d.node.Append(ctx, a)
			if fault.CodeOf(err) == "idempotency_conflict" { // an earlier try had other headers
				return nil
			}
			return err
		})
		<-queued
	}
	return cmp.Or(appends.Wait(), err)
}

func (f *Failed) letter(queue string) (block log.Block) {
	r := f.Record
	r.Headers = nil
	for name, value := range f.Record.Headers.All() {
		lower := strings.ToLower(string(name))
		if describesLetter(lower) || lower == work.DelayHeader || strings.HasPrefix(lower, originalPrefix) {
			name = append([]byte(originalPrefix), name...)
		}
		r.Headers = r.Headers.Append(name, value)
	}
	for _, h := range [...][2]string{
		{queueHeader, queue}, {partitionHeader, fmt.Sprint(f.Job.Partition)}, {offsetHeader, fmt.Sprint(f.Job.Offset)},
		{attemptsHeader, fmt.Sprint(f.Attempts)}, {reasonHeader, f.Reason},
	} {
		if h[1] != "" {
			r.Headers = r.Headers.Append([]byte(h[0]), []byte(h[1]))
		}
	}
	block.AddRecord(&r)
	return block
}

func runKey(topic uint64, partition int32, group string) string {
	return fmt.Sprintf(bus.QueuePrefix+"%d/%d/%s", topic, partition, group)
}

// run returns the current run of a queue in a partition, and begins one if there is none.
func (d *DeadLetters) run(ctx context.Context, topic bus.Topic, partition int32, group string) (string, error) {
	return bus.RetryMoving(ctx, func() (string, error) { return d.tryRun(ctx, topic, partition, group) })
}

func (d *DeadLetters) tryRun(ctx context.Context, topic bus.Topic, partition int32, group string) (string, error) {
	p, err := d.node.AwaitPartition(ctx, topic.Name, partition)
	if err == nil {
		err = d.node.Confirm(ctx, p.Shard)
	}
	key, next := runKey(topic.ID, partition, group), rand.Text()
	for err == nil {
		now, failed := d.node.Doc(p.Shard, key)
		if err = failed; err != nil {
			break
		}
		if now.Version != 0 {
			return string(now.Value), nil
		}
		_, err = d.node.Transact(ctx, bus.Txn{
			Shard: p.Shard, Fence: &bus.Fence{Key: key},
			Puts: []bus.Doc{{Key: key, Value: []byte(next), TTLMs: runMs}},
		})
		if err == nil {
			return next, nil
		}
		if bus.IsFenced(err) {
			err = ctx.Err()
		}
	}
	return "", fmt.Errorf("begin a run of queue %q: %w", group, err)
}

// EndRuns ends the runs of a queue in some partitions, because the group is about to be reset there.
func (d *DeadLetters) EndRuns(ctx context.Context, topic bus.Topic, group string, partitions ...int32) error {
	_, err := bus.RetryMoving(ctx, func() (struct{}, error) {
		return struct{}{}, d.tryEndRuns(ctx, topic, group, partitions)
	})
	return err
}

func (d *DeadLetters) tryEndRuns(ctx context.Context, topic bus.Topic, group string, partitions []int32) error {
	ended := make(map[uint64][]string) // keys, by shard
	reading := readscope.With(ctx, readscope.All)
	for _, partition := range partitions {
		p, err := d.node.AwaitPartition(ctx, topic.Name, partition)
		if err != nil {
			return err
		}
		if err := d.node.Confirm(reading, p.Shard); err != nil {
			return err
		}
		key := runKey(topic.ID, partition, group)
		old, err := d.node.Doc(p.Shard, key)
		if err != nil {
			return err
		}
		if old.Version != 0 {
			ended[p.Shard] = append(ended[p.Shard], key)
		}
	}
	for shard, keys := range ended {
		if _, err := d.node.Transact(ctx, bus.Txn{Shard: shard, Deletes: keys}); err != nil {
			return fmt.Errorf("end the run of queue %q: %w", group, err)
		}
	}
	return nil
}

// Retry makes the oldest dead letters of a queue its jobs again, in the partitions that they come from, and commits
// them in the topic of dead letters as the group. It returns their number, and how many are left. However often it
// fails and is repeated, each comes back once.
func (d *DeadLetters) Retry(
	ctx context.Context, topic, dead bus.Topic, group string,
) (retried int, left int64, err error) {
	for partition := range dead.Partitions {
		n, more, err := d.retry(ctx, topic, dead, group, partition)
		if err != nil {
			return retried, left, fmt.Errorf("retry the dead letters of %s/%d: %w", dead.Name, partition, err)
		}
		retried, left = retried+n, left+more
	}
	return retried, left, nil
}

func (d *DeadLetters) retry(
	ctx context.Context, topic, dead bus.Topic, group string, partition int32,
) (retried int, left int64, err error) {
	run, err := d.run(ctx, dead, partition, group) // this node has then applied everything in the partition
	if err != nil {
		return 0, 0, err
	}
	p, err := d.node.Partition(dead.Name, partition)
	if err != nil {
		return 0, 0, err
	}
	g := bus.GroupOffset{Group: group, Topic: dead.Name, Partition: partition}
	next := p.First
	committed, ok, err := d.node.Committed(g)
	if ok {
		next = min(max(committed+1, p.First), p.Next)
	}
	if err != nil || next == p.Next {
		return 0, 0, err
	}
	frames, err := d.node.Read(dead.Name, partition, next, retryBytes, nil)
	if err != nil {
		return 0, 0, err
	}
	targets, cursor := make(map[int32][]work.Entry), frames.Records(next)
	for range retryRecords {
		r, ok := cursor.Next()
		if !ok {
			next = max(next, frames.Next()) // past hidden records
			break
		}
		next = r.Offset + 1
		if queue, ok := r.Headers.Get([]byte(queueHeader)); ok && string(queue) != queueName(topic.Name, group) {
			continue
		}
		target, e := d.origin(&r, topic), work.EntryOf(&r)
		e.DueMs, e.Letter = 0, work.Letter{Topic: dead.ID, Partition: partition, Offset: r.Offset}
		text, _ := r.Headers.Get([]byte(offsetHeader))
		if n, err := strconv.ParseUint(string(text), 10, 62); err == nil {
			e.Offset = log.Offset(n)
		}
		targets[target] = append(targets[target], e)
	}
	if err := cursor.Err(); err != nil {
		return 0, 0, err
	}
	q := work.Queue{Topic: topic.Name, TopicID: topic.ID, Group: group}
	for target, letters := range targets {
		key := fmt.Sprintf(bus.RetriedPrefix+"%d/%d/%d", dead.ID, partition, target)
		n, err := bus.RetryMoving(ctx, func() (int, error) { return d.putBack(ctx, q, target, key, run, letters) })
		if err != nil {
			return retried, 0, err
		}
		retried += n
	}
	if _, err = d.node.CommitGroup(ctx, g, next-1); err != nil {
		return retried, 0, err
	}
	left, err = d.node.Lag(dead.Name, p, next)
	return retried, left, err
}

// origin returns the partition that a dead letter comes from. One without that header goes where other records
// with its key are.
func (d *DeadLetters) origin(r *log.Record, topic bus.Topic) int32 {
	text, _ := r.Headers.Get([]byte(partitionHeader))
	if n, err := strconv.ParseInt(string(text), 10, 32); err == nil && n >= 0 && n < int64(topic.Partitions) {
		return int32(n)
	}
	if r.Key != nil {
		return d.node.KeyPartition(r.Key, topic.KeyHash, topic.Partitions)
	}
	return int32(r.Offset % log.Offset(topic.Partitions))
}

// progress is the value of a document retried/…: the dead letters before Next are back. It is void in another run.
type progress struct {
	Run  string     `json:"run"`
	Next log.Offset `json:"next"`
}

// putBack adds those of the dead letters to a partition of the queue that are not there yet, and returns their number.
func (d *DeadLetters) putBack(
	ctx context.Context, q work.Queue, target int32, key, run string, letters []work.Entry,
) (int, error) {
	p, err := d.node.AwaitPartition(ctx, q.Topic, target)
	if err == nil {
		err = d.node.Confirm(ctx, p.Shard)
	}
	for err == nil {
		var done progress
		at, failed := d.node.Doc(p.Shard, key)
		if err = failed; err == nil && at.Version != 0 {
			done, err = bus.DecodeDoc[progress](at)
		}
		if err != nil {
			break
		}
		for len(letters) > 0 && done.Run == run && letters[0].Letter.Offset < done.Next {
			letters = letters[1:]
		}
		if len(letters) == 0 {
			return 0, nil
		}
		value := fmt.Appendf(nil, `{"run":%q,"next":%d}`, run, letters[len(letters)-1].Letter.Offset+1)
		err = d.node.Requeue(ctx, q, target, p.Shard, letters,
			bus.Doc{Key: key, Version: at.Version, Value: value, TTLMs: runMs})
		if err == nil {
			return len(letters), nil
		}
		if bus.IsFenced(err) {
			err = ctx.Err()
		}
	}
	return 0, err
}

// Restored returns a dead letter with the offset and the headers that the record had.
func Restored(letter log.Record, offset log.Offset) log.Record {
	var own log.Headers
	for name, value := range letter.Headers.All() {
		if !describesLetter(string(name)) {
			own = own.Append(bytes.TrimPrefix(name, []byte(originalPrefix)), value)
		}
	}
	letter.Offset, letter.Headers = offset, own
	return letter
}
