package top

import (
	"maps"
	"testing"

	"leat/operators/internal/statetest"
)

// After a restart, a change among many first rows reads only a few entries from disk.
func TestChangeAmongManyFirstRows(t *testing.T) {
	t.Parallel()
	config := Config{By: by(1, false), N: 2500, Offset: maxScanned - 2000}
	rig := statetest.New(t, func() *Table { return NewTable(config, byFirstColumn, "") })
	out, groups := &results{t: t, rows: map[int64]int64{}}, map[int64]int64{}
	for key := range int64(config.end() + 100) {
		groups[key] = 100 + key
		change(t, rig.Op, out, key, groups)
	}
	drain(t, rig.Op, out)
	rig.Resume(statetest.FromDisk)
	groups[-1], out.count = 50, 0
	change(t, rig.Op, out, -1, groups)
	drain(t, rig.Op, out)
	if !maps.Equal(out.rows, firstOf(groups, config)) || out.count != 2 {
		t.Errorf("%d rows are kept after %d changes", len(out.rows), out.count)
	}
	if read := rig.Disk.Read.Load(); read > 200 {
		t.Errorf("%d entries were read", read)
	}
}
