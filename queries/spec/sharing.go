package spec

import "slices"

// findSharedTopics sets Source.Shared. In a query of a single stage, each side of a join reads its topic by itself.
func (g *graph) findSharedTopics() {
	if len(g.root.Stages) == 0 || g.found > 0 {
		return
	}
	var sources []*Source
	for _, q := range g.root.AllStages() {
		for i := range q.Sources {
			if s := &q.Sources[i]; s.shareable() && !s.Versioned {
				sources = append(sources, s)
			}
		}
	}
	for i, first := range sources {
		for _, other := range sources[i+1:] {
			if other.Shared != "" || !other.readsLike(first) {
				continue
			}
			if first.Shared == "" {
				first.Shared = g.unusedName(first.Topic)
			}
			other.Shared = first.Shared
		}
	}
}

// shareable reports whether a source is a topic whose rows do not depend on who reads them. Those of a stream with an
// envelope do: they include deletions only if the reader calls operation().
func (s *Source) shareable() bool {
	switch {
	case s.From != nil, s.Writer != nil, s.Values != nil, s.SQLName != "", s.Static:
		return false
	case s.Table == nil:
		return s.Envelope == "" && len(s.Steps) == 0
	}
	return !slices.ContainsFunc(s.Table.Key, func(f Field) bool { return f.Expr != "" && f.Expr != "key()" })
}

// readsLike reports whether two shareable sources give the same rows, apart from the filters of tables. The filter of a
// stream counts, because it decides which records move the watermark.
func (s *Source) readsLike(other *Source) bool {
	if s.Topic != other.Topic || s.LatenessMs != other.LatenessMs {
		return false
	}
	var d differences
	for _, name := range append([]string{"table"}, sourceMembers...) {
		if name != "filter" || s.Table == nil {
			d.compare(s.At.Member(name), other.At.Member(name))
		}
	}
	return d.nodes == nil
}
