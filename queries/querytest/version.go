package querytest

import "leat/internal/feature"

// AtVersion returns the version of a cluster that is never upgraded.
func AtVersion(v feature.Version) feature.Source { return func() feature.Version { return v } }

// UpgradeFrom returns the version of a cluster that has v until done is true, and then the latest one.
func UpgradeFrom(v feature.Version, done func() bool) feature.Source {
	return func() feature.Version {
		if done() {
			return feature.Latest
		}
		return v
	}
}
