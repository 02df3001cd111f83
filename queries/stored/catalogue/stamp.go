package catalogue

import (
	"context"

	"leat/codecs/recordkey"
	"leat/queries/plan"
	"leat/queries/spec/sqltable"
)

// Stamp is the stored form of the revision and the plan.Semantics of a version. Version.decodeStamp reads it.
type Stamp struct {
	// PlanRevision and Choices are absent in the entries of releases up to 0.8, and follow from Markers then.
	PlanRevision int          `json:"revision,omitempty"`
	Choices      plan.Choices `json:"choices,omitzero"`
	// Inherited says why the version has not been computed again, if its state has values of an earlier revision.
	Inherited string `json:"inherited,omitempty"`
	// Stop is set if the version could not be brought up to date.
	Stop *Stop `json:"stop,omitempty"`

	KeySchemas    []string                      `json:"key_schemas,omitempty"`
	KeySubjects   map[string]recordkey.Subjects `json:"key_subjects,omitempty"`
	PlainProtobuf bool                          `json:"plain_protobuf,omitempty"`
	// LooseKeysBefore is the time at which a version of release 0.6 or earlier has been continued with its tables.
	LooseKeysBefore int64 `json:"loose_keys_before,omitempty"`
	Markers
}

// Markers are the fields by which releases up to 0.8 tell which of them has created a version. New versions have them
// too, because a node of release 0.8 may run them during a rolling upgrade.
type Markers struct {
	Sessions       int    `json:"sessions,omitempty"`         // 1 since release 0.3, and after a restart
	Release        string `json:"release,omitempty"`          // "0.4" since that release; a restart has set "0.2" or "0.3"
	PushesFilters  bool   `json:"pushes_filters,omitempty"`   // since release 0.4, if the plan pushes a filter
	KeyColumn      bool   `json:"beside_03,omitempty"`        // created while a node of release 0.3 could run it
	ExactKeys      bool   `json:"exact_keys,omitempty"`       // since release 0.5, unless the spec has false keys
	ArrivalJoins   bool   `json:"joins_after_06,omitempty"`   // since release 0.7, if the plan joins streams
	DecodedRecords bool   `json:"records_after_06,omitempty"` // since release 0.7
}

// Numbers of the SQL planner in sqltable.Pins.
const (
	plannerWithRanks     = 3
	plannerWithUserTypes = 4
	lastPlanner          = 5
)

// StampOf returns the stamp of a version that starts with empty state and the plan p.
func StampOf(ctx context.Context, p *plan.Plan) (Stamp, error) {
	s, err := p.Semantics(ctx)
	return NewStamp(s), err
}

// NewStamp returns the stamp of a version that has the present revision.
func NewStamp(s plan.Semantics) Stamp {
	return Stamp{
		PlanRevision: plan.Revision, Choices: s.Choices, KeySchemas: s.KeySchemas, KeySubjects: s.KeySubjects,
		PlainProtobuf: s.PlainProtobuf, LooseKeysBefore: s.LooseKeysBefore,
		Markers: Markers{
			Sessions: 1, Release: "0.4", PushesFilters: !s.Choices.KeepsFilters, ExactKeys: true,
			ArrivalJoins: !s.Choices.OrderedJoins, DecodedRecords: true,
		},
	}
}

// decodeStamp returns the revision of v, and the choices and pins of its plan.
func (v *Version) decodeStamp() (revision int, s plan.Semantics) {
	s = plan.Semantics{
		Choices: v.Choices, KeySchemas: append([]string{}, v.KeySchemas...), KeySubjects: v.KeySubjects,
		PlainProtobuf: v.PlainProtobuf, LooseKeysBefore: v.LooseKeysBefore,
	}
	if revision = v.PlanRevision; revision == 0 {
		planner := lastPlanner
		if v.SQL != nil {
			planner = v.SQL.Planner
		}
		s.Choices = plan.Choices{
			KeepsFilters: !v.PushesFilters, OrderedJoins: !v.ArrivalJoins, UnrankedComparisons: planner < plannerWithRanks,
		}
		if !v.DecodedRecords {
			s.KeySchemas, s.PlainProtobuf = nil, true
		} else if v.ExactKeys && planner >= lastPlanner {
			revision = 1
		}
	}
	return revision, s
}

// Semantics returns what the plan of the version keeps from its creation.
func (v *Version) Semantics() plan.Semantics {
	_, s := v.decodeStamp()
	return s
}

// NeedsUpgrade reports whether a fix has changed what the state of the version holds. Such a version has no job.
func (q *Query) NeedsUpgrade() bool {
	revision, _ := q.decodeStamp()
	return plan.IsAffected(q.Parsed, revision)
}

// KeptSQLPins returns the pins of p, a plan that keeps the state of q. Until q has been brought up to date, they keep
// the number of its planner, which says how that state was computed.
func (q *Query) KeptSQLPins(p *plan.Plan) *sqltable.Pins {
	pins := p.SQLPins()
	if pins != nil && q.SQL != nil && q.NeedsUpgrade() {
		pins = pins.Clone()
		pins.Planner = q.SQL.Planner
	}
	return pins
}

// HasRecordKeyColumn reports whether the stored rows of a table whose key is a single field also have key().
func (v *Version) HasRecordKeyColumn() bool { return v.Release != "0.4" || v.KeyColumn }
