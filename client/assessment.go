package client

import (
	"context"
	"net/http"
)

// Method is the way in which a query gets a new spec.
type Method string

// The methods, which correspond to Queries.Change, Queries.Edit, Queries.Replace and Queries.Rebuild.
const (
	Cheapest  Method = ""
	ByEdit    Method = "keep"
	ByReplace Method = "replace"
	ByRebuild Method = "rebuild"
)

// Assessment says what a new spec would keep, lose and repeat.
type Assessment struct {
	Method     string           `json:"method"` // none, edit, replace or rebuild; the other fields describe it
	Changes    []SpecChange     `json:"changes"`
	Loses      []string         `json:"loses"`
	Repeats    []string         `json:"repeats"`
	Unchecked  string           `json:"unchecked,omitempty"` // a loss that only the change itself can find
	Dependents []DependentQuery `json:"dependents"`
	Refusal    *Refusal         `json:"refusal,omitempty"` // nil if the change would be made

	// Deprecated: Nodes no longer set it. Use Loses of a dry run with ByRebuild.
	RebuildLoses []string `json:"rebuild_loses,omitempty"`
}

// SpecChange is what the change of one field of a spec means for a running query.
type SpecChange struct {
	At     string `json:"at"`    // a JSON pointer to the field
	State  string `json:"state"` // kept or needs_rebuild
	Effect string `json:"effect"`
}

// DependentQuery is a query that reads the changed one, directly or indirectly.
type DependentQuery struct {
	Query string `json:"query"`
	State string `json:"state"` // as in SpecChange
}

// Refusal is the error that a change would get.
type Refusal struct {
	Code    string `json:"error"`
	Message string `json:"message"`
}

// Assessed is the response to a dry run.
type Assessed struct {
	Answer
	Assessment
	Warnings []string `json:"warnings"`
}

// DryRun says what a new spec would do to a query, and changes nothing. A spec that is valid but would be refused is no
// error; see Assessment.Refusal. AllowingLoss applies as it does to the change itself.
func (q Queries) DryRun(ctx context.Context, name string, how Method, spec []byte) (Assessed, error) {
	query := q.parameters(how)
	query.Set("dry_run", "1")
	return call[Assessed](ctx, q.client, Request{
		Method: http.MethodPut, Path: Path("queries", name), Query: query, Body: spec, Repeatable: true,
	})
}
