package rows

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"
)

// prompt reads records into a batch while the caller sends the one before, and hands the batch over once it is full or
// its first record has waited for long enough.
type prompt struct {
	*Batches
	longest time.Duration

	mu      sync.Mutex
	changed sync.Cond // signals changes of the fields below
	batch   Batch
	number  int   // of the batch, from 0
	full    bool  // the batch takes no more records
	due     bool  // its first record has waited for long enough
	stopped bool  // the caller needs no more batches
	err     error // after its last record: io.EOF at the end of the file
}

// Prompt returns a function that is like Next, but a record waits for more of them for at most the given time, so that
// the batches depend on when the records come. Next must not be used besides it. The caller calls stop in the end; a
// read that waits for input then is not interrupted. If the input ends with context.Canceled, the complete records
// before that are returned first.
func (b *Batches) Prompt(longest time.Duration) (next func() (Batch, bool, error), stop func()) {
	p := &prompt{Batches: b, longest: longest}
	p.changed.L = &p.mu
	go p.fill() // not waited for, because a read of the standard input cannot be interrupted
	return p.next, p.stop
}

// fill reads records until there are no more, or none can be read. Only this goroutine reads the file.
func (p *prompt) fill() {
	for more := true; more; {
		record, err := p.read()
		more = p.put(record, err)
	}
}

// put adds a record to the batch, once it has room. err is the error instead of a record. It returns false after the
// last record.
func (p *prompt) put(record []byte, err error) (more bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.full && !p.stopped {
		p.changed.Wait()
	}
	if err == nil {
		p.full, err = p.add(&p.batch, record)
	}
	if p.batch.Lines == 1 {
		number := p.number
		time.AfterFunc(p.longest, func() { p.expire(number) })
	}
	p.err = err
	if p.full || err != nil {
		p.changed.Broadcast()
	}
	return err == nil && !p.stopped
}

func (p *prompt) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	p.changed.Broadcast()
}

// expire marks a batch as due, unless it has been handed over.
func (p *prompt) expire(number int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.number == number {
		p.due = true
		p.changed.Broadcast()
	}
}

func (p *prompt) next() (Batch, bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.full && !p.due && p.err == nil {
		p.changed.Wait()
	}
	interrupted := errors.Is(p.err, context.Canceled) && p.batch.Lines > 0
	if p.err != nil && !errors.Is(p.err, io.EOF) && !interrupted {
		return Batch{}, false, p.err
	}
	out := p.batch
	p.batch, p.buf = Batch{Bytes: p.buf[:0]}, out.Bytes
	p.number++
	p.full, p.due = false, false
	p.changed.Broadcast()
	return out, out.Lines > 0, nil
}
