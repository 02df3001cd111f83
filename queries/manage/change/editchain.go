package change

import (
	"cmp"
	"context"
	"maps"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// An edit must not mix two specs in any query of a chain, see plan.Plan.MixesSpecs. So the edit of a reader is checked
// against what edits have done to its writers, and the edit of a writer against the state of its readers.

// addWriters adds the plans of the queries in reads to all, and those of the queries that these read. It leaves out
// those that no longer compile.
func addWriters(ctx context.Context, queries *catalogue.Catalogue, all plan.Writers, reads spec.Pinned) error {
	for i := range reads {
		if all[reads[i].Name] != nil {
			continue
		}
		q, err := queries.Find(reads[i].Name)
		if err == nil {
			all[q.Name], err = queries.Compile(ctx, q)
		}
		if err == nil {
			err = addWriters(ctx, queries, all, q.Reads)
		}
		if err = retryableOnly(err); err != nil {
			return err
		}
	}
	return nil
}

// checkReadersContinue returns an error if a query downstream of an edited one would mix the rows of its two specs.
func (g *readerGuard) checkReadersContinue(ctx context.Context, edited *catalogue.Query) error {
	q, err := g.catalogue.Find(edited.Name)
	if err != nil || spec.Differences(q.Spec, edited.Spec) == nil {
		return err
	}
	readers, err := g.catalogue.Dependents(q.Name)
	if err != nil || readers == nil {
		return err
	}
	before := plan.Writers{}
	for _, reader := range readers {
		if err := addWriters(ctx, g.catalogue, before, spec.Pinned{{Name: reader.Name}}); err != nil {
			return err
		}
	}
	after := maps.Clone(before)
	if after[q.Name], err = g.catalogue.Compile(ctx, edited); err != nil {
		return err
	}
	for _, reader := range readers {
		p := before[reader.Name]
		if p == nil {
			continue
		}
		if obstacle := cmp.Or(p.MixesSpecs(p, before, after), p.MixesAggregates(before, after)); obstacle != "" {
			return fault.New(fault.Conflict, codeIncompatible, "the state of query %q, which depends on its results, is "+
				"incompatible with the new spec (there the edit %s): %s recomputes both", reader.Name, obstacle,
				howto.ReplaceWithSpec.For(q.Name)).With("readers", []string{reader.Name})
		}
	}
	return nil
}
