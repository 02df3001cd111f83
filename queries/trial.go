package queries

import (
	"context"

	"leat/queries/catalogue/overlay"
	"leat/queries/plan"
	"leat/queries/spec"
)

// Trial is a manager whose changes stay in overlays. It checks them like any other manager, and runs no queries.
type Trial struct {
	*Manager
	base     *Manager
	sequence uint64 // of the catalogue of base when the trial began
}

// trialDocuments implements Documents.
type trialDocuments struct {
	*overlay.Documents
	shards
}

// Trial returns a manager over overlays of the documents and the topics of m. formats has to read the schemas in docs.
func (m *Manager) Trial(docs *overlay.Documents, topics *overlay.Topics, formats plan.Formats) Trial {
	c := m.config
	c.Docs, c.Formats = trialDocuments{docs, c.Docs}, formats
	c.Topics, c.Sinks, c.Settings = topics, topics, topics.Settings
	c.Stores, c.Crashes = nil, nil
	c.Memory = nil // its pools would keep the trial alive
	trial := NewManager(c)
	trial.catalogue.Inherit(m.catalogue)
	trial.lifecycle.runsNoJobs, trial.compiler.planned = true, plannedTables{}
	trial.compiler.brokers.dryRun = true
	// A preview must not wait for a query that exists only here.
	trial.previewer.env.awaitWriters = func(ctx context.Context, reads spec.Pinned) error {
		ended, end := context.WithCancel(ctx)
		end()
		return trial.runner.awaitWriters(ended, reads)
	}
	return Trial{trial, m, m.catalogue.Sequence()}
}

// Overtaken reports whether the stored catalogue has changed since the trial began, as when a rebuild has switched. The
// steps of the trial may then have seen different states.
func (t Trial) Overtaken() bool { return t.base.catalogue.Sequence() != t.sequence }

// Switch completes the rebuilds of some queries at once, as if they had caught up.
func (t Trial) Switch(ctx context.Context, names []string) error {
	list, err := t.redefiner.inOrder(names)
	for i := 0; i < len(list) && err == nil; i++ {
		q := list[i]
		if _, err = t.rebuilder.followWriters(withoutAccess(ctx), q); err == nil {
			q, err = t.catalogue.Find(q.Name)
		}
		if err == nil && q.Rebuild != nil {
			err = t.rebuilder.replace(ctx, q)
		}
	}
	return err
}
