package catalogue

import (
	"context"
	"encoding/json"
	"fmt"

	"leat/internal/loss"
)

// Refusal describes a replacement that was given up after its request had been accepted, because it would have lost
// rows. Its version no longer exists. The next change of the query removes the Refusal, and so does its current spec.
type Refusal struct {
	Spec   json.RawMessage `json:"spec"`
	Losses []string        `json:"losses"`
	Remedy string          `json:"remedy,omitempty"`
	// Topics and Subjects are those that the spec has used. A token has to cover them to see the refusal.
	Topics   []string `json:"topics"`
	Subjects []string `json:"subjects,omitempty"`
	// Inputs identifies the schemas and definitions with which the spec was planned. With the same ones, it is refused
	// again without an attempt. Inputs is empty if a request can find the losses by itself.
	Inputs string `json:"inputs,omitempty"`
}

// RefusalError returns the Conflict "rows_lost" for q.Refusal, or nil if there is none or a rebuild has begun since.
func (q *Query) RefusalError() error {
	if q.Refusal == nil || q.Rebuild != nil {
		return nil
	}
	_, err := loss.Check(loss.WithConsent(context.Background(), false), loss.Damage{
		Action: fmt.Sprintf("replacing query %q", q.Name), Losses: q.Refusal.Losses, Remedy: q.Refusal.Remedy,
	})
	return err
}
