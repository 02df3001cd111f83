// Package raftfault has the errors of a shard that clients see. They tell whether a write was executed and whether to
// retry.
package raftfault

import (
	"errors"

	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/log/bus"
)

// The codes that a node distinguishes in the responses of other nodes.
const (
	CodeNoQuorum     = "no_quorum"
	CodeShuttingDown = "shutting_down"
	// CodeUnknownOutcome is the code of a write that was not confirmed and may still be applied.
	CodeUnknownOutcome = "unknown_outcome"
)

// Moving returns the error for a call about something that is moving to another shard. It was not executed.
func Moving() error {
	return fault.New(fault.Unavailable, bus.CodeMoving, "the data is moving to another shard")
}

// ShuttingDown returns the error for a request that arrives during shutdown. It was not executed.
func ShuttingDown() error {
	return fault.New(fault.Unavailable, CodeShuttingDown, "the node is shutting down")
}

// Restoring returns the error for a read of records while a snapshot is replacing the shard's contents.
func Restoring(shard uint64) error {
	return fault.New(fault.Unavailable, "not_ready", "this node is restoring shard %d from a snapshot", shard)
}

// NoQuorum returns the error for a request that was certainly not executed and may succeed later.
func NoQuorum(cause error) error {
	return fault.New(fault.Unavailable, CodeNoQuorum, "no majority of the shard answers: %w", plain(cause))
}

// Abandoned returns the error for a write whose client has left. It was not executed. Only a client that has closed
// just its sending side reads it.
func Abandoned() error { return fault.New(fault.Unavailable, CodeNoQuorum, "%w", arrival.ErrAbandoned) }

// UnknownOutcome returns the error for a write that was proposed but not confirmed. It may still be applied.
func UnknownOutcome(cause error) error {
	return fault.New(fault.Timeout, CodeUnknownOutcome,
		"the write was not confirmed in time; it may still be applied: %w", plain(cause))
}

// plain returns a cause without its kind and code, which would otherwise replace those of the error that wraps it. For
// example, the context of a request ends with the reason for which the node stops, and that says nothing about whether
// the request was executed.
func plain(cause error) error {
	if fault.As(cause) == nil {
		return cause
	}
	return errors.New(cause.Error())
}
