package definitions

import (
	"bytes"
	"cmp"
	"context"
	"reflect"
	"slices"

	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// Files do not say that a query has been renamed. This file infers it by comparing the queries that have no file with
// those that a trial has created.

// candidate is the newest version of a query that may be one side of a rename.
type candidate struct {
	*catalogue.Query
	unnamed []byte   // its spec with an empty name
	inputs  []string // the topics behind its rows
}

func newCandidate(q *catalogue.Query) *candidate {
	c := &candidate{Query: q, unnamed: spec.Renamed(q.Spec, q.Name, "")}
	for _, s := range q.Parsed.Topics() {
		c.inputs = append(c.inputs, s.Topic)
		if s.Writer != nil {
			c.inputs = append(c.inputs, s.Writer.Topics...)
		}
	}
	return c
}

// candidates returns the queries in the scope that have no file, and those that the trial has created.
func (t *trial) candidates(ctx context.Context, cluster *site) (orphans, created []*candidate, _ error) {
	missing := map[string]bool{}
	for _, name := range t.defined {
		missing[name] = true
	}
	all, err := cluster.queries.SQL.Queries(ctx)
	for _, q := range all {
		if v := cmp.Or(q.Rebuild, q); !missing[q.Name] && t.has(Query, q.Name) && canBeRenamed(v) {
			orphans = append(orphans, newCandidate(v))
		}
		delete(missing, q.Name)
	}
	for _, name := range t.defined {
		if !missing[name] {
			continue
		}
		if q, err := t.site.queries.SQL.Query(ctx, name); err == nil && canBeRenamed(q) { // otherwise its step has failed
			created = append(created, newCandidate(q))
		}
	}
	return orphans, created, err
}

// canBeRenamed is false if the name of q is also that of its sink's folder, so that another name means another sink.
func canBeRenamed(q *catalogue.Query) bool {
	return q.Unreadable == nil &&
		!slices.ContainsFunc(q.Sinks, func(s sink.Sink) bool { return s.InFiles && s.Folder == "" })
}

// renaming pairs a query without a file with its successor.
type renaming struct{ from, to *candidate }

// pair returns the renamings, preferring closer matches. No query is in two of them. Queries with different specs that
// append from the same input to the same sink are paired only if mayDiffer is true, or if the old one reads an orphan,
// whose new name may be the whole difference.
func pair(orphans, created []*candidate, mayDiffer bool) (list []renaming) {
	isOrphan := func(w spec.Writer) bool {
		return slices.ContainsFunc(orphans, func(c *candidate) bool { return c.Name == w.Name })
	}
	isEdit := func(n renaming) bool {
		return n.resendsToAddress() && (mayDiffer || slices.ContainsFunc(n.from.Reads, isOrphan))
	}
	paired := map[*candidate]bool{}
	for _, matches := range []func(renaming) bool{
		renaming.isIdentical, renaming.isDuplicate, renaming.computesSame, isEdit,
	} {
		for _, to := range created {
			for _, from := range orphans {
				if n := (renaming{from, to}); !paired[from] && !paired[to] && matches(n) {
					list = append(list, n)
					paired[from], paired[to] = true, true
				}
			}
		}
	}
	return list
}

func (n renaming) isIdentical() bool { return bytes.Equal(n.from.unnamed, n.to.unnamed) }

// isDuplicate reports whether both queries append the same rows to the same sink.
func (n renaming) isDuplicate() bool { return n.resendsToAddress() && n.computesSame() }

func (n renaming) computesSame() bool {
	return n.sharesInput() && spec.DiffersInLimits(spec.Reworded(n.from.unnamed, n.to.unnamed), n.to.unnamed)
}

func (n renaming) sharesInput() bool {
	return slices.ContainsFunc(n.from.inputs, func(topic string) bool { return slices.Contains(n.to.inputs, topic) })
}

// resends reports whether a new query would read the records of the old one again, and append rows to its sink.
func (n renaming) resends() bool {
	a, b := n.from.AppendingSink(), n.to.AppendingSink()
	skipsRecords := func(s *spec.Source) bool {
		startsAlike := func(old *spec.Source) bool { return old.Topic == s.Topic && reflect.DeepEqual(old.Start, s.Start) }
		return s.Start.Kind == spec.StartLatest ||
			s.Start.Kind != spec.StartEarliest && !slices.ContainsFunc(n.from.Parsed.Topics(), startsAlike)
	}
	return a != nil && b != nil && a.String() == b.String() && n.sharesInput() &&
		!slices.ContainsFunc(n.to.Parsed.Topics(), skipsRecords)
}

// resendsToAddress is like resends, but tells the webhooks of one host apart.
func (n renaming) resendsToAddress() bool {
	return n.resends() && n.from.AppendingSink().Address == n.to.AppendingSink().Address
}
