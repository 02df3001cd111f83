// Package feature defines the version of a cluster, and the features that each version enables.
//
// A feature is anything that a node of an earlier release could not apply, read or continue. Code that wants to use
// one asks Version.Has. Code that reads stored data never asks.
package feature

import (
	"errors"
	"fmt"

	"leat/internal/fault"
)

// Version is the version of a cluster, or the highest one that a node supports. A cluster's version never decreases.
//
// The numbers are stored and sent between nodes. Releases up to 0.6 send their highest kind of raft command in the same
// places, so that is their number.
type Version uint8

// The versions of the releases.
const (
	V02 Version = 17
	V03 Version = 29
	V04 Version = 37
	V05 Version = 41
	V06 Version = 47
	V07 Version = 48
	V08 Version = 49

	// Oldest is the lowest version at which this program runs. A cluster that has stored a lower one, or none, has it.
	Oldest = V05
	// Latest is the highest version that this program supports.
	Latest = V08
)

// String returns the number of the release that introduced v.
func (v Version) String() string {
	if v > Latest {
		return "later than " + Latest.String()
	}
	minor := 1
	for _, release := range [...]Version{V02, V03, V04, V05, V06, V07, V08} {
		if v >= release {
			minor++
		}
	}
	return fmt.Sprintf("0.%d", minor)
}

// Has reports whether a cluster of version v may use f.
func (v Version) Has(f Feature) bool { return v >= definitions[f].since }

// ErrUpgradePending is the cause of the errors of Require. Many other errors have their code too, so a caller that
// falls back to the behavior of an earlier release has to test for this one.
var ErrUpgradePending = errors.New("finish the upgrade of the cluster first")

// Require returns Unavailable "not_ready" with the cause ErrUpgradePending if v lacks one of the features.
func (v Version) Require(features ...Feature) error {
	for _, f := range features {
		if !v.Has(f) {
			return fault.New(fault.Unavailable, "not_ready",
				"release %s has no %s, and the cluster still has that version: %w", v, f, ErrUpgradePending)
		}
	}
	return nil
}

// Source returns the version of the cluster as far as this node knows it. It does not block. nil stands for Latest.
type Source func() Version

// Get returns the present version.
func (s Source) Get() Version {
	if s == nil {
		return Latest
	}
	return s()
}

// Has reports whether the present version has f. Once that is true, it stays true.
func (s Source) Has(f Feature) bool { return s.Get().Has(f) }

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
