package snapshot

import (
	"leat/queries/plan"
	"leat/queries/spec/sqltable"
)

// TablesOf returns the tables for running the plan of a spec. They have no columns or keys, so a run reads all records
// of each topic, and the result log of each query instead of its view.
func TablesOf(p *plan.Plan) []Table {
	tables := make([]Table, len(p.Sources))
	for i := range p.Sources {
		s := &p.Sources[i]
		if s.Writer != nil {
			tables[i].Definition = &sqltable.Definition{Kind: sqltable.Query, Name: s.Writer.Name, Writer: s.Writer}
		} else {
			tables[i].Definition = &sqltable.Definition{Kind: sqltable.Topic, Name: s.Topic, Topic: s.Topic}
		}
	}
	return tables
}
