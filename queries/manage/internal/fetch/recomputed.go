package fetch

import (
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/stored/catalogue"
)

// partsOf is like results.PartsOf, and also accepts results.Recomputed. stored is the log that the parts belong to.
func (f *Fetcher) partsOf(q *catalogue.Query, of output.Log) (parts results.Parts, stored output.Log, err error) {
	if of == results.Recomputed {
		return results.OwnPart(q), output.Results, nil
	}
	parts, err = results.PartsOf(f.config.Docs, q, of)
	return parts, of, err
}
