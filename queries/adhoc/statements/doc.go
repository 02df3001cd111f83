// Package statements executes SQL statements, independently of the protocol that delivered them. A statement returns
// typed columns, rows, notices and a command tag, or an error with a SQLSTATE.
//
// There is no second engine for statements. A SELECT is planned like a continuous query, and runs until its inputs end:
//
//  1. The executor enforces the limits of the request, and a Guard checks the client's permissions.
//  2. The node confirms that its replicas are current, once for each shard and in parallel (package readscope).
//  3. Package snapshot waits until views have processed earlier writes, chooses a cut, and runs the plan.
//  4. The rows are sorted and limited (output.go).
//
// A statement that writes first encodes all its rows in memory (write.go), so that an error leaves nothing behind.
// Package tablewrite then stores them atomically. POST /queries/run takes steps 1 to 3 with the plan of a spec
// (runspec.go). CREATE OR REPLACE, ALTER TABLE and TRUNCATE become a change.Redefinition.
package statements
