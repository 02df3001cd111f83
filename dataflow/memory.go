package dataflow

import (
	"fmt"

	"leat/codecs"
)

// A small record can stand for much memory: an expression can pad a key to a megabyte, and unnest and lookups repeat a
// value in many rows. Three limits keep that memory bounded:
//
//   - the memory that expressions use while they are evaluated for one row, see Batch.Reserve
//   - the values that an operator adds to the rows of a batch, see Batch.CheckSize
//   - what operators add to their state, see Batch.Charge

const (
	// MaxRowMemory is the memory that the expressions of an operator may use at one time for one row, in bytes.
	MaxRowMemory = 128 << 20
	// MaxBatchBytes is the size of the values that one operator may add to a batch.
	MaxBatchBytes = 4 << 20
	// MaxIndivisibleBytes replaces MaxBatchBytes for a batch that cannot be made smaller.
	MaxIndivisibleBytes = 64 << 20
	// CellBytes is the memory of one cell of a column, without its text.
	CellBytes = 25
)

var (
	// ErrTooMuchMemory is the error of an expression that would exceed MaxRowMemory.
	ErrTooMuchMemory = fmt.Errorf("%w: it needs more than %d MiB of memory", ErrTooMuchWork, MaxRowMemory>>20)
	// ErrLargeBatch is returned by an operator whose values for a batch take too much memory. No operator has changed
	// its state, so the rows can be offered again in smaller batches.
	ErrLargeBatch = fmt.Errorf("the values of a batch take too much memory: %w", ErrFull)
)

// Reserve counts memory that an expression is about to allocate for the current row. Unless there is an error, the
// expression calls Release when it no longer uses the memory.
func (b *Batch) Reserve(bytes int) error {
	if b.effort.memory+bytes > MaxRowMemory {
		return ErrTooMuchMemory
	}
	b.effort.memory += bytes
	return nil
}

// Release undoes Reserve.
func (b *Batch) Release(bytes int) { b.effort.memory -= bytes }

// Detach returns a value of the current row that keeps little more memory alive than its own size. The result of an
// expression may be a short part of a long text that the expression has made, as in substring(repeat(s, n), 1, 3).
func (b *Batch) Detach(v codecs.Value) codecs.Value {
	if made := b.effort.row; made > smallBytes && made > 4*int64(len(v.Str)) { // each byte that was made took a step
		return v.Clone()
	}
	return v
}

// CheckSize returns ErrLargeBatch if an operator that has added values of the given size to the batch must not add any
// more. Operators call it before each row, so the first row of a batch always passes.
func (b *Batch) CheckSize(bytes int) error {
	if bytes > MaxBatchBytes && (!b.Indivisible || bytes > MaxIndivisibleBytes) {
		return ErrLargeBatch
	}
	return nil
}

// Account is charged for the memory that the operators of a graph add to their state. It is safe for concurrent use.
type Account interface {
	// Charge returns an error if the state must not grow by that many bytes. The graph cannot be used after an error.
	Charge(bytes int64) error
}

// smallBytes is the size up to which a row is not worth counting, because a whole batch of such rows is small, too.
const smallBytes = 1 << 10

// Charge charges the account of the graph for memory that an operator adds to its state because of the batch. After an
// error the operator must stop and return that error.
func (b *Batch) Charge(bytes int) error {
	if bytes <= smallBytes || b.account == nil {
		return nil
	}
	return b.account.Charge(int64(bytes))
}

// ChargeTo sets the account for the state of the operators. Without one there is no limit.
func (g *Graph) ChargeTo(a Account) { g.account = a }
