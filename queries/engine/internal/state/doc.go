// Package state saves and restores the state of a job's operators, and enforces its memory and disk limits.
//
// State is saved in two changelogs: keyed state in the keyed log, and all other state in the state log. Each epoch
// appends the entries that have changed. When memory is short, keyed entries are evicted. They are then read from an
// on-disk store that applies the keyed log (see Copy).
package state
