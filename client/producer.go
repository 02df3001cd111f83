package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"strconv"
	"sync"
	"time"
)

// Record is a record of a topic. When a record is appended, only Key, Value and Headers are used.
type Record struct {
	Key       []byte // nil for none
	Value     []byte
	Headers   map[string]string // nil for none; names that differ only in case are the same
	Partition int
	Offset    int64
	Time      time.Time // append time; zero if it was not requested
	Reason    string    // why Value has not been decoded, see Fetch.Decode
	// ExactHeaders has the names and values of all headers of a consumed record if Headers cannot represent them: one is
	// repeated, null or not UTF-8. Producers ignore it.
	ExactHeaders [][2][]byte
}

const (
	// recordOverhead is the memory of a buffered record or header besides its contents, in bytes.
	recordOverhead = 128
	// producerQueues is the number of queues over which a Producer distributes its keys. Each queue has at most one
	// request in flight.
	producerQueues = 8
)

// ProducerOptions are the settings of a Producer. A zero field means its default, which is in parentheses.
type ProducerOptions struct {
	Linger      time.Duration // how long a batch waits for more records (5 ms)
	BatchBytes  int           // maximum size of a batch; a larger record is sent alone (1 MiB)
	BufferBytes int           // size of the buffer for records that are not acknowledged yet (64 MiB)
	// Subject and Message are as in ProduceOptions. Name a version, or a retry fails if a new one has been registered.
	Subject, Message string
}

// Producer appends records to a topic in batches. Records with the same key are appended in the order of the calls to
// Produce, and so are records without a key. No record is appended twice: a batch is retried with the same idempotency
// key. A Producer is safe for concurrent use.
type Producer struct {
	client  *Client
	topic   string
	options ProducerOptions
	id      string             // prefix of the idempotency keys
	seed    maphash.Seed       // for the hash that assigns keys to queues
	cancel  context.CancelFunc // cancels the requests in flight
	senders sync.WaitGroup

	mu       sync.Mutex
	changed  *sync.Cond        // signals changes of the fields below
	queues   map[uint64]*queue // by number; a queue is removed once all its records are answered
	ready    []*queue          // to be sent, the oldest first
	batches  int64             // number of batches sent so far
	buffered int               // bytes, including the failed records
	failed   []Record          // since the last Flush
	err      error             // the first error since the last Flush
	flushing int               // number of running calls of Flush
	closed   bool              // Produce accepts no more records
	ended    bool              // the senders have to return
}

// queue has the buffered records of some keys. It has at most one request in flight, which preserves their order.
type queue struct {
	number  uint64
	records []Record
	bytes   int
	linger  *time.Timer
	taken   bool // it is in Producer.ready, or has a request in flight
}

// ProduceError has the records that were not appended; records with the same key are in order. If the code of Err is
// unknown_outcome or unreachable, the first records of a key may have been appended nevertheless.
type ProduceError struct {
	Records []Record
	Err     error // of the first one
}

func (e *ProduceError) Error() string {
	return fmt.Sprintf("%s not appended: %v", plural(len(e.Records), "record"), e.Err)
}

func (e *ProduceError) Unwrap() error { return e.Err }

// NewProducer returns a producer for a topic. The caller has to close it.
func (c *Client) NewProducer(topic string, o ProducerOptions) *Producer {
	o.Linger = cmp.Or(o.Linger, 5*time.Millisecond)
	o.BatchBytes = cmp.Or(o.BatchBytes, 1<<20)
	o.BufferBytes = cmp.Or(o.BufferBytes, 64<<20)
	ctx, cancel := context.WithCancel(context.Background())
	p := &Producer{client: c, topic: topic, options: o, id: rand.Text(), seed: maphash.MakeSeed(), cancel: cancel,
		queues: make(map[uint64]*queue)}
	p.changed = sync.NewCond(&p.mu)
	for range producerQueues + 1 {
		p.senders.Go(func() { p.send(ctx) })
	}
	return p
}

// Produce copies a record to the buffer. While the buffer is full, it waits until ctx ends. After a record has failed,
// Produce returns an error until Flush is called, which returns the failed records.
func (p *Producer) Produce(ctx context.Context, r Record) error {
	size := r.size()
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.await(ctx, func() bool {
		return p.closed || p.err != nil || p.buffered == 0 || p.buffered+size <= p.options.BufferBytes
	})
	switch {
	case err != nil:
		return err
	case p.closed:
		return errors.New("the producer is closed")
	case p.err != nil:
		return fmt.Errorf("call Flush, which tells what has failed: %w", p.err)
	}
	number := uint64(producerQueues) // the queue for records without a key
	if r.Key != nil {
		number = maphash.Bytes(p.seed, r.Key) % producerQueues
		r.Key = append([]byte{}, r.Key...)
	}
	r.Headers = maps.Clone(r.Headers)
	q := p.queues[number]
	if q == nil {
		q = &queue{number: number}
		q.linger = time.AfterFunc(p.options.Linger, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.release(q)
		})
		p.queues[number] = q
	}
	r.Value = append([]byte(nil), r.Value...)
	q.records, q.bytes, p.buffered = append(q.records, r), q.bytes+size, p.buffered+size
	if q.bytes >= p.options.BatchBytes || p.flushing > 0 {
		p.release(q)
	}
	return nil
}

// await waits until a condition holds. The caller holds the lock.
func (p *Producer) await(ctx context.Context, holds func() bool) error {
	if holds() {
		return nil
	}
	stop := context.AfterFunc(ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.changed.Broadcast()
	})
	defer stop()
	for !holds() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		p.changed.Wait()
	}
	return nil
}

// release schedules a queue for sending. The caller holds the lock.
func (p *Producer) release(q *queue) {
	if !q.taken && len(q.records) > 0 {
		q.taken = true
		q.linger.Stop()
		p.ready = append(p.ready, q)
		p.changed.Broadcast()
	}
}

// send sends batches from the ready queues until the producer is closed.
func (p *Producer) send(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		for len(p.ready) == 0 {
			if p.ended {
				return
			}
			p.changed.Wait()
		}
		q := p.ready[0]
		p.ready = p.ready[1:]
		batch, size := q.cut(p.options.BatchBytes)
		p.batches++
		id := p.id + "/" + strconv.FormatInt(p.batches, 10)
		p.mu.Unlock()
		err := p.append(ctx, batch, id)
		p.mu.Lock()
		if err == nil {
			p.buffered -= size
		} else {
			p.failed = append(p.failed, q.fail(batch, err)...)
			if p.err == nil {
				p.err = err
			}
		}
		if len(q.records) > 0 {
			p.ready = append(p.ready, q) // records that were added during the request are due
		} else {
			delete(p.queues, q.number)
		}
		p.changed.Broadcast()
	}
}

// size returns the number of bytes that the record uses in the buffer.
func (r *Record) size() int {
	size := len(r.Key) + len(r.Value) + recordOverhead
	for name, value := range r.Headers {
		size += len(name) + len(value) + recordOverhead
	}
	return size
}

// fail removes and returns the records that have failed. If the server refused a single record, fail returns that
// record and the later ones with the same key, so that none overtakes it. Otherwise it returns all records of the batch
// and the queue.
func (q *queue) fail(batch []Record, err error) (failed []Record) {
	all := append(batch, q.records...)
	q.records, q.bytes = nil, 0
	var refused *Error
	at := -1
	if errors.As(err, &refused) && refused.Line > 0 && refused.Line <= len(batch) {
		at = refused.Line - 1
	}
	for i, r := range all {
		if at < 0 || i >= at && bytes.Equal(r.Key, all[at].Key) && (r.Key == nil) == (all[at].Key == nil) {
			failed = append(failed, r)
		} else {
			q.records, q.bytes = append(q.records, r), q.bytes+r.size()
		}
	}
	return failed
}

// cut removes and returns the first records of the queue: not more than most bytes, but at least one record.
func (q *queue) cut(most int) (batch []Record, size int) {
	n := 0
	for ; n < len(q.records); n++ {
		next := q.records[n].size()
		if n > 0 && size+next > most {
			break
		}
		size += next
	}
	batch, q.records = q.records[:n:n], q.records[n:]
	q.bytes -= size
	return batch, size
}

func (p *Producer) append(ctx context.Context, batch []Record, id string) error {
	o := ProduceOptions{IdempotencyKey: id, Subject: p.options.Subject, Message: p.options.Message}
	_, err := p.client.ProduceRecords(ctx, p.topic, batch, o)
	return err
}

// Flush waits until the buffer is empty, including records that are produced meanwhile. If records have failed since
// the last call, the error is a *ProduceError with them.
func (p *Producer) Flush(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.flushing++
	defer func() { p.flushing-- }()
	for _, q := range p.queues {
		p.release(q)
	}
	if err := p.await(ctx, func() bool { return len(p.queues) == 0 }); err != nil {
		return err
	}
	if p.err == nil {
		return nil
	}
	failed := &ProduceError{Records: p.failed, Err: p.err}
	p.failed, p.err, p.buffered = nil, nil, 0
	p.changed.Broadcast()
	return failed
}

// Close flushes the buffer and stops the producer. When ctx ends, the remaining records count as failed.
func (p *Producer) Close(ctx context.Context) error {
	p.mu.Lock()
	p.closed = true
	p.changed.Broadcast()
	p.mu.Unlock()
	err := p.Flush(ctx)
	p.cancel()
	if err != nil && err == ctx.Err() {
		err = p.Flush(context.WithoutCancel(ctx)) // returns soon, because the requests are cancelled
	}
	p.mu.Lock()
	p.ended = true
	p.changed.Broadcast()
	p.mu.Unlock()
	p.senders.Wait()
	return err
}
