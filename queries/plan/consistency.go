package plan

import (
	"maps"
	"slices"

	"leat/codecs"
	"leat/queries/plan/relation"
	"leat/queries/spec"
)

// ReadsAny reports whether the query reads one of some columns of a table, by its name or as a part of whole rows.
func (s *Source) ReadsAny(columns []string) bool {
	return len(columns) > 0 && slices.ContainsFunc(s.Paths, func(path codecs.Path) bool {
		steps := path.Steps()
		return len(steps) == 0 || slices.Contains(columns, steps[0].Member)
	})
}

// followed returns the names of the sources whose cuts a source of the plan follows, directly or through a query.
func (s *Source) followed() []string {
	switch {
	case !s.Table:
		return nil
	case s.Writer != nil:
		return s.Writer.Sources
	case s.Info.Owned:
		return []string{s.Info.Source()}
	}
	return nil
}

// followCuts sets Source.Cuts and Plan.follows. It returns warnings about inputs that cannot be read at one moment.
func (p *Plan) followCuts() spec.Warnings {
	var inputs []spec.Input
	for i := range p.Sources {
		s := &p.Sources[i]
		inputs = append(inputs, spec.Input{Topic: s.Topic, Writer: s.Writer})
		for _, name := range s.followed() {
			s.Cuts = true
			if !slices.Contains(p.follows, name) {
				p.follows = append(p.follows, name)
			}
		}
	}
	if !p.FollowsCuts() && !p.FollowsSource() {
		return nil
	}
	return spec.OutOfStep(inputs)
}

// FollowsSource reports whether the query reads the tables of a source, directly or through other queries.
func (p *Plan) FollowsSource() bool { return p.follows != nil }

// FollowsCuts reports whether the query can read its inputs from cut to cut, because none of its rows waits for a
// watermark. Its bounded sources are read to their ends instead, which a stream could not wait for.
func (p *Plan) FollowsCuts() bool {
	isEndless := func(s Source) bool { return !s.UntilEnd }
	return !slices.ContainsFunc(p.stages, (*stage).waits) && slices.ContainsFunc(p.Sources, isEndless) &&
		(p.Changes || !slices.ContainsFunc(p.Sources, func(s Source) bool { return s.UntilEnd }))
}

// IsInStep reports whether the results of the query at a cut follow from that cut alone, whenever it is reached.
func (p *Plan) IsInStep() bool {
	// The changes of a source's table are read as a stream also in the middle of a transaction.
	isApart := func(s Source) bool { return s.UntilEnd || s.Info.Owned && !s.Table }
	return p.FollowsCuts() && !p.Timed() && p.ChangesEveryMs == 0 && !slices.ContainsFunc(p.Sources, isApart)
}

// outOfStep returns spec.Writer.OutOfStep.
func (p *Plan) outOfStep() map[string]string {
	via := map[string]string{}
	for i := range p.Sources {
		switch s := &p.Sources[i]; {
		case p.IsInStep() && s.Writer != nil:
			maps.Copy(via, s.Writer.OutOfStep)
		case p.IsInStep():
		case s.Writer == nil:
			via[s.Topic] = p.Name
		default:
			for _, topic := range s.Writer.Topics {
				via[topic] = p.Name
			}
		}
	}
	if len(via) == 0 {
		return nil
	}
	return via
}

// Repeatable reports whether the results and their order follow from the records of the source topics and from the
// watermark alone. A second run over the same records then writes the same rows, whatever its batches and epochs are.
//
// That is not so if rows are emitted before they are final, if they stay in the partitions of their records, if a join
// pairs them on arrival, or if they depend on a namespace, the clock, a table or the progress of another query.
func (p *Plan) Repeatable() bool {
	isOutside := func(s Source) bool { return s.isTable || s.Cuts || s.Apart || s.Writer != nil }
	hasChanges := func(s *stage) bool { return s.rows.IsTable() }
	return p.last().rows.Order == relation.ByEventTime && !slices.ContainsFunc(p.stages, hasChanges) &&
		!p.PairsOnArrival && p.Namespaces == nil && !p.Timed() && !slices.ContainsFunc(p.Sources, isOutside)
}
