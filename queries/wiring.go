package queries

// wireReading creates the parts that answer questions about queries. The runner and the compiler have to exist.
func (m *Manager) wireReading() {
	c, findRun := &m.config, m.runner.runs.Find
	node, began := c.node(), c.Clock.Now()
	m.directory = &directory{catalogue: m.catalogue}
	m.ageReader = &ageReader{
		node: node, topics: c.Topics, docs: c.Docs, catalogue: m.catalogue, sourceProgress: c.SourceProgress,
	}
	m.statusReader = &statusReader{
		env: statusEnv{
			findRun: findRun, readers: m.Readers, addStale: m.addStale, sinksTo: m.runner.writers.SinksTo,
			textWarnings: m.tables.TextWarnings, describeCopy: c.DescribeCopy,
		},
		node: node, topics: c.Topics, docs: c.Docs, spaces: c.Spaces, catalogue: m.catalogue,
		progress: progressReader{topics: c.Topics, clock: c.Clock, began: began},
	}
	m.resultReader = &resultReader{
		env:   resultsEnv{findRun: findRun, status: m.statusReader.status, awaitedTransaction: m.awaitedTransaction},
		clock: c.Clock, topics: c.Topics, docs: c.Docs, catalogue: m.catalogue,
	}
	m.replayGuard = &replayGuard{clock: c.Clock, topics: c.Topics, docs: c.Docs, catalogue: m.catalogue, began: began}
	m.history = &history{catalogue: m.catalogue, status: m.statusReader.status, node: node}
	m.snapshots = m.newSnapshots()
}
