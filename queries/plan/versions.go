package plan

import (
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/joins"
	"leat/operators/tables"
)

// records describes the records of a source that is a table of either kind.
func (p *stage) records(source int) tables.Records {
	from := &p.Sources[source]
	r := tables.Records{
		Topic: from.Topic, Paths: from.Paths, Op: -1, Rows: from.DecoderOf, Envelopes: from.EnvelopeDecoder,
		KeyFormat: from.KeyFormat, Flat: !from.Debezium || from.Options != nil && from.Options.Flat,
		Keys06: p.names.Records06,
	}
	if r.OfSource = from.Described != nil; r.OfSource {
		return r
	}
	if from.Debezium {
		r.Op = slices.IndexFunc(from.Paths, debezium.Op.Equal)
	}
	// A query that reads the mark of deleted rows decides itself what becomes of them.
	member := codecs.Step{Member: debezium.DeletedMember}
	r.Rewritten = !slices.ContainsFunc(from.Paths, func(p codecs.Path) bool { return slices.Contains(p.Steps(), member) })
	if d := from.SQLTable; d != nil { // the rows of a table must not depend on the columns that a statement reads
		c := d.ColumnAt(codecs.NewPath(member))
		r.Rewritten = c == nil || c.Inferred || d.HasSchema
		r.ExactKeys = d.HasExactKeys()
	}
	if f := from.Format; f != nil && r.Rewritten {
		_, err := f.TypeAt(codecs.NewPath(member))
		r.Rewritten = err == nil
	}
	return r
}

// pathsAt returns the paths of some columns of a source, nil if one of them is not a field.
func (s *Source) pathsAt(columns []int) (paths []codecs.Path) {
	for _, c := range columns {
		if c >= len(s.Paths) {
			return nil
		}
		paths = append(paths, s.Paths[c])
	}
	return paths
}

// areAppendTimes reports whether there are columns, and all of them have the append time.
func (s *Source) areAppendTimes(columns []int) bool {
	return len(columns) > 0 && !slices.ContainsFunc(columns, func(column int) bool {
		meta := column - len(s.Paths)
		return meta < 0 || meta >= len(s.Meta) || s.Meta[meta].Of != dataflow.AppendTime
	})
}

// hasKafkaTimes reports whether the source reads a mirror, and has the timestamps of its records as event times.
func (s *Source) hasKafkaTimes() bool {
	return s.ByTimestamp || s.SQLTable != nil && s.SQLTable.HasKafkaTimes()
}

// buildVersions adds the operator that reads the records of the table in a stream's join.
func (s *source) buildVersions(b *building, first int) {
	from, keys := &b.stage.Sources[s.number], s.layout.all(b.stage.join.keysOf(s.number))
	c := tables.VersionsConfig{
		Records: b.stage.records(s.number), Keys: keys, KeyPaths: from.pathsAt(keys),
		HasEventTime: from.EventTime >= 0, OfTimestamp: from.hasKafkaTimes(),
		Partitions: b.lanes[s.number].Count, First: first,
	}
	early := append(slices.Clone(keys), from.EventTime)
	for _, computed := range s.computed {
		reads := s.layout.all(computed.expr.Columns())
		early = append(early, reads...)
		if computed.column == s.eventTime {
			c.OfAppendTime = from.areAppendTimes(reads)
		}
	}
	edits := &joins.Edits{}
	for _, own := range s.steps {
		switch own := own.(type) {
		case *filter:
			early = append(early, s.layout.all(own.condition.Columns())...)
		case *unnest:
			edits.OrderBits = operators.ElementBits
		}
	}
	c.Early = from.pathsAt(slices.DeleteFunc(early, func(c int) bool { return c < 0 || c >= len(from.Paths) }))
	edits.Versions = tables.NewVersions(c)
	b.add("table", "deletions and unchanged values", edits.Versions)
	b.Graph.SkipNumbers(-1) // state logs of release 0.3 number the nodes without this one
	b.edits[s.number] = edits
}
