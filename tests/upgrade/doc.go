// Package upgrade tests how queries are brought up to date, with state that earlier releases have computed.
//
// Each file in testdata has the data directory of a release, and the rows of its queries. "make upgrade-data" builds
// these releases and writes the files again, which is necessary only after a change of the scenarios.
package upgrade
