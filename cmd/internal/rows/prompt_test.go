package rows

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs/recordfile"
)

// TestPrompt: a line waits for others for at most the given time, however slowly they come, and a fast input makes full
// batches.
func TestPrompt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in, feed := io.Pipe()
		go func() {
			for _, pause := range []time.Duration{0, 400 * time.Millisecond, 400 * time.Millisecond, time.Hour} {
				time.Sleep(pause)
				_, _ = io.WriteString(feed, "slow\n")
			}
			_, _ = io.WriteString(feed, strings.Repeat("fast\n", 2*batchLines))
			feed.Close()
		}()
		b, _, err := openBatches(in, "", nil, recordfile.Hints{})
		if err != nil {
			t.Fatal(err)
		}
		next, stop := b.Prompt(time.Second)
		defer stop()
		began := time.Now()
		for i, want := range []struct {
			lines, line int
			after       time.Duration
		}{{3, 1, time.Second}, {batchLines, 4, time.Hour + 800*time.Millisecond}, {batchLines, 4 + batchLines, 0}, {1, 4 + 2*batchLines, 0}} {
			out, ok, err := next()
			if err != nil || !ok || out.Lines != want.lines || out.Line != want.line {
				t.Errorf("batch %d has %d lines from %d on, %t, %v", i, out.Lines, out.Line, ok, err)
			}
			if after := time.Since(began); want.after > 0 && after != want.after {
				t.Errorf("batch %d comes after %s", i, after)
			}
		}
		if out, ok, err := next(); ok || err != nil {
			t.Errorf("after the last line: %+v, %v", out, err)
		}
	})
}

// TestPromptStops: the goroutine that reads ahead ends with the caller.
func TestPromptStops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, _, err := openBatches(strings.NewReader(strings.Repeat("x\n", 5*batchLines)), "", nil, recordfile.Hints{})
		if err != nil {
			t.Fatal(err)
		}
		next, stop := b.Prompt(time.Second)
		if out, ok, err := next(); out.Lines != batchLines || !ok || err != nil {
			t.Errorf("%+v, %v", out, err)
		}
		stop()
	})
}
