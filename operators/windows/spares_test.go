package windows

import "testing"

// TestSpillKeepsNoSpares: the memory of the groups that have moved to disk is not kept for later ones. No limit would
// count it.
func TestSpillKeepsNoSpares(t *testing.T) {
	t.Parallel()
	w := newSpillTwins(t, 100, "max")
	w.addRun(1000, 1000, 1000)
	if s := &w.rig.Op.spares; len(s.list) > 0 || s.bytes > 0 {
		t.Errorf("%d parts with %d bytes are kept", len(s.list), s.bytes)
	}
	w.addRun(1000, 1000, 1000)
	w.finish()
}
