package change

import (
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/queries/plan"
	"leat/queries/results/sweep"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// seamReaders are those who notice a seam. Views and sinks with a key do not, because they get all rows of the new
// version.
const seamReaders = "its results and sinks without a key"

// seams names what seamReaders would miss or get twice if next took over from old at the checkpoint saved. That happens
// if the two plans emit the rows of a record at different times. rows concerns rows that both plans may compute, and
// periods concerns the time that windows of another size skip or cover twice.
func seams(old, next *plan.Plan, h *catalogue.Handover, saved *checkpoint.Checkpoint) (rows, periods sweep.LossList) {
	isShared := func(topic string) bool { return slices.Contains(old.Topics(), topic) }
	if saved.Rows.In == 0 || saved.HasEnded() || !slices.ContainsFunc(next.Topics(), isShared) {
		return nil, nil
	}
	before, after := old.Release(), next.Release()
	if h.Difference != nil && (h.SameTime || !old.ClosesWindows() || !next.ClosesWindows()) {
		before, after = plan.Release{}, plan.Release{} // the difference has the rows that only one of them has emitted
	}
	if before.AtWatermark && after.AtWatermark && !h.SameTime {
		return sweep.LossList{sweep.Repetition("the event time or its watermark changes, so " + seamReaders +
			" may miss the latest records or get them twice")}, nil
	}
	if h.SameTime && saved.Advanced != nil {
		periods = windowSeams(old, next, h, dataflow.Time(*saved.Advanced))
	}
	return releaseSeams(before, after), periods
}

func releaseSeams(before, after plan.Release) (losses sweep.LossList) {
	cause := fmt.Sprintf("the old spec writes a row %s, and the new one %s, so %s may ", before, after, seamReaders)
	if after.IsLaterThan(before) {
		losses = append(losses, sweep.Repetition(cause+"get the latest rows twice"))
	}
	if before.IsLaterThan(after) {
		losses = append(losses, sweep.Loss{Text: cause + "miss the latest rows"})
	}
	return losses
}

func windowSeams(old, next *plan.Plan, h *catalogue.Handover, watermark dataflow.Time) (losses sweep.LossList) {
	for _, seam := range next.Seams(old, watermark) {
		switch {
		case !seam.Known:
			losses = append(losses, sweep.Repetition(fmt.Sprintf("the windows change, so %s would skip or count twice "+
				"some records around the present watermark, %s", seamReaders, timeText(watermark))))
		case seam.Old < seam.New && (h.Difference == nil || !old.ClosesWindows() || !next.ClosesWindows()):
			losses = append(losses, sweep.Loss{Text: fmt.Sprintf("at the present watermark, %s would get no window for "+
				"the time from %s to %s", seamReaders, timeText(seam.Old), timeText(seam.New))})
		case seam.New < seam.Old:
			losses = append(losses, sweep.Repetition(fmt.Sprintf("at the present watermark, %s would get the time from %s "+
				"to %s in an old and in a new window", seamReaders, timeText(seam.New), timeText(seam.Old))))
		}
	}
	return losses
}

// otherWindows returns what a sink without a key loses through a change of windows. periods is a result of seams, and
// is empty if the watermark is at the end of an old and of a new window. But it can move before the takeover.
func otherWindows(old, next *plan.Plan, saved *checkpoint.Checkpoint, periods sweep.LossList) sweep.LossList {
	if periods != nil || saved.Rows.In == 0 || saved.HasEnded() || next.Seams(old, 0) == nil {
		return periods
	}
	return sweep.LossList{{Text: "the windows change, so " + seamReaders + " may skip a period or get it twice"}}
}

func timeText(t dataflow.Time) string { return time.UnixMilli(int64(t)).UTC().Format(time.RFC3339Nano) }
