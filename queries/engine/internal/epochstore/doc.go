// Package epochstore writes the epochs of a query to the replicated log.
//
// An epoch commit is one transaction that appends the epoch's records and replaces the query's checkpoint by
// compare-and-swap. It therefore fails once another job has claimed the query. The package pipelines these commits,
// retries them, and finds out whether a commit with an unknown outcome was applied. It does not decide what an epoch
// contains, or when it ends.
package epochstore
