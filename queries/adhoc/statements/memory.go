package statements

import (
	"leat/internal/headroom"
	"leat/queries/node/workload"
	"leat/queries/sql"
	"leat/queries/sql/sqlstate"
)

const (
	// longTextBytes is the length from which parsing and binding a text take much memory.
	longTextBytes = 16 << 10
	// treeFactor is that memory for each byte of the text.
	treeFactor = 64
	// uncountedBytes is the size up to which rows are not reported to the scheduler, which lookups and small writes
	// therefore never call.
	uncountedBytes = 64 << 10
	// uncountedWork is the number of steps after which a projection waits for memory. A step may allocate a byte.
	uncountedWork = 2 << 20
)

// holdTrees waits for the memory to parse and bind a text.
func (e *execution) holdTrees(textBytes int) error {
	if textBytes < longTextBytes {
		return nil
	}
	if e.trees == nil {
		e.trees = e.task.NewAccount()
	}
	return e.trees.Estimate(treeFactor * int64(min(textBytes, sql.MaxTextBytes)))
}

// heldRows counts the memory of the rows that a statement holds outside of the engine.
type heldRows struct {
	bytes, most int64
	advice      string
	task        *workload.Task
	account     *workload.Account // nil up to uncountedBytes
}

func (e *execution) holdRows(advice string) heldRows {
	return heldRows{most: e.config.Limits.MemoryBytes / 4, advice: advice, task: e.task}
}

func (h *heldRows) add(bytes int) error {
	before := h.bytes
	h.bytes += int64(bytes)
	if h.bytes > h.most || h.bytes/headroom.Step > before/headroom.Step && headroom.Check(headroom.Step+h.bytes/2) != nil {
		return sqlstate.Errorf(sqlstate.OutOfMemory, "the rows of the statement take more than %d MiB", h.bytes>>20).
			WithHint("%s", h.advice)
	}
	if h.bytes/uncountedBytes == before/uncountedBytes {
		return nil
	}
	if h.account == nil {
		h.account = h.task.NewAccount()
	}
	return h.account.Set(h.bytes + h.bytes/4) // with the spare capacity of slices
}

func (h *heldRows) release() {
	h.bytes = 0
	h.account.Release()
}
