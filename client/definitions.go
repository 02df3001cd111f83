package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// DefinitionFile is a file with definitions: SQL, or the JSON of a query, a source, a topic or a subject.
type DefinitionFile struct {
	Path string `json:"path"` // within the folder, with slashes, such as "sql/orders.sql"
	Text string `json:"text"`
}

// ExportedDefinitions has the files of an export.
type ExportedDefinitions struct {
	Answer
	Files    []DefinitionFile `json:"files"`
	Warnings []string         `json:"warnings"`
}

// definitionTime is how long a node may work on definitions, apart from waiting for rebuilds.
const definitionTime = 10 * time.Minute

// ExportDefinitions returns the definitions of the objects whose names begin with a prefix.
func (c *Client) ExportDefinitions(ctx context.Context, prefix string) (ExportedDefinitions, error) {
	return call[ExportedDefinitions](ctx, c, Request{
		Method: http.MethodGet, Path: "/definitions", Query: url.Values{"prefix": {prefix}}, work: definitionTime,
	})
}

// ApplyOptions are the options of ApplyDefinitions.
type ApplyOptions struct {
	Prefix    string // only objects whose names begin with it are changed
	DryRun    bool   // the changes are only reported
	Prune     bool   // views and queries without a file are dropped
	AllowLoss bool   // changes may delete records, and rebuilds may lose rows
	// Wait is how long the node waits for rebuilds, and for sources that are behind before it refuses the files.
	Wait time.Duration
	// FromNow applies a changed query to new records only, if its state fits.
	FromNow bool
}

// DefinitionChange is what happens to one object.
type DefinitionChange struct {
	Action    string `json:"action"` // create, alter, rebuild or drop
	Kind      string `json:"kind"`
	Name      string `json:"name"`
	Diff      string `json:"diff,omitempty"`      // the hunks of a unified diff of its definition
	Unchecked bool   `json:"unchecked,omitempty"` // it is checked only when its source exists
	// RenamedFrom is the former name of a query that continues under Name.
	RenamedFrom string `json:"renamed_from,omitempty"`
	// Assessment is nil unless the definition of a query changes.
	Assessment *Assessment `json:"assessment,omitempty"`
}

// AppliedDefinitions describes the changes that files ask for.
type AppliedDefinitions struct {
	Answer
	Changes  []DefinitionChange `json:"changes"`
	Warnings []string           `json:"warnings"`
	// Rebuilding has the queries that have yet to switch. Until there are none, the call has to be repeated.
	Rebuilding []string `json:"rebuilding"`
}

// DefinitionProblem is a reason why definitions are refused. The body of the Error has them in "problems".
type DefinitionProblem struct {
	File     string `json:"file"` // "" if the problem is not in a file
	Line     int    `json:"line"`
	Message  string `json:"message"`
	SQLState string `json:"sqlstate"`
	Hint     string `json:"hint"`
}

// ApplyDefinitions makes the cluster match some files. If the Error has the code "invalid_definitions" or
// "partly_applied", see DefinitionProblem.
func (c *Client) ApplyDefinitions(
	ctx context.Context, files []DefinitionFile, o ApplyOptions,
) (AppliedDefinitions, error) {
	r, err := newPost("/definitions", map[string]any{"files": files})
	if err != nil {
		return AppliedDefinitions{}, err
	}
	r.work, r.Query = definitionTime+o.Wait, url.Values{
		"prefix": {o.Prefix}, "dry_run": {strconv.FormatBool(o.DryRun)}, "prune": {strconv.FormatBool(o.Prune)},
		"allow_loss": {strconv.FormatBool(o.AllowLoss)}, "wait_ms": {strconv.FormatInt(o.Wait.Milliseconds(), 10)},
	}
	if o.FromNow {
		r.Query.Set("from_now", "true")
	}
	return call[AppliedDefinitions](ctx, c, r)
}
