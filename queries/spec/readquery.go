package spec

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/suggest"
)

// otherQuery returns the implicit stage that reads the results of another query; nil after a problem. reference
// is the place in a source that names the query.
func (g *graph) otherQuery(source, reference *Node, name string) *Query {
	if name == g.root.Name {
		g.Invalid(reference, `a query cannot read its own results: move the first steps to a stage in "with", and read `+
			`that stage`)
		return nil
	}
	if g.env.Others == nil {
		g.Invalid(reference, `there is no stage %q%s, and other queries can only be read on a server: put the spec of `+
			`%[1]q in "with", without its "name" and "sink", or read a topic with {"topic": %[1]q}`, name,
			suggest.DidYouMean(name, slices.Sorted(maps.Keys(g.names))))
		return nil
	}
	w, err := g.env.Others.Writer(name, g.root.Name)
	switch {
	case err != nil:
		g.addError(reference, err)
		return nil
	case w == nil:
		known := slices.DeleteFunc(g.env.Others.Names(), func(other string) bool { return other == g.root.Name })
		g.Invalid(reference, `there is no stage or query %q%s: define it in "with", create that query first, or read a `+
			`topic with {"topic": %[1]q}`, name, similar(name, append(slices.Sorted(maps.Keys(g.names)), known...)))
		return nil
	}
	if !slices.Contains(g.root.Reads.Names(), name) {
		g.root.Reads = append(g.root.Reads, *w)
	}
	q := g.stageOf(w, source, reference)
	g.stages = append(g.stages, q)
	return q
}

// addError reports the error of a lookup as a problem.
func (r *Reporter) addError(at *Node, err error) {
	if f := fault.As(err); f != nil {
		r.Add(at, f.Kind, f.Code, "%v", err)
	} else {
		r.Add(at, fault.KindOf(err), CodeInvalid, "%v", err)
	}
}

// similar is like suggest.DidYouMean, for names that may have capital letters.
func similar(name string, known []string) string {
	lower := make([]string, len(known))
	for i := range known {
		lower[i] = strings.ToLower(known[i])
	}
	hint := suggest.DidYouMean(name, lower)
	for i := range known {
		if quoted := `"` + lower[i] + `"`; strings.Contains(hint, quoted) {
			return strings.Replace(hint, quoted, `"`+known[i]+`"`, 1)
		}
	}
	return hint
}

// stageOf returns a stage whose rows are those of a writer. If they are a stream, it has one partition.
func (g *graph) stageOf(w *Writer, at, reference *Node) *Query {
	source := Source{Topic: w.Topic(), Writer: w, StatesDelay: !w.LacksDelay, At: at}
	if w.Zone != "" {
		source.Instants.Zone, _ = g.zones.Zone(w.Zone) // the writer has been created with it
	}
	if w.Table {
		source.Table = &Table{At: reference}
	}
	return g.implicitStage(cmp.Or(w.FirstName, w.Name), source)
}

// Writer returns the other query that a stage stands for, nil for other stages.
func (q *Query) Writer() *Writer {
	if len(q.Sources) == 0 {
		return nil
	}
	return q.Sources[0].Writer
}

// readsUnknown reports whether rows come, directly or through other stages, from a stage or query that could not be
// parsed. They may be a stream or a table, so problems that only one of these would have are not reported.
func (q *Query) readsUnknown() bool {
	return slices.ContainsFunc(q.Sources, func(s Source) bool { return s.unknown })
}
