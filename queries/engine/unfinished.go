package engine

import (
	"slices"

	"leat/codecs"
)

// leaveOutUnfinished takes the tables out of the job's cut of which it reads an unfinished column, see bus.TopicCut.
func (o *cutOrigin) leaveOutUnfinished() {
	for _, m := range o.members {
		at := o.cut.Topics[m.topicID]
		reads := func(path codecs.Path) bool {
			steps := path.Steps()
			return len(steps) == 0 || slices.Contains(at.Unfinished, steps[0].Member) // no steps: the whole row
		}
		if len(at.Unfinished) > 0 && slices.ContainsFunc(m.source.Paths, reads) {
			at.Whole = false
			o.cut.Topics[m.topicID] = at
		}
	}
}
