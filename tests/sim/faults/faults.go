// Package faults has the faults of the simulation.
package faults

import (
	"slices"

	"leat/tests/sim"
)

// All returns all faults.
func All() []sim.Fault {
	return slices.Concat(
		Crashes(),
		Machines(),
		Clocks(),
		Network(),
		Transfers(),
		Snapshots(),
		Members(),
		Damage(),
		OldCopies(),
		Aimed(),
	)
}

// Named returns the faults with these names, in that order.
func Named(names ...string) []sim.Fault {
	all, named := All(), make([]sim.Fault, len(names))
	for i, name := range names {
		at := slices.IndexFunc(all, func(f sim.Fault) bool { return f.Name == name })
		if at < 0 {
			panic("there is no fault " + name)
		}
		named[i] = all[at]
	}
	return named
}
