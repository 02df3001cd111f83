package client

import (
	"fmt"
	"time"
)

// Stale says that the result of a query does not follow the database of its source at present, how old it is, and why.
type Stale struct {
	// AsOfMs is the time up to which the result has all changes, in epoch milliseconds by the clocks of the nodes.
	AsOfMs int64 `json:"as_of_ms"`
	AgeMs  int64 `json:"age_ms"`
	// Reason is a word such as source_failing or table_copying; docs/sources.md has all.
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Advice  string `json:"advice"`
	// Query names the query at which the cause is, if that is another one that this query reads.
	Query string `json:"query,omitempty"`
}

// Age returns the age of the result at the time of the response, rounded to seconds.
func (s *Stale) Age() time.Duration {
	return (time.Duration(s.AgeMs) * time.Millisecond).Round(time.Second)
}

// String returns the age, the cause and the remedy as one sentence.
func (s *Stale) String() string {
	return fmt.Sprintf("the result is stale, %v old: %s; %s", s.Age(), s.Message, s.Advice)
}
