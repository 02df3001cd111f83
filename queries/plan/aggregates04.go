package plan

import "leat/queries/plan/relation"

// AggregateAfter04 returns the name of an aggregate function of the query's groups that release 0.4 lacks, "" if there
// is none.
func (p *Plan) AggregateAfter04() string {
	for _, s := range p.stages {
		groups, _ := relation.Find[relation.Aggregate](s.rows)
		for _, c := range groups.Calls {
			switch c.Function.Fn {
			case "percentile_cont", "string_agg", "bool_and", "bool_or", "bit_and", "bit_or", "bit_xor":
				return c.Function.Fn
			}
		}
	}
	return ""
}
