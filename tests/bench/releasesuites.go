//go:build linux

package main

// The queries of Nexmark and TPC-H in both languages, with the program and with the last release in turn.

func (b *bench) nexmarkBesideRelease() error {
	return b.suiteBesideRelease("Nexmark", func(e *engineBench) ([]sqlPair, error) {
		return (&nexmarkBench{engineBench: e}).nexmarkPairs()
	})
}

func (b *bench) tpchBesideRelease() error {
	return b.suiteBesideRelease("TPC-H", func(e *engineBench) ([]sqlPair, error) {
		return e.tpchPairs(e.leat, e.aloneDir())
	})
}

// suiteBesideRelease compares the queries that fill returns. fill is called once for the node of each side.
func (b *bench) suiteBesideRelease(suite string, fill func(*engineBench) ([]sqlPair, error)) error {
	sides, err := b.bothPrograms()
	if err != nil {
		return err
	}
	stop, err := b.startSides(sides, (*engineBench).startAlone)
	defer stop()
	var pairs [2][]sqlPair
	for i := 0; i < len(sides) && err == nil; i++ {
		pairs[i], err = fill(sides[i])
	}
	for i := 0; i < len(pairs[0]) && err == nil; i++ {
		now, then := pairs[0][i], pairs[1][i]
		if err = b.compareCosts(suite+" "+now.name, now.spec, then.spec); err == nil {
			err = b.compareCosts(suite+" "+now.name+" in SQL", now.sql, then.sql)
		}
	}
	return err
}

// compareCosts reports a query that the program and the release run in turn.
func (b *bench) compareCosts(what string, now, then func() (queryCost, error)) error {
	side := func(name string, run func() (queryCost, error)) contestant {
		return contestant{name, func() (outcome, error) {
			cost, err := run()
			return outcome{perSecond: 1 / cost.took.Seconds(), busyCores: cost.busyCores()}, err
		}}
	}
	all, err := alternate(b.rounds, side(what, now), side(what+" in "+releaseName, then))
	if err != nil {
		return err
	}
	r := releaseRow(what, "runs/s", all[0], all[1])
	r.detail = true
	b.report.add(r)
	return nil
}
