package queries

import (
	"leat/queries/catalogue"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/sweep"
)

// addSweep prepares the sink of a version for sweeps, if the view of the version defines the keys of that sink.
func (u *runner) addSweep(config *sink.Config, r *queryRun, v *catalogue.Query) {
	if config.Sink.Log != output.Results || !v.Sweeps() {
		return
	}
	if config.Owner = v.KeyOwner(); v.Role == catalogue.Current {
		config.Sweeper = &sweep.Sweeper{
			Node: u.node(), Catalogue: u.catalogue, Topics: u.Topics, Docs: u.Docs, Query: r.query,
			Values: valuesUntil(r.Context(), u.Values), Settled: r.monitor.Settled,
		}
	}
}
