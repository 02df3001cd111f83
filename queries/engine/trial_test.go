package engine

import (
	"context"
	"fmt"

	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

// Trial is the result of RunTrial.
type Trial struct {
	querytest.Written
	Rows       checkpoint.RowCounts
	Runs       int // jobs it took
	Epochs     uint64
	StateBytes int64 // held at the end
	Steps      map[string]checkpoint.StepProgress
}

// RunTrial runs a bounded plan to its end in the calling goroutine, and collects its output. If a
// job fails with an error for which again returns true, another job continues from its
// checkpoint, with another owner and read seed.
func RunTrial(ctx context.Context, c Config, again func(error) bool) (t Trial, err error) {
	owner, seed := c.Owner, c.Options.ReadSeed
	for {
		t.Runs++
		c.Owner = fmt.Sprintf("%s/%d", owner, t.Runs)
		if seed != 0 {
			c.Options.ReadSeed = seed + uint64(t.Runs)
		}
		err := NewJob(c).Run(ctx)
		if err == nil {
			break
		}
		if ctx.Err() != nil || again == nil || !again(err) {
			return t, fmt.Errorf("run %d: %w", t.Runs, err)
		}
	}
	if t.Written, err = querytest.WrittenBy(c.Topics, c.ID); err != nil {
		return t, err
	}
	saved, _, err := checkpoint.Load(c.Docs, c.Shard, c.ID)
	t.Rows, t.Epochs, t.StateBytes, t.Steps = saved.Rows, saved.Epoch, saved.StateBytes, saved.Steps
	return t, err
}
