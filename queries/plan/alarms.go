package plan

import (
	"slices"

	"leat/codecs"
	"leat/operators/pattern"
	"leat/queries/output"
	"leat/queries/plan/statecompat"
	"leat/queries/sink"
)

// Alarm describes a pattern with "clear".
type Alarm struct {
	Step string   // the ID of its statecompat.StatefulNode
	By   []string // the expressions of its key
}

// Alarms returns the alarms whose changes reach the results as events. If the query has a view, there are none.
func (p *Plan) Alarms() (list []Alarm) {
	for _, s := range p.stages {
		if s.pattern == nil || s.pattern.Clear == nil || p.query.Rows.HasView() {
			continue
		}
		a := Alarm{Step: s.statefulNode(s.pattern).ID}
		for _, key := range s.pattern.keys {
			a.By = append(a.By, key.String())
		}
		list = append(list, a)
	}
	return list
}

// AlarmOperator returns the operator of an Alarm.Step, and its number in the state. The operator is nil if there is no
// such alarm.
func (p *Pipeline) AlarmOperator(step string) (_ *pattern.Pattern, number int) {
	at := slices.IndexFunc(p.stateful, func(n statecompat.StatefulNode) bool { return n.ID == step })
	if at < 0 {
		return nil, 0
	}
	return p.patterns[step], p.stateful[at].Number
}

// noValues returns pattern.Config.NoValues. They are null, except that a count is 0 before a sink with types, because
// its schema would refuse the row.
func (p *patternStep) noValues(of *Plan) (values []codecs.Value) {
	isTyped := slices.ContainsFunc(of.Sinks, func(s sink.Sink) bool { return s.Log == output.Results && s.HasTypes() })
	for _, c := range p.values {
		v := codecs.NullValue()
		if kinds := c.Function.Type().Kinds; isTyped && !kinds.Nullable() && kinds.Has(codecs.Int) {
			v = codecs.IntValue(0)
		}
		values = append(values, v)
	}
	return values
}
