package plan

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"leat/queries/plan/advice"
	"leat/queries/plan/sinkbind"
	"leat/queries/spec"
)

// warnings returns the warnings about a new plan: valid behaviour that may be unexpected.
func (n Names) warnings(ctx context.Context, p *Plan, parsed *Query, b bound) spec.Warnings {
	warnings, query := slices.Clone(p.Notices), p.Subject()
	if !p.ExactKeys {
		warnings = append(warnings, parsed.KeyWarnings()...)
	}
	if text := p.MarkerWarning(); text != "" {
		warnings = append(warnings, text)
	}
	remedy := sync.OnceValue(func() string { return n.WaitRemedy(ctx, p) })
	for _, s := range p.stages {
		if s.Final {
			warnings = slices.Concat(warnings, b.sinks.Warnings,
				sinkbind.PrecisionWarnings(b.Binding, p.Sinks, p.Row, p.boundSources()))
		}
		if s.spec != nil {
			warnings = slices.Concat(warnings, s.spec.Unequal, sourceWarnings(s.spec))
		}
		if s.Final {
			warnings = append(warnings, idleWarnings(p, query)...)
		}
		warnings = append(warnings, n.staticWarnings(s, query)...)
		warnings = append(warnings, n.watermarkWarnings(ctx, s, query, remedy)...)
	}
	warnings = append(warnings, silenceWarnings(p.query)...)
	if !n.PresentTypes {
		warnings = append(warnings, n.NoticeMistakes(ctx, p)...)
	}
	if n.Records != nil && !n.PresentTypes {
		warnings = slices.Concat(warnings, p.MissingBeginnings(n.Topics, n.Records), n.delayWarnings(ctx, p))
	}
	return warnings
}

// sourceWarnings warns about sources of a stage whose rows may not come.
func sourceWarnings(q *Query) (warnings spec.Warnings) {
	if w := q.Writer(); w != nil && w.Silent {
		warnings = append(warnings, fmt.Sprintf(`query %q writes no rows, because without "ttl" none of its groups ends: `+
			`give it "emit": "changes"`, w.Name))
	}
	return warnings
}

// staticWarnings warns about static sides of joins whose files have not been loaded yet.
func (n Names) staticWarnings(in *stage, query advice.Subject) (warnings spec.Warnings) {
	for i := range in.Sources {
		s := &in.Sources[i]
		empty := s.Static && !n.Limited
		for p := int32(0); empty && p < s.Info.Partitions; p++ {
			part, err := n.Topics.Partition(s.Topic, p)
			empty = err == nil && part.End() == part.First
		}
		if empty {
			warnings = append(warnings, fmt.Sprintf(`topic %q is empty, and with "until" the join ignores later records: `+
				`load them first, or read them afterwards with %s`, s.Topic, query.Rebuild()))
		}
	}
	return warnings
}

// idleWarnings warns if only some topics of a query have "idle_advance". Those that follow the log time need none.
func idleWarnings(p *Plan, query advice.Subject) spec.Warnings {
	advances := func(s Source) bool { return s.IdleAdvance }
	stands := func(s Source) bool { return !s.IdleAdvance && !s.Static && !s.FollowsLogTime() }
	if !slices.ContainsFunc(p.Sources, advances) || !slices.ContainsFunc(p.Sources, stands) {
		return nil
	}
	all := "all sides of the join"
	if query.IsSQL {
		all = "all tables that the view reads"
	} else if p.query.HasStages() {
		all = "all topics of the query"
	}
	return spec.Warnings{query.OptionName("idle_advance") + " has no effect unless " + all + " have it"}
}

// silenceWarnings warns about running groups that are written late, or never.
func silenceWarnings(q *Query) spec.Warnings {
	const changesToSee = `"emit": "changes" writes the current rows`
	switch {
	case !q.Running() || q.Rows.IsTable() || q.Topics()[0].UntilEnd:
		return nil
	case q.Window.TTLMs > 0:
		return spec.Warnings{fmt.Sprintf("a group is written only when it has had no record for %s; %s",
			spec.FormatDuration(q.Window.TTLMs), changesToSee)}
	}
	return spec.Warnings{`without "ttl" no group ends, so no row is written; ` + changesToSee}
}
