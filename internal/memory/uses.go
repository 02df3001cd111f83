package memory

// Use is a kind of memory. A Budget has one Pool for each.
type Use uint8

// The uses, in ascending order of priority.
const (
	Caches          Use = iota // data that can be read or computed again
	Views                      // rows and write buffers of views
	SpillableState             // query state that can move to disk
	QueryBuffers               // input, output and commits of continuous queries, their sinks and sources
	Statements                 // SQL statements and sessions, previews and one-time runs
	Requests                   // of clients, while they are received or processed
	Responses                  // until clients have read them
	Replication                // proposals, raft entries and messages
	Other                      // the live heap that no other pool has counted
	PinnedState                // query state that cannot move to disk
	Keys                       // the key-value store
	IdempotencyKeys            // and the sequence numbers of producers
	Metadata                   // partitions, group offsets, leases, and documents such as definitions
	numUses
)

// priority orders the uses. A pool can take memory from pools of a lower priority, down to their minimum.
type priority uint8

const (
	droppable priority = iota // is freed at once
	spillable                 // moves to disk
	transient                 // is freed when its work ends; new work waits or is refused
	retained                  // is freed only when somebody deletes something
)

// policy describes a use.
type policy struct {
	name     string // in metrics and JSON
	text     string // in messages
	priority priority
	divisor  int64 // the pool's maximum is the budget divided by this
}

func (u Use) policy() policy {
	return [numUses]policy{
		Caches:          {"caches", "caches", droppable, 4},
		Views:           {"views", "views", spillable, 4},
		SpillableState:  {"spillable_state", "query state that can spill", spillable, 1},
		QueryBuffers:    {"query_buffers", "the buffers of queries", transient, 4},
		Statements:      {"statements", "statements", transient, 2},
		Requests:        {"requests", "requests", transient, 8},
		Responses:       {"responses", "responses", transient, 8},
		Replication:     {"replication", "replication", transient, 8},
		Other:           {"other", "other work", transient, 1},
		PinnedState:     {"pinned_state", "query state that cannot spill", retained, 1},
		Keys:            {"keys", "keys and values", retained, 2},
		IdempotencyKeys: {"idempotency_keys", "idempotency keys", retained, 2},
		Metadata:        {"metadata", "partitions, offsets and definitions", retained, 2},
	}[u]
}

// String returns the name of the use in metrics and JSON.
func (u Use) String() string { return u.policy().name }

// Text returns the name of the use in messages.
func (u Use) Text() string { return u.policy().text }

// IsRetained reports whether the memory stays in use until somebody deletes something.
func (u Use) IsRetained() bool { return u.policy().priority == retained }
