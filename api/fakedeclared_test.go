package api

import (
	"leat/queries/monitor"
	"leat/queries/sql/sqltable"
)

// The fake queries leave out no rows and declare no tables. The tests of cmd/leat check both with a real node.

func (f *fakeQueries) Caveats(string) []monitor.Caveat { return nil }

func (f *fakeQueries) DeclaredMembers(string) ([]sqltable.Member, error) { return nil, nil }
