package statements

import (
	"context"

	"leat/codecs"
	"leat/queries/node/workload"
)

// Buffer is a Receiver that keeps all results in memory until Execute returns. That memory counts as the statement's.
// Since the client has seen no rows, a SELECT can still start over when memory is short.
type Buffer interface {
	Receiver
	// Size returns the memory of all results so far, in bytes.
	Size() int
	// DropRows frees the rows of the current statement, and keeps its columns unless Columns is called again.
	DropRows()
	// Reserve waits until the results so far may stay in memory after Execute. It is not called for small ones.
	Reserve(ctx context.Context) error
}

// meteredBuffer reports the memory of a Buffer to the scheduler.
type meteredBuffer struct {
	Buffer
	ctx     context.Context // of the request
	task    *workload.Task
	account *workload.Account // nil up to uncountedBytes
	counted int               // bytes in account
	grown   bool              // since the last Reserve
}

func (b *meteredBuffer) Row(values []codecs.Value) error {
	if err := b.Buffer.Row(values); err != nil || b.Size() < b.counted+uncountedBytes {
		return err
	}
	if b.account == nil {
		b.account = b.task.NewAccount()
	}
	b.counted, b.grown = b.Size(), true
	return b.account.Set(int64(b.counted + b.counted/4)) // with the spare capacity
}

func (b *meteredBuffer) DropRows() {
	b.Buffer.DropRows()
	b.account.Release() // Reserve has covered earlier results
	b.counted = 0
}

func (b *meteredBuffer) Complete(tag string) error {
	if err := b.reserve(); err != nil {
		return err
	}
	return b.Buffer.Complete(tag)
}

// reserve calls Reserve if the results have grown.
func (b *meteredBuffer) reserve() error {
	if !b.grown {
		return nil
	}
	b.grown = false
	if err := b.task.BeginOutput(); err != nil {
		return err
	}
	defer b.task.EndOutput()
	return b.Reserve(b.ctx)
}
