package plan

import (
	"maps"
	"slices"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/spec"
)

// ReadsAny reports whether the query reads any of the given table columns, either by name or as part of the whole row.
func (s *Source) ReadsAny(columns []string) bool {
	return len(columns) > 0 && slices.ContainsFunc(s.Paths, func(path codecs.Path) bool {
		steps := path.Steps()
		return len(steps) == 0 || slices.Contains(columns, steps[0].Member)
	})
}

// followed returns the names of the database sources whose cuts s follows, directly or through another query.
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

// followCuts sets Source.Cuts and Plan.follows. It warns about inputs that cannot be read as a consistent snapshot.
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

// FollowsSource reports whether the query reads tables of a database source, directly or through other queries.
func (p *Plan) FollowsSource() bool { return p.follows != nil }

// FollowsCuts reports whether the query can read its inputs from one cut to the next, which requires that no row waits
// for a watermark. Bounded sources have no cuts and are read to their ends. A query that emits a stream cannot wait for
// that.
func (p *Plan) FollowsCuts() bool {
	isEndless := func(s Source) bool { return !s.UntilEnd }
	return !slices.ContainsFunc(p.stages, (*stage).waits) && slices.ContainsFunc(p.Sources, isEndless) &&
		(p.Changes || !slices.ContainsFunc(p.Sources, func(s Source) bool { return s.UntilEnd }))
}

// IsInStep reports whether the results at a cut depend only on that cut, and not on when the query reaches it.
func (p *Plan) IsInStep() bool {
	// When a database table is read as a stream, its changes are also read in the middle of a transaction.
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

// Repeatable reports whether the results and their order depend only on the source records and the watermark. A second
// run over the same records then writes the same rows, regardless of its batches and epochs.
//
// A plan is not repeatable if it emits rows before they are final, keeps rows in their source partitions, or joins rows
// on arrival. Neither is one that depends on a namespace, the clock, a table or the progress of another query.
func (p *Plan) Repeatable() bool {
	isOutside := func(s Source) bool { return s.isTable || s.Cuts || s.Apart || s.Writer != nil }
	hasChanges := func(s *stage) bool { return s.rows.IsTable() }
	return p.last().rows.Order == relation.ByEventTime && !slices.ContainsFunc(p.stages, hasChanges) &&
		!p.PairsOnArrival && p.Namespaces == nil && !p.Timed() && !slices.ContainsFunc(p.Sources, isOutside)
}
