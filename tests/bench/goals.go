//go:build linux

package main

// goalOf returns what the project aims at in a group of rows, or "" if it has no goal there. A run prints the goal
// after the rows. The page for users has no goals.
func goalOf(group string) string {
	const release = "at least 0.9 of " + releaseName + ", which is built from the history of the repository"
	const written = "at most 8 bytes for each byte of the table"
	const resumed = "at most 1.5 times as long as with the small state"
	return map[string]string{
		"appends-written":      "at most 1.3 bytes for each byte of records",
		"bus-writes":           "2 for a worker, and 3 for a member",
		"bus-cluster":          "a P50 of at most 1.5 of NATS",
		"bus-webhook":          "a P50 of at most 50 ms",
		"cores":                "0.85 of the gain of independent queries, and at most 0.1 of the work serial",
		"costs-join":           "at most 2.5 times for pairs on arrival, and 4.5 times for a spilled join",
		"costs-encoding":       "at most 3 times",
		"costs-enforced":       "at most 1.1 times",
		"costs-spans":          "at most 2 times",
		"costs-followers":      "at most 3 times",
		"distance-30":          "a P50 of at most 1.25 round trips, except with 400 connections",
		"live":                 "a window adds at most 4 times a backlog; 64 partitions take 1.5 times one, at twice the P50",
		"wide":                 "less processor time than ClickHouse, and rare matches at most 1.5 times two fields",
		"stages":               "at least twice the rate of two queries",
		"pattern-rate":         "at least 3 times Flink SQL, and at least 0.5 of lag",
		"pattern-growth":       "at most 4 times the processor time and the memory",
		"parquet":              "the writer has half the rate of DuckDB's COPY from the same JSON",
		"topics":               "less than 3 % of a core, and less than 0.3 processor seconds",
		"latency-pairs":        "a P50 of at most twice that of the filter with emit changes, and under 150 ms by append time",
		"views-quiet":          "no more bytes than the last release, which -leat can name",
		"arrays":               "at most 1.5 times the processor time with paths",
		"views":                "less than half a core, less than 2 MB a second, and at most 3 seconds behind",
		"history":              "less than 3 % of the bytes",
		"returning":            "at most 1.25 times what it has missed",
		"replace-groups":       "at most 1.5 times a fresh run, within the limit",
		"replace-often":        "no more time, disk space or open files than the second",
		"nexmark-flink":        "q0 allocates 1.3 bytes",
		"sql-nexmark":          "at least 0.9 of the specs",
		"sql-tpch":             "at least 0.9 of the specs",
		"sql-select":           "a scan has the speed of DuckDB, and a lookup takes at most twice as long as GET …/view",
		"kafka-consumers":      "at least 0.9 of Apache Kafka, with one partition and with four",
		"kafka-transactions":   "at least 1.0 of Kafka with syncs",
		"postgres-changes":     "0.8 of pg_recvlogical, and 3 times Debezium unless Postgres itself is too slow for that",
		"postgres-copy":        "half the rate of COPY",
		"postgres-view":        "at most 5 syncs and 5 ms",
		"postgres-view-tables": "the check of the catalogs adds at most one round trip and 2 ms",
		"tier-query":           "at most 1.5 times as long as from disk",
		"tier-memory":          "at most 1.2 times the bytes",
		"tier-producers":       "at least 0.75 of a node without a store, and at most 1.1 times the bytes",
		"tier-replica":         "at most 1.2 times the local bytes",
		"release-nodes":        release,
		"release-nexmark":      release,
		"release-moments": "on one node, a view answers in a millisecond; on 3 nodes, its P50 is at most 2 ms above that " +
			"of the release, and the P99 of the SELECT is below 250 ms",
		"bus-node": "a P50 of at most 4 of Redis with 1 worker, and 2.5 with 200; at least 0.8 of its rate with 1 job a " +
			"call, and at most twice its processor time with 100",
		"kafka-through-backlog":  "no late row, less than 512 MiB, and less processor time than MirrorMaker and Leat",
		"kafka-through-latency":  "a P50 of at most 100 ms for the filter",
		"kafka-through-size":     "at most 1.5 times Kafka's",
		"release-tpch":           release,
		"release-log":            release,
		"release-kafka":          release,
		"release-postgres":       release,
		"release-queries":        release,
		"release-source":         release,
		"state-disk":             "memory of at most 3 times the limit, and at least 0.2 of the speed in memory",
		"state-spill":            "at most 3 times for windows and 5 times for joins and sessions, and less than 300 MiB",
		"state-written-now":      written,
		"state-written-postgres": written,
		"state-start":            resumed,
		"state-failover":         resumed,
	}[group]
}
