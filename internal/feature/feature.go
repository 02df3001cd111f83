package feature

import "leat/internal/fault"

// Feature is something that a cluster may use from some version on. It is neither stored nor sent.
//
// Each feature is a variable in this file, until Oldest reaches its version.
type Feature struct {
	Since Version
	Name  string // completes "release 0.7 has no"
}

// Edits are the edits of a query that keep its state, although they change what the state holds or how it is read.
var Edits = Feature{Since: V08, Name: "edits of this kind that keep the state"}

// Gaps are the outages that the leaders of shards record, see bus.Gap.
var Gaps = Feature{Since: V08, Name: "gaps in log time"}

// Patterns are stored queries with the field "pattern".
var Patterns = Feature{Since: V08, Name: "patterns"}

// LagWithoutKey are stored queries with a "lag" that has no "by".
var LagWithoutKey = Feature{Since: V08, Name: "lags without a key"}

// PackedMirrors are compressed batches in mirrored topics, including the sparse ones that compaction leaves. A node
// without it cannot read the latter, and would send the former to Kafka's consumers as they are.
var PackedMirrors = Feature{Since: V08, Name: "compressed copies of Kafka's topics"}

// KafkaNames are a topic of positions and a prefix of transactional IDs that the connection of a sink has chosen.
var KafkaNames = Feature{Since: V08, Name: "options positions_topic and transactional_id_prefix"}

// LateVersions are the late rows that a temporal join keeps in its state.
var LateVersions = Feature{Since: V08, Name: "late rows in joined tables"}

// JoinBlocks are the blocks in which a join of streams stores the rows that it looks up by key.
var JoinBlocks = Feature{Since: V08, Name: "blocks of rows in joins"}

// Tiering is the object store for old records, with the settings of topics for it.
var Tiering = Feature{Since: V08, Name: "object store for old records"}

// WebhookVariables are the options with which a webhook takes its URL and its headers from the node's environment.
var WebhookVariables = Feature{Since: V09, Name: "options url_env and headers_env"}

// Changes are what a query stores so that a change gives the rows of a fresh run: the difference between two versions,
// the refusal of a replacement, and the option live_from.
var Changes = Feature{Since: V09, Name: "live_from or differences between versions"}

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
