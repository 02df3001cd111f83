package plan

import (
	"slices"

	"leat/codecs"
	"leat/internal/feature"
	"leat/queries/expr/functions"
	"leat/queries/sink"
)

// Features returns the features that the cluster needs to run the plan. Some may be repeated.
func (p *Plan) Features() (needed []feature.Feature) {
	need := func(f feature.Feature, used bool) {
		if used {
			needed = append(needed, f)
		}
	}
	need(feature.KeepLatest, p.DropsLatest())
	need(feature.RegroupedRows, p.query.Statement != nil && p.query.Statement.Tables.Options().UniqueBy != nil)
	for i := range p.Sources {
		s := &p.Sources[i]
		need(feature.RecordOptions, s.HasLines)
		need(feature.MaxDelay, s.MaxDelay > 0)
		need(feature.MessageChoice, s.Message != "")
		need(feature.RecordType, slices.ContainsFunc(s.Paths, codecs.RecordType.Equal))
		need(feature.DecodedKeys, s.DecodesKeys())
		if s.SQLTable != nil {
			needed = append(needed, s.SQLTable.Features()...)
		}
	}
	for _, q := range p.query.All {
		needed = append(needed, q.Features...)
		// Earlier releases accept "emit" in SQL and with groups, so those plans get Semantics.Joins06 and need no feature.
		need(feature.PairsOnArrival, q.EarlyPairs && !q.Changes)
	}
	for _, f := range functions.All() {
		need(f.Needs, f.Needs != feature.None && p.query.Calls(f.Name))
	}
	if to := p.query.Sink; to != nil {
		need(feature.KeepTypes, to.Member("keep_types") != nil)
		need(feature.KeepHeaders, to.Member("keep_headers") != nil)
		need(feature.KeepKey, p.Sinks[0].KeptKey != sink.NoKeptKey)
	}
	for i := range p.Sinks {
		need(feature.KafkaConnectors, p.Sinks[i].Connection != "")
		need(feature.MessageChoice, p.Sinks[i].Format.Message != "")
	}
	return needed
}
