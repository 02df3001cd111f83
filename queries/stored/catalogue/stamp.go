package catalogue

import (
	"context"

	"leat/codecs/formats"
	"leat/codecs/recordkey"
	"leat/queries/plan"
	"leat/queries/spec/sqltable"
)

// Stamp is the stored form of the revision and the plan.Semantics of a version. Only Version.decodeStamp reads
// its Markers.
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
	// DropsLateRows is plan.Semantics.DropsLateRows. It is implied before plan.SafeDefaults.
	DropsLateRows bool `json:"drops_late_rows,omitempty"`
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
		PlainProtobuf: s.PlainProtobuf, LooseKeysBefore: s.LooseKeysBefore, DropsLateRows: s.DropsLateRows,
		Markers: Markers{
			Sessions: 1, Release: "0.4", PushesFilters: !s.Choices.KeepsFilters, ExactKeys: true,
			ArrivalJoins: !s.Choices.OrderedJoins, DecodedRecords: true,
		},
	}
}

// decodedStamp is what a Stamp means.
type decodedStamp struct {
	revision  int
	semantics plan.Semantics
	oldRules  // zero unless the revision is 0
}

// oldRules says by which rules the state of revision 0 has been computed. Each field names the last release with that
// rule. Later ones had some of them as fallbacks.
type oldRules struct {
	nullProduceTime bool // 0.2
	rawValues       bool // 0.3: of Debezium, and also initcap, time patterns and produce_time
	keyColumn       bool // 0.3: the rows of a table whose key is a single field also have key()
	falseKeys       bool // 0.4: and also short quotients, untyped times and other forms of state
	noTimeUnits     bool // 0.5
	noUserTypes     bool // 0.5
	roundedJSON     bool // 0.5
	undecoded       bool // 0.6: keys of records, and bytes in arrays
}

func (v *Version) decodeStamp() (d decodedStamp) {
	d.revision, d.semantics = v.PlanRevision, plan.Semantics{
		Choices: v.Choices, KeySchemas: append([]string{}, v.KeySchemas...), KeySubjects: v.KeySubjects,
		PlainProtobuf: v.PlainProtobuf, LooseKeysBefore: v.LooseKeysBefore,
		DropsLateRows: v.DropsLateRows || v.PlanRevision < plan.SafeDefaults,
	}
	if d.revision > 0 {
		return d
	}
	planner := lastPlanner
	if v.SQL != nil {
		planner = v.SQL.Planner
	}
	d.semantics.Choices = plan.Choices{
		KeepsFilters: !v.PushesFilters, OrderedJoins: !v.ArrivalJoins, UnrankedComparisons: planner < plannerWithRanks,
	}
	if !v.DecodedRecords {
		d.semantics.KeySchemas, d.semantics.PlainProtobuf = nil, true
	} else if v.ExactKeys && planner >= lastPlanner {
		d.revision = 1
		return d
	}
	d.oldRules = oldRules{
		nullProduceTime: v.Release == "0.2" || v.Release == "" && v.Sessions == 0, rawValues: v.Release != "0.4",
		keyColumn: v.Release != "0.4" || v.KeyColumn, falseKeys: !v.ExactKeys, noTimeUnits: planner == 1,
		noUserTypes: planner < plannerWithUserTypes, roundedJSON: planner < lastPlanner, undecoded: !v.DecodedRecords,
	}
	return d
}

// Semantics returns what the plan of the version keeps from its creation.
func (v *Version) Semantics() plan.Semantics { return v.decodeStamp().semantics }

// NeedsUpgrade reports whether a fix has changed what the state of the version holds. Such a version has no job.
func (q *Query) NeedsUpgrade() bool {
	return plan.IsAffected(q.Parsed, q.decodeStamp().revision) || q.schemaFixes() != plan.SchemaFixes{}
}

// HasCutResults reports whether the results of the version may lack the microseconds of a schema.
func (v *Version) HasCutResults() bool { return v.PlanRevision < plan.SafeDefaults }

// schemaFixes returns the fixes that the state of q lacks because of its schemas.
func (q *Query) schemaFixes() plan.SchemaFixes {
	c := q.catalogue
	if q.PlanRevision >= plan.SafeDefaults || c == nil || q.Parsed == nil {
		return plan.SchemaFixes{}
	}
	if has := q.fixes.Load(); has != nil {
		return *has
	}
	names := plan.Names{
		Topics: c.topics, Formats: c.formats, Pins: q.Formats, Existing: true, Semantics: q.Semantics(), SinkKinds: c.kinds,
	}
	ctx := formats.Local(context.Background())
	has, known := names.WithLaterPins(q.LaterFormats).SchemaFixes(ctx, q.Parsed)
	if known {
		q.fixes.Store(&has)
	}
	return has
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
