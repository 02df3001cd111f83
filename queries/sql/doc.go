// Package sql turns statements in the dialect of Postgres into the relational tree that JSON specs have too. It is the
// only package that knows the parse tree.
//
// That tree has a fixed order of nodes in each stage, which SQL does not have. So a SELECT passes through a freer tree:
//
//  1. Parse: package sqltext checks the length and the nesting depth of the text, and Parse calls the parser.
//  2. Bind: this package resolves names and types, and makes a tree of package logical with expressions of package
//     scalar. Each subquery becomes a join, and is decorrelated at once.
//  3. Optimize: package logical pushes filters down, orders joins, and marks operations on event times.
//  4. Stage: package staging cuts the result into stages of package relation, and compiles its expressions.
//
// A stored view is planned again at each start, and its state fits only the plan that it was created with. So a change
// that gives a statement another continuous plan has to raise plan.Revision.
//
// The tables of pg_catalog and information_schema are constants. Package pgcatalog computes them after the optimizer
// has determined which rows and columns the statement needs.
//
// An enum or citext column of a source is text with the modifier sqltype.UserType, which determines how its values are
// compared and sorted. Package astext warns about other columns that are text in Leat, but not in Postgres.
package sql
