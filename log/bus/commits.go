package bus

import "leat/log"

// Commit is the committed offset of a group in a partition, with what a client of Kafka's protocol has stored beside
// it. A commit or reset over HTTP clears Metadata and Negative.
type Commit struct {
	Offset   log.Offset // of the last processed record, -1 = before the first one
	Metadata string
	// Negative is the number that the client has committed if that was below 0, and otherwise 0. Clients use such numbers
	// for "no offset" or "the earliest offset", and expect to read them back. Offset is then -1.
	Negative int64
}
