package disk

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
)

// TestAdmissionBetweenMeasurements: between two measurements no more is admitted than fits beside the reserve, each
// byte counted twice; what was admitted before a measurement counts after it too, as it may not be written yet.
func TestAdmissionBetweenMeasurements(t *testing.T) {
	t.Parallel()
	const total, piece = 64 << 20, 1 << 20
	var g Space
	for range 100 {
		if err := g.Admit(piece); err != nil {
			t.Fatalf("the zero value refuses: %v", err)
		}
	}
	fill := func() (admitted int) {
		for g.Admit(piece) == nil {
			admitted++
		}
		return admitted
	}
	g = Space{}
	g.Set(leastReserve+10*piece, total)
	if n := fill(); n != 5 {
		t.Errorf("%d MiB are admitted where there is room for 5", n)
	}
	g.Set(leastReserve+leastReserve/2+4*piece, total)
	if n := fill(); n != 3 {
		t.Errorf("%d MiB are admitted where there is room for 3 besides those on their way", n)
	}
}

// TestWritersShareTheSpace: until the next measurement, the writes of a leader, local copies and the entries of other
// leaders all count against the same free space, in whichever order they come.
func TestWritersShareTheSpace(t *testing.T) {
	t.Parallel()
	const free, piece = 100 << 20, 1 << 20
	writers := map[string]func(*Space) (bytes int64, ok bool){
		"leader":   func(d *Space) (int64, bool) { return Cost(piece), d.Admit(piece) == nil },
		"copy":     func(d *Space) (int64, bool) { return piece, d.AdmitCopy(piece) == nil },
		"follower": func(d *Space) (int64, bool) { return Cost(piece), d.Receive(piece, false) },
	}
	for first := range writers {
		for second := range writers {
			var d Space
			d.Set(free, free)
			left := int64(free)
			for _, name := range []string{first, second} {
				for bytes, ok := writers[name](&d); ok; bytes, ok = writers[name](&d) {
					left -= bytes
				}
			}
			if left < leastReserve/4 {
				t.Errorf("%s, then %s: %d MiB are left", first, second, left>>20)
			}
		}
	}
}

// TestExplain: an error of the disk says in one line what failed and what to do, that of a full one also how much
// space is left.
func TestExplain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for cause, want := range map[syscall.Errno]struct {
		kind   fault.Kind
		advice string
	}{
		syscall.ENOSPC: {fault.DiskFull, "free some space"}, syscall.EDQUOT: {fault.DiskFull, "quota"},
		syscall.EROFS: {fault.Internal, "writable"}, syscall.EIO: {fault.Internal, "check the disk"},
	} {
		err := Explain(log.OS(), dir, errors.Join(fmt.Errorf("write a.wal: %w", cause), errors.New("another")))
		text := err.Error()
		room := strings.Contains(text, dir+" has ") && strings.Contains(text, " KiB left")
		if room != (want.kind == fault.DiskFull) {
			t.Errorf("%q", text)
		}
		for _, part := range []string{"write a.wal: " + cause.Error(), "another", want.advice} {
			if !strings.Contains(text, part) {
				t.Errorf("%q lacks %q", text, part)
			}
		}
		if fault.KindOf(err) != want.kind || !errors.Is(err, cause) || strings.Contains(text, "\n") {
			t.Errorf("%v: kind %v, %q", cause, fault.KindOf(err), text)
		}
	}
	if err := errors.New("another"); Explain(log.OS(), dir, err) != err {
		t.Error("an error that is not of the disk is changed")
	}
}

// TestSpaceForImage: no image is begun that would leave the node too little of the disk.
func TestSpaceForImage(t *testing.T) {
	t.Parallel()
	var d Space
	for _, c := range []struct {
		free  int64
		space bool
	}{{100<<20 + leastReserve, false}, {101<<20 + leastReserve, true}} {
		d.Set(c.free, 1<<40)
		if d.HasSpaceForImage(100<<20) != c.space {
			t.Errorf("%d bytes free: %v", c.free, !c.space)
		}
	}
}

func TestCopiesLeaveSpaceForTheLog(t *testing.T) {
	t.Parallel()
	const total, write = 1 << 30, 1 << 20
	var d Space
	d.Set(2*Reserve(total), total)
	written := int64(0)
	for d.AdmitCopy(write) == nil && written < total {
		written += write
	}
	if err := d.Admit(write); written != Reserve(total)/2 || err != nil {
		t.Errorf("copies have taken %d bytes; then a write to the log: %v", written, err)
	}
}

// TestRefusalExpires: one write that did not fit does not leave a disk reported as full for ever.
func TestRefusalExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const free, total = 2 * leastReserve, 64 << 20
		var d Space
		d.Set(free, total)
		err := d.Admit(leastReserve)
		d.Set(free, total)
		if err == nil || !d.State().Full || d.Admit(1) != nil {
			t.Errorf("after the refusal %v, the state is %+v", err, d.State())
		}
		time.Sleep(reportPeriod)
		if d.State().Full {
			t.Error("the report does not end")
		}
	})
}
