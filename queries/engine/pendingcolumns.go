package engine

// leaveOutPendingColumns takes the tables out of the job's cut of which it reads a pending column, see bus.TopicCut.
func (o *cutOrigin) leaveOutPendingColumns() {
	for _, m := range o.members {
		if at := o.cut.Topics[m.topicID]; m.source.ReadsAny(at.PendingColumns) {
			at.Whole = false
			o.cut.Topics[m.topicID] = at
		}
	}
}
