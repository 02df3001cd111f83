package engine

import (
	"slices"

	"leat/codecs"
)

// leaveOutPendingColumns takes the tables out of the job's cut of which it reads a pending column, see bus.TopicCut.
func (o *cutOrigin) leaveOutPendingColumns() {
	for _, m := range o.members {
		at := o.cut.Topics[m.topicID]
		reads := func(path codecs.Path) bool {
			steps := path.Steps()
			return len(steps) == 0 || slices.Contains(at.PendingColumns, steps[0].Member) // no steps: the whole row
		}
		if len(at.PendingColumns) > 0 && slices.ContainsFunc(m.source.Paths, reads) {
			at.Whole = false
			o.cut.Topics[m.topicID] = at
		}
	}
}
