package plan

import (
	"fmt"
	"slices"

	"leat/codecs"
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
	case s.topic.Owned:
		return []string{s.topic.Source()}
	}
	return nil
}

// followCuts sets Source.Cuts and Plan.follows. It returns warnings about sources that are read in several ways,
// because each query reads to a cut of its own.
func (p *Plan) followCuts() (warnings spec.Warnings) {
	ways := map[string][]string{} // by source
	for i := range p.Sources {
		s, way := &p.Sources[i], "directly"
		if s.Writer != nil {
			way = fmt.Sprintf("through query %q", s.Writer.Name)
		}
		for _, name := range s.followed() {
			s.Cuts = true
			if ways[name] == nil {
				p.follows = append(p.follows, name)
			}
			if !slices.Contains(ways[name], way) {
				ways[name] = append(ways[name], way)
			}
		}
	}
	for _, name := range p.follows {
		if list := ways[name]; len(list) > 1 {
			warnings = append(warnings, fmt.Sprintf(`source %q is read %s and %s, so the results may combine two different `+
				`states of its database: to prevent that, make the other query a stage of this one, in "with"`,
				name, list[0], list[1]))
		}
	}
	return warnings
}
