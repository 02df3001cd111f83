package queries

import (
	"leat/queries/catalogue/overlay"
	"leat/queries/change"
	"leat/queries/plan"
)

// Trial is a manager whose changes stay in overlays. It checks them like any other manager, and runs no queries.
type Trial struct {
	*Manager
	change.DryRun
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
	trial.isTrial = true
	return Trial{trial, change.NewDryRun(trial.Service), m, m.catalogue.Sequence()}
}

// Overtaken reports whether the stored catalogue has changed since the trial began, as when a rebuild has switched. The
// steps of the trial may then have seen different states.
func (t Trial) Overtaken() bool { return t.base.catalogue.Sequence() != t.sequence }
