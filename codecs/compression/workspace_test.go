package compression

import (
	"bytes"
	"testing"
)

// TestKeptResult: the next borrower of a buffer does not overwrite a result that was kept, copied or not.
func TestKeptResult(t *testing.T) {
	t.Parallel()
	const most = 3 * SmallBytes
	w := NewWorkspace(1)
	for _, size := range []int{SmallBytes, SmallBytes + 1, most} {
		first, second := Result{Workspace: w, MaxBytes: most}, Result{Workspace: w, MaxBytes: most}
		want := bytes.Repeat([]byte{1}, size)
		if !first.Admit(size) || first.Borrowed() && second.Admit(most) {
			t.Fatalf("%d bytes: the buffer is not lent exactly once", size)
		}
		kept := first.Keep(first.Grow(want, size))
		if !second.Admit(most) {
			t.Fatalf("%d bytes: the buffer was not returned", size)
		}
		second.Grow(make([]byte, most), most)
		second.Release()
		if !bytes.Equal(kept, want) {
			t.Errorf("%d bytes were overwritten", size)
		}
	}
}

// TestWorkspaceFollowsResults: a buffer has about the size of its result, also after a much larger one.
func TestWorkspaceFollowsResults(t *testing.T) {
	t.Parallel()
	const usual, largest = SmallBytes + 1, 8 * SmallBytes
	w := NewWorkspace(1)
	for i, step := range []struct{ size, most int }{{usual, usual}, {largest, largest}, {usual, largest}, {usual, usual}} {
		r := Result{Workspace: w, MaxBytes: largest}
		r.Admit(step.size)
		if got := r.Grow([]byte("a"), step.size); string(got) != "a" || len(*r.borrowed) > step.most {
			t.Errorf("step %d: %q in a buffer of %d bytes", i, got, len(*r.borrowed))
		}
		r.Release()
	}
}
