package plan

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/joins"
	"leat/queries/plan/relation"
)

// FollowsLogTime reports whether the watermark of the source follows from append times alone. A partition without
// records then does not hold it back.
func (s *Source) FollowsLogTime() bool { return s.appended || s.MaxDelay > 0 }

// FollowsLogTime reports whether all sources follow the log time, as far as rows can wait for them.
func (p *Plan) FollowsLogTime() bool {
	return !slices.ContainsFunc(p.Sources, func(s Source) bool { return !s.Apart && !s.Static && !s.FollowsLogTime() })
}

// hasAppendTimes returns Source.appended, once the columns have their positions. The time that a producer gives is no
// append time, and neither is a name that a field of the record can override.
func (s *Source) hasAppendTimes() bool {
	unit, meta := s.Instants.Unit, s.EventTime-len(s.Paths)
	switch {
	case s.isStage || s.Writer != nil || s.Table || s.Static:
		return false
	case s.EventTime < 0:
		return true
	case unit != codecs.UnstatedUnit && unit != codecs.Milliseconds:
		return false
	case s.SQLTable != nil:
		return s.SQLTable.HasAppendTimes()
	}
	return meta >= 0 && meta < len(s.Meta) && s.Meta[meta].Of == dataflow.AppendTime && s.Meta[meta].Field < 0
}

// WatermarkHold returns how far the watermark of the results can be behind that of the sources, in ms.
func (p *Plan) WatermarkHold() int64 {
	var hold dataflow.Time
	for _, s := range p.stages {
		for _, j := range s.joins() {
			hold = hold.Plus(j.holdMs())
		}
		for _, o := range s.overs {
			hold = hold.Plus(o.aheadMs())
		}
	}
	return int64(hold)
}

// holdMs returns how far the join can hold back the watermark.
func (j *joinStep) holdMs() (ms int64) {
	if j.TumblingMs > 0 {
		window := relation.Window{TumblingMs: j.TumblingMs, Calendar: j.Calendar}
		return window.LongestMs()
	}
	outer := j.Type.Outer()
	if outer[joins.Left] || j.Type.Filters() {
		ms = j.AfterMs
	}
	if outer[joins.Right] {
		ms = max(ms, j.BeforeMs)
	}
	return ms
}
