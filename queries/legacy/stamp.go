package legacy

import "leat/codecs/recordkey"

// The values of Stamp.Release.
const (
	Release02      = "0.2" // also stands for release 0.1
	Release03      = "0.3"
	CurrentRelease = "0.4" // also stands for later releases, which add fields to Stamp instead
)

// CurrentSessions is the value of Stamp.Sessions for new queries.
const CurrentSessions = 1

// Stamp is the part of a stored version of a query that selects its Rules. Its fields are absent in the entries of
// earlier releases, so their zero values select the earlier rules. A release also left a field unset while a node of an
// earlier release could run the query.
type Stamp struct {
	// Sessions is 0 in releases 0.1 and 0.2.
	Sessions int `json:"sessions,omitempty"`
	// Release names the release whose meaning of specs the version keeps. Releases up to 0.3 do not write it.
	Release string `json:"release,omitempty"`
	// PushesFilters means that joins store only the rows that may pass the filter after them. It is never set together
	// with Beside03.
	PushesFilters bool `json:"pushes_filters,omitempty"`
	// Beside03 means that release 0.4 or 0.5 created the version while a node of release 0.3 could run it.
	Beside03 bool `json:"beside_03,omitempty"`
	// ExactKeys is written since release 0.5, unless the spec is valid only with Rules.FalseKeys.
	ExactKeys bool `json:"exact_keys,omitempty"`
	// JoinsAfter06 is written since release 0.7, if the plan joins streams.
	JoinsAfter06 bool `json:"joins_after_06,omitempty"`
	// RecordsAfter06 is written since release 0.7. The remaining fields are set only together with it.
	RecordsAfter06 bool `json:"records_after_06,omitempty"`
	// KeySchemas and KeySubjects are those of plan.Semantics.
	KeySchemas    []string                      `json:"key_schemas,omitempty"`
	KeySubjects   map[string]recordkey.Subjects `json:"key_subjects,omitempty"`
	PlainProtobuf bool                          `json:"plain_protobuf,omitempty"`
}

// NewStamp returns the stamp of a query that is created or rebuilt. r has the rules that its plan needs: those of
// WithExactKeys, KeepsFilters, OrderedJoins or PlainProtobuf. A new query can have no others.
func NewStamp(r Rules) Stamp {
	return Stamp{
		Sessions: CurrentSessions, Release: CurrentRelease, PushesFilters: !r.KeepsFilters, ExactKeys: !r.FalseKeys,
		JoinsAfter06: !r.OrderedJoins, RecordsAfter06: true, PlainProtobuf: r.PlainProtobuf,
	}
}

// Rules returns the rules that the version keeps.
func (s Stamp) Rules() Rules {
	upTo02 := s.release() == Release02
	upTo03 := upTo02 || s.release() == Release03
	upTo06 := !s.RecordsAfter06
	return Rules{
		StrictSessions:  s.Sessions == 0,
		NullProduceTime: upTo02,

		CapsFutureTimes:      upTo03,
		IgnoresNullTests:     upTo03,
		InitcapAtPunctuation: upTo03,
		SimpleTimePatterns:   upTo03,
		RawDebeziumValues:    upTo03,
		OmitsNullSinkKeys:    upTo03,
		KeepsFilters:         upTo03 || !s.PushesFilters,
		RecordKeyColumn:      upTo03 || s.Beside03,

		OrderedJoins:       !s.JoinsAfter06,
		Base64Bytes:        upTo06,
		LooseKeyNames:      upTo06,
		OpaqueRecordKeys:   upTo06,
		NoMessageInference: upTo06,
		LossyKeyText:       upTo06,
		SinkKeyIsField:     upTo06,
		TextualSinkKeys:    upTo06,
		NoDetailsInState:   upTo06,
		PlainProtobuf:      upTo06 || s.PlainProtobuf,
	}.WithExactKeys(s.ExactKeys)
}

// WithExactKeys returns r with the rules that Stamp.ExactKeys selects. That one field stands for all corrections of
// release 0.5, so a query with FalseKeys has the other rules of release 0.4 too.
func (r Rules) WithExactKeys(exact bool) Rules {
	upTo04 := !exact
	r.FalseKeys, r.NonNullWriterKeys, r.WholeLagValues = upTo04, upTo04, upTo04
	r.UntypedTimes, r.ShortQuotients, r.PlainUnnest = upTo04, upTo04, upTo04
	r.PositionalState, r.CopiesTimedRows, r.UnrankedJoinRows = upTo04, upTo04, upTo04
	return r
}

// release returns Release, and infers it for the releases that did not write it.
func (s Stamp) release() string {
	switch {
	case s.Release != "":
		return s.Release
	case s.Sessions == 0:
		return Release02
	}
	return Release03
}

// ForRecomputation returns the stamp of a version that computes the same results again. Its state is new, so it needs
// no columns for release 0.3.
func (s Stamp) ForRecomputation() Stamp {
	s.Beside03 = false
	return s
}

// ForRestart returns the stamp of a version that is restarted. It loses StrictSessions, and keeps all other rules.
func (s Stamp) ForRestart() Stamp {
	s.Release, s.Sessions = s.release(), CurrentSessions
	return s
}
