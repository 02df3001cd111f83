package plan

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
)

// ExpectsKinds reports whether NoticeValues can have warnings.
func (p *Plan) ExpectsKinds() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.bound.join != nil || s.bound.arrayCalls != nil })
}

// NoticeValues returns warnings about the kinds of values in the last records of the sources. Later records may change
// them, unless settled is true. n needs Topics and Records.
func (n Names) NoticeValues(ctx context.Context, p *Plan) (warnings spec.Warnings, settled bool) {
	return p.noticeValues(ctx, n.lastValues, false)
}

// noticeValues is NoticeValues for the given records of each topic. With isNew, it also warns about what is suspect
// without any records.
func (p *Plan) noticeValues(
	ctx context.Context, records func(topic string) [][]byte, isNew bool,
) (warnings spec.Warnings, settled bool) {
	settled = true
	for _, s := range p.stages {
		more, done := s.noticeValues(ctx, records, isNew)
		warnings, settled = append(warnings, more...), settled && done
	}
	return warnings, settled
}

func (p *stage) noticeValues(
	ctx context.Context, records func(topic string) [][]byte, isNew bool,
) (warnings spec.Warnings, settled bool) {
	samples := map[string][][]byte{}
	seen := func(source int, field codecs.Path) expr.Kinds {
		s := &p.Sources[source]
		if s.isStage { // there are no records to look at
			return expr.KindAny
		}
		if _, read := samples[s.Topic]; !read {
			samples[s.Topic] = records(s.Topic)
		}
		var kinds codecs.KindSet
		columns := s.decode(ctx, []codecs.Path{field}, samples[s.Topic])
		for row := 0; columns != nil && row < columns.Rows; row++ {
			if v := columns.Cols[0].Value(row); !v.IsNull() {
				kinds |= codecs.Kinds(v.Kind)
			}
		}
		return expr.KindsOf(kinds)
	}
	keys, keysSettled := p.noticeKeys(seen)
	calls, callsSettled := p.noticeArrayCalls(seen, isNew)
	equal, equalSettled := p.noticeEqualities(seen)
	return slices.Concat(keys, calls, equal), keysSettled && callsSettled && equalSettled
}
