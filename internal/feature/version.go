// Package feature defines the version of a cluster, and the features that each version enables.
//
// A feature is anything that a node of an earlier release could not apply, read or continue. Code that wants to use
// one asks Version.Has. Code that reads stored data never asks.
package feature

import "fmt"

// Version is the version of a cluster, or the highest one that a node supports. A cluster's version never decreases.
//
// The numbers are stored and sent between nodes. Releases up to 0.6 have stored lower numbers than V07, or none.
type Version uint8

// The versions of the releases.
const (
	V07 Version = 48
	V08 Version = 49
	V09 Version = 50

	// Oldest is the lowest version at which this program runs. A cluster that has stored a lower one, or none, is raised
	// to it.
	Oldest = V08
	// Latest is the highest version that this program supports.
	Latest = V09
)

// String returns the number of the release that introduced v.
func (v Version) String() string {
	switch {
	case v < V07:
		return "0.6 or earlier"
	case v > Latest:
		return "later than " + Latest.String()
	}
	return fmt.Sprintf("0.%d", 7+v-V07)
}

// Status is the progress of an upgrade, as one node sees it.
type Status struct {
	Active    Version // of the cluster
	Supported Version // by this node
	// HeldBackBy has the members that keep Active below Supported, sorted by name.
	HeldBackBy []Member
}

// Member is a member of the cluster. Supported is valid only if it is Reachable.
type Member struct {
	ID        string
	Reachable bool
	Supported Version
}
