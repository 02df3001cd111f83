package feature

import "leat/internal/fault"

// Feature is something that a cluster may use from some version on. It is neither stored nor sent.
//
// Each feature is a variable in this file, until Oldest reaches its version.
type Feature struct {
	Since Version
	Name  string // completes "release 0.8 has no"
}

// WebhookVariables are the options with which a webhook takes its URL and its headers from the node's environment.
var WebhookVariables = Feature{Since: V09, Name: "options url_env and headers_env"}

// WebhookTimeout is the option with which a webhook limits the time of its requests.
var WebhookTimeout = Feature{Since: V09, Name: "option timeout for webhooks"}

// Changes are what a query stores so that a change gives the rows of a fresh run: the difference between two versions,
// the refusal of a replacement, and the option live_from.
var Changes = Feature{Since: V09, Name: "live_from or differences between versions"}

// SinkRetries are the requests to send the rows that a sink has refused once more.
var SinkRetries = Feature{Since: V09, Name: "retries of refused rows"}

// Revisions are the steps that bring a query of an earlier release up to date.
var Revisions = Feature{Since: V09, Name: "revisions of queries"}

// WideNumbers are the state numbers that do not fit in a byte, see dataflow.NarrowNumbers.
var WideNumbers = Feature{Since: V09, Name: "queries with more than 250 steps with state"}

// Seeds are replacements whose tables start with the rows that the earlier version has stored.
var Seeds = Feature{Since: V09, Name: "replacements from stored rows"}

// LastingKeys are idempotency keys that are kept for a time, however many follow and although the topic gains
// partitions.
var LastingKeys = Feature{Since: V09, Name: "idempotency keys that last five minutes"}

// Intake are the settings of a topic that a node of the last release would ignore, see bus.Intake.
var Intake = Feature{Since: V09, Name: "settings enforce_schema, key_field or webhook"}

// Jobs are work queues with a cursor in place of a window, and all that depends on it.
var Jobs = Feature{Since: V09, Name: "settings, delays, give_up or retries within a work queue"}

// Meanings are the specs that a node of the last release refuses, or for which it computes other rows.
var Meanings = Feature{Since: V09, Name: `running totals without a limit or "emit", percentages in quotes, ` +
	`citext in specs, or "table": false on the right of a join`}

// Has reports whether a cluster of version v may use f.
func (v Version) Has(f Feature) bool { return v >= f.Since }

// Require returns Unavailable "not_ready" if v lacks f.
func (v Version) Require(f Feature) error {
	if v.Has(f) {
		return nil
	}
	return fault.New(fault.Unavailable, "not_ready",
		"release %s has no %s, and the cluster still has that version: finish the upgrade of the cluster first", v, f.Name)
}
