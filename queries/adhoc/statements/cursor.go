package statements

import (
	"context"
	"time"

	"leat/codecs"
	"leat/queries/node/workload"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

const (
	// partBytes is the size at which the rows of a cursor are handed over.
	partBytes = 64 << 10
	// CursorBytes is about what the rows take that a Cursor has computed ahead: three parts.
	CursorBytes = 3 * partBytes
	// maxPause is how long a statement waits for its next rows to be fetched, because it holds a snapshot meanwhile.
	maxPause = 10 * time.Minute
)

// Cursor is a statement that runs a little ahead of the rows that have been fetched. It is not safe for concurrent
// use.
type Cursor struct {
	parts   chan part
	err     error // of the statement; it is set before parts is closed
	cancel  context.CancelFunc
	endless bool
	part    part // what has not been fetched of the last one
	columns []Column
}

// part has the results of a statement between two handovers.
type part struct {
	columns []Column
	notices []string
	sets    []sql.Setting
	rows    [][]codecs.Value
	bytes   int
	flushed bool // no further rows may come for a while
}

// Open begins a statement that returns rows. It runs until it ends, until ctx ends or until Close, which has to be
// called. r.Timeout limits the time between two parts of its rows.
func (x *Executor) Open(ctx context.Context, r Request, p *Prepared) *Cursor {
	ctx, cancel := context.WithCancelCause(ctx)
	c := &Cursor{parts: make(chan part, 1), cancel: func() { cancel(nil) }, endless: p.subscribes()}
	r.endless, r.Interrupt, r.Changes = true, nil, nil
	go func() { // Close waits for it
		defer close(c.parts)
		to := &handover{parts: c.parts}
		c.err = x.doStatement(ctx, r, p, to, func(ctx context.Context, e *execution) error {
			to.execution, to.ctx, to.account = e, ctx, e.task.NewAccount()
			if !c.endless {
				to.timeout = time.AfterFunc(e.Timeout, func() { cancel(context.DeadlineExceeded) })
				defer to.timeout.Stop()
			}
			return p.execute(ctx, e)
		})
	}()
	return c
}

// Columns waits for the first part of the rows, so that the statement has chosen its snapshot.
func (c *Cursor) Columns(ctx context.Context) (_ []Column, err error) {
	if c.columns == nil {
		_, err = c.receive(ctx)
	}
	return c.columns, err
}

func (c *Cursor) receive(ctx context.Context) (more bool, _ error) {
	select {
	case c.part, more = <-c.parts:
	case <-ctx.Done():
		return false, ErrCanceled
	}
	if !more {
		return false, c.err
	}
	c.columns = c.part.columns
	return true, nil
}

// Fetch passes on up to most rows, with their notices. For a subscription it waits for the first row, and stops when
// no more are ready. It calls neither Columns nor Complete. After an error, rows may have been lost.
func (c *Cursor) Fetch(ctx context.Context, most int64, to Stream) (count int64, ended bool, err error) {
	for p := &c.part; ; {
		for ; len(p.notices) > 0; p.notices = p.notices[1:] {
			to.Notice(p.notices[0])
		}
		for ; len(p.sets) > 0 && err == nil; p.sets = p.sets[1:] {
			err = to.Set(p.sets[0])
		}
		for ; len(p.rows) > 0 && count < most && err == nil; p.rows = p.rows[1:] {
			count, err = count+1, to.Row(p.rows[0])
		}
		if err != nil || count == most || count > 0 && p.flushed {
			return count, false, err
		}
		if more, err := c.receive(ctx); !more {
			return count, true, err
		}
	}
}

// Close ends the statement, and waits for that.
func (c *Cursor) Close() {
	c.cancel()
	for range c.parts {
	}
}

// handover is the Stream of the statement of a Cursor.
type handover struct {
	execution *execution
	ctx       context.Context
	parts     chan<- part
	timeout   *time.Timer // nil for a subscription
	part      part
	account   *workload.Account // for parts that exceed CursorBytes
}

func (h *handover) Begin(int)             {}
func (h *handover) Notice(text string)    { h.part.notices = append(h.part.notices, text) }
func (h *handover) Complete(string) error { return h.send() }

func (h *handover) Columns(columns []Column) error {
	h.part.columns = columns
	return nil
}

func (h *handover) Set(s sql.Setting) error {
	h.part.sets = append(h.part.sets, s)
	return nil
}

// Row hands over a full part only when a further row comes, so that a part which is flushed is never empty.
func (h *handover) Row(values []codecs.Value) (err error) {
	if h.part.bytes >= partBytes {
		err = h.send()
	}
	h.part.rows, h.part.bytes = append(h.part.rows, cloneRow(values)), h.part.bytes+rowBytes(values)
	return err
}

func (h *handover) Flush() error {
	h.part.flushed = true
	return h.send()
}

func (h *handover) send() error {
	e, full := h.execution, h.part
	h.part = part{columns: full.columns}
	if full.bytes <= 2*partBytes {
		h.account.Release()
	} else if err := h.account.Set(3 * int64(full.bytes)); err != nil {
		return err
	}
	if h.timeout != nil {
		h.timeout.Stop()
		defer h.timeout.Reset(e.Timeout)
	}
	select {
	case h.parts <- full:
		return nil
	default:
	}
	select {
	case h.parts <- full:
	case <-h.ctx.Done():
	case <-time.After(maxPause):
		return sqlstate.Errorf(sqlstate.QueryCanceled, "canceling statement because its cursor was not read for %v", maxPause)
	}
	return h.ctx.Err()
}
