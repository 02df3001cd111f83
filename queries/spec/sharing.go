package spec

import "slices"

// shareTopics makes the stages that read a topic in the same way read one implicit stage instead. So its records are
// decoded once, a table is kept once, and all of these stages have seen the same records at any time.
func (g *graph) shareTopics() {
	if len(g.root.Stages) == 0 || g.found > 0 {
		return
	}
	var sources []*Source
	for _, q := range g.root.AllStages() {
		for i := range q.Sources {
			if s := &q.Sources[i]; s.shareable() && !q.IsVersioned(i) {
				sources = append(sources, s)
			}
		}
	}
	var shared []*Query
	for i, first := range sources {
		if first.From != nil { // it is shared already
			continue
		}
		same := slices.DeleteFunc(slices.Clone(sources[i:]), func(s *Source) bool {
			return s.From != nil || !s.readsLike(first)
		})
		if len(same) > 1 {
			shared = append(shared, g.share(same))
		}
	}
	g.root.Stages = append(shared, g.root.Stages...)
}

// share returns the stage that reads a topic for several sources, and makes these read the stage.
func (g *graph) share(sources []*Source) *Query {
	read := *sources[0]
	if read.Table != nil { // its filter and its steps come after the table, so each reader keeps its own
		read.Filter, read.Steps = nil, nil
	}
	q := g.implicitStage(read.Topic, read)
	for _, s := range sources {
		reader := Source{From: []*Query{q}, LatenessMs: s.LatenessMs, At: s.At}
		if s.Table != nil {
			reader.Table, reader.Filter, reader.Steps = s.Table, s.Filter, s.Steps
		}
		*s = reader
	}
	return q
}

// shareable reports whether a source is a topic whose rows do not depend on who reads them. Those of a stream with an
// envelope do: they include deletions only if the reader calls operation().
func (s *Source) shareable() bool {
	switch {
	case s.From != nil, s.Writer != nil:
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
	return d.pointers == nil
}

// IsVersioned reports whether a source is the table on the right side of a stream's join.
func (q *Query) IsVersioned(source int) bool {
	j := q.Join
	for ; j != nil && source > 1; source-- {
		j = j.Next
	}
	return source == 1 && j != nil && j.Table
}
