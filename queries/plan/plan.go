// Package plan compiles a query to a plan that a job can run. Names.Compile has package lower make a relational tree
// with the types of the topics, checks the sinks against it, rewrites it, and lays it out: each node becomes a step,
// and each column that is used gets a position. Plan.Build creates the operators of the steps.
//
// Laying out and building read nothing but the tree. The spec is used only for messages, sinks and edits.
package plan

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/plan/advice"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
	"leat/queries/plan/sourcebind"
	"leat/queries/plan/statecompat"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// Plan is a query as the engine runs it: names are columns, expressions are compiled, and
// durations are in milliseconds. It is immutable.
type Plan struct {
	Name    string
	Sources []Source         // the topics of all stages, see spec.Query.Topics
	Window  *relation.Window // of the last stage; nil = no groups
	Row     *codecs.Type     // type of the output rows as far as it is known; without Fields, their members are unknown
	Sinks   []sink.Sink      // copy the query's own logs
	// Namespaces has the key-value namespace of each lookup, in all stages.
	Namespaces []string
	// Unnests says that a source may return several rows for one record.
	Unnests bool
	// StopOnError makes the query fail instead of writing a dead letter.
	StopOnError bool
	// Changes also emits the current rows of open windows, with at least ChangesEveryMs in between. If it is cleared in a
	// copy of a plan, no stage emits a row of a group before it is final.
	Changes        bool
	ChangesEveryMs int64
	Tables         bool // the rows of the last stage are those of tables, which change
	// PairsOnArrival says that a join emits its pairs without waiting for the watermark. If it is cleared in a copy of a
	// plan, all joins wait, and cannot use the state of the original.
	PairsOnArrival bool
	// MaxStateBytes limits the memory of the state, and MaxDiskBytes the keys and values of the keyed state; 0 = no limit.
	MaxStateBytes, MaxDiskBytes int64
	// Notices are warnings about numbers in the spec that have another meaning in other languages.
	Notices spec.Warnings
	// ExactKeys is false if the plan was made with Keys04.
	ExactKeys bool
	lower.Traits

	once    bool                       // see Once
	stages  []*stage                   // each after those that it reads
	stored  []statecompat.StatefulNode // see Names.StatefulNodes
	follows []string                   // the sources whose cuts it follows, also through other queries
	figures map[string]explain.Figures // by the ids of the nodes, see Live; nil = none

	keepsSums     bool                                           // see KeepsIntegerSums
	labelsSeen    LabelsSeen                                     // see ConsiderLabels
	upstreamPaths func(topic string, streams bool) []codecs.Path // likewise; may be nil

	query       *Query             // with types
	zones       codecs.ZoneRules   // see Zones
	sinkFormats []codecs.RowFormat // of the sink of the results, in the order of sink.Target.SetPins
}

// Topics returns the names of the topics that the query reads.
func (p *Plan) Topics() []string {
	names := make([]string, len(p.Sources))
	for i := range p.Sources {
		names[i] = p.Sources[i].Topic
	}
	return names
}

// Subject returns the query as the subject of advice.
func (p *Plan) Subject() advice.Subject {
	return advice.For(p.query.Name, p.query.Query, p.query.SQLPins())
}

// Zones are the rules of the time zones that the query names: see Names.
func (p *Plan) Zones() codecs.ZoneRules { return p.zones }

// Columns returns the names of the columns of the rows in the state of the query's steps, nil if these keep no rows.
func (p *Plan) Columns() []string { return p.last().storedColumns() }

// DropsLatest reports whether trimmed results also leave the view.
func (p *Plan) DropsLatest() bool { return p.query.DropLatest != nil }

// Order returns Names.Columns if the columns are in another order without it, otherwise nil.
func (p *Plan) Order() []string {
	if p.last().layout.moved == nil {
		return nil
	}
	return p.Columns()
}

// newPlan returns the plan of some stages that have been laid out.
func newPlan(stages []*stage, sinks []sink.Sink) *Plan {
	last := stages[len(stages)-1]
	p := &Plan{
		Name: last.Name, Window: last.Window, Row: last.rows.RowType(), Sinks: sinks, stages: stages,
		Changes: last.rows.IsTable(), ChangesEveryMs: last.EveryMs, Tables: last.rows.OverTables(),
		ExactKeys: !last.names.As04(),
	}
	markAwaited(stages)
	p.chooseArrival()
	waits, sinkDigits := slices.ContainsFunc(stages, (*stage).waits), p.SinkDigits()
	for _, s := range stages {
		p.Unnests = p.Unnests || s.unnests
		for _, l := range s.lookups {
			p.Namespaces = append(p.Namespaces, l.KV)
		}
		for i, from := range s.sources {
			s.Sources[i].sinkDigits = sinkDigits
			s.Sources[i].Apart = waits && !from.awaited
			if from.topic != nil {
				from.index, p.Sources = len(p.Sources), append(p.Sources, s.Sources[i])
			}
		}
	}
	return p
}

// keepsDetails reports whether the output rows may have values with a codecs.Detail.
func (p *Plan) keepsDetails() bool {
	return slices.ContainsFunc(p.Sources, func(s Source) bool { return s.Details })
}

// Pins returns texts that select the formats of the sources, and after them those of the sink, again later, see Names.
// It registers a schema that was derived for the sink.
func (p *Plan) Pins(ctx context.Context) ([]string, error) {
	var pins []string
	for i := range p.Sources {
		if f := p.Sources[i].Format; f != nil {
			pins = append(pins, f.Pin())
		}
	}
	for _, f := range p.sinkFormats {
		pin, err := f.Register(ctx)
		if err != nil {
			return nil, registrationError(err)
		}
		pins = append(pins, pin)
	}
	return pins, nil
}

// registrationError explains why the schema of the sink cannot be registered.
func registrationError(err error) error {
	f := fault.As(err)
	if f == nil || f.Kind != fault.Unprocessable && f.Kind != fault.Invalid {
		return err
	}
	return fault.New(fault.Unprocessable, spec.CodeInvalid, "%w", err).With("pointer", "/sink/format")
}

// boundSources returns the part of each source that the packages below this one know.
func boundSources(sources []Source) (list []*sourcebind.Source) {
	for i := range sources {
		list = append(list, &sources[i].Source)
	}
	return list
}
