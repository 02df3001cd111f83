// Package postgres is the kind of source that follows Postgres by logical replication. Package cdc calls it on the
// leader of the shard that has the source's topics, one for each table.
//
// Queries must see only states that the database has really had. The replication stream is not enough for that. It
// lacks the rows that predate the slot, it does not carry changes of table definitions, and it repeats transactions
// after a restart. So the source publishes cuts. A cut has an offset for each included table, at which the topics
// together equal a committed state of the database. These invariants make that true:
//
//  1. Records, the WAL position that they lead to, and the cut are stored in one transaction (store.Writer). So a
//     restart knows exactly which changes to skip.
//  2. Only a stored position is confirmed to Postgres. So the slot retains every change that is not stored.
//  3. A cut lies between two transactions. It is published only after the catalogs have been checked in a snapshot
//     that sees all of its transactions (verify.go).
//  4. A table whose topic may have wrong rows stays out of the cut until it has been copied.
//
// # A change, from Postgres to a view
//
// A run of a source lasts from connecting until an error or a reconnect. Its parts, which newRun lists, are called by
// one loop (run.follow), so their state needs no locks. The subpackages talk to the database; slots and publications
// maintain the source's objects there.
//
//  1. Package replication receives the change. The applier skips it if it is stored already, the matcher finds its
//     table, and the rowWriter converts the row to a record.
//  2. Between the changes, the copier stores the rows that package chunks reads from a table that needs a copy.
//  3. After the commit, the verifier checks with package catalog that no definition has changed, and approves the cut.
//  4. If a definition has changed, the reviewer chooses the cheapest repair: none, a backfill (migration.go), a copy
//     of some partitions (partialcopy.go), or a full copy. If the catalogs leave that open, a suspicion holds the cut
//     until the examiner has queried the table.
//
// The rest happens in the folder queries. A job reads up to the newest cut, and only then emits. Its checkpoint says
// where the results of that cut end, and views and Postgres sinks stop there (package cuts). If a table no longer fits
// the plan, the job stops before that cut. A job that reads the table as a stream ignores cuts, so jobs also compare
// the schemas before each commit (package schemawatch). Package change then adapts the query, rebuilds it, or says what
// to edit. Package status compares the cut with the checkpoint, so any node can tell how old a result is.
package postgres
