package view

import (
	"testing"

	"leat/internal/memory"
)

func TestSmallViewMovesToDiskUnderPressure(t *testing.T) {
	t.Parallel()
	r, budget := newRig(t, finalSpec, true), memory.NewBudget(16<<20)
	r.config.Memory = budget.Pool(memory.Views)
	r.Views = New(r.config)
	read := func() (bytes int64) {
		r.wantKeys(20, nil)
		budget.Balance()
		return r.config.Memory.Used()
	}
	r.write(4000, 4000)
	if bytes := read(); bytes < minSpillBytes {
		t.Fatalf("the view counts with %d bytes", bytes)
	}
	budget.Pool(memory.Keys).Add(16 << 20)
	read()
	r.now = r.now.Add(hotTableTime)
	r.write(100, 20)
	read()
	if bytes := read(); bytes != 0 || r.entries(latestSpace) == 0 {
		t.Errorf("under pressure it has %d bytes in memory and %d rows on disk", bytes, r.entries(latestSpace))
	}
	budget.Pool(memory.Keys).Release(16 << 20)
	r.now = r.now.Add(2 * unusedFor)
	r.check(r.warm(t.Context()))
	if read() == 0 {
		t.Error("it does not return to memory")
	}
}
