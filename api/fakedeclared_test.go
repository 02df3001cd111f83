package api

import (
	"leat/queries/monitor"
)

// The fake queries leave out no rows and declare no tables. The tests of cmd/leat check both with a real node.

func (f *fakeQueries) Caveats(string) []monitor.Caveat { return nil }
