// Package change creates, edits, rebuilds, pauses and deletes queries, and updates the queries and views that depend on
// them. It compiles specs and writes the catalogue. It runs no jobs: on each node, package runner starts and stops jobs
// to match the catalogue.
//
// choose.go picks the method for a new spec, losses.go checks it, and handover.go describes a replacement.
//
// A new definition of a table or a view can break its readers, and that must be known before anything changes:
//
//  1. The Redefinition is applied to a forecast, an in-memory overlay of the catalogue, and each dependent view is
//     compiled against it (cascade.go). If one would break or lose rows, the change is refused.
//  2. One transaction stores the new definition, and starts the rebuilds of its direct dependents.
//  3. When a rebuild has caught up, it becomes the current version, and the rebuilds of its readers start
//     (rebuilder.go). A statement waits for all of them (switching.go).
//
// A database changes its tables without asking. A job then stops before the cut that has the change, and
// tablefollower.go adapts the query, rebuilds it, or reports what to edit. Records may also contradict the columns
// that were inferred for a topic; widen.go then replaces the query.
package change
