package results

import (
	"math"

	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// Recomputed stands for the results of the current version alone, including its backfill. They are those of a fresh run
// of its spec, and have the offsets of its own log. It names no topic.
const Recomputed output.Log = "recomputed"

// OwnPart returns the parts of Recomputed.
func OwnPart(q *catalogue.Query) Parts {
	return Parts{{Topic: output.Results.Topic(q.ID), rows: math.MaxInt64}}
}
