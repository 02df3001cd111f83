//go:build linux

package main

import (
	"fmt"
	"syscall"

	"leat/client"
)

// backlogEvents keep q9 busy for about a minute. They take 10 GB of the disk.
const backlogEvents = 40_000_000

// nexmarkBacklog measures a join over a backlog that takes long enough for several saves of its state.
func (e *engineBench) nexmarkBacklog() error {
	specs, err := nexmarkSpecs("q9")
	if err != nil {
		return err
	}
	return e.withNexmarkNode(func(n *nexmarkBench) error {
		events := nexmarkEvents{name: "backlog", number: n.scaled(backlogEvents), onNode: true}
		if err := n.write(&events); err != nil {
			return err
		}
		syscall.Sync() // otherwise the query would share the disk with these events
		cost, err := n.runLeat(specs[0], &events, func(*client.Query) error { return nil })
		if err != nil {
			return err
		}
		read := float64(events.readBy(specs[0]))
		n.report.add(row{what: "Nexmark q9 over a long backlog", rate: amount(read/cost.took.Seconds()) + " events/s",
			against: fmt.Sprintf("%s events in %s; %v", amount(read), latency(cost.took), cost)})
		return nil
	})
}
