// Package schemas serves the HTTP API of the schema registry. Routes, media type and errors are compatible with the
// Confluent Schema Registry.
package schemas

import (
	"context"
	"net/http"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/transport"
	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/internal/fault"
)

const (
	// ContentType is the media type of the answers.
	ContentType = "application/vnd.schemaregistry.v1+json"

	bodyBytes = 4 << 20 // enough for a schema of the maximum size as a JSON string

	// Readers are the scopes that may read schemas.
	Readers = access.Admin | access.Produce | access.Consume | access.Query
	// Writers are the scopes that may register schemas.
	Writers = access.Admin | access.Produce
)

// Registry is the schema registry that the handler serves. Every method is safe for concurrent
// use; errors are faults with the codes of package registry.
type Registry interface {
	formats.Registry

	Types() []registry.Type
	Lookup(ctx context.Context, subject string, d registry.Draft, deletedToo bool) (registry.Version, error)

	Numbers(ctx context.Context, subject string, hidden registry.Hidden) ([]int, error)
	Version(ctx context.Context, subject string, number int, deletedToo bool) (registry.Version, error)
	All(ctx context.Context, prefix string, deletedToo, latest bool, keep func(subject string) bool, offset,
		limit int) ([]registry.Version, error)
	Schema(ctx context.Context, id int) (*registry.Schema, error)
	Text(schema *registry.Schema, format string) (string, error)
	Uses(ctx context.Context, id int, deletedToo bool) ([]registry.Use, error)
	ReferencedBy(ctx context.Context, subject string, number int, deletedToo bool) ([]int, error)

	DeleteSubject(ctx context.Context, subject string, permanent bool) ([]int, error)
	DeleteVersion(ctx context.Context, subject string, number int, permanent bool) (int, error)

	// The subject "" stands for the global setting.
	Level(ctx context.Context, subject string, fallback bool) (registry.Level, error)
	SetLevel(ctx context.Context, subject string, level registry.Level) error
	ResetLevel(ctx context.Context, subject string) (registry.Level, error)
	Mode(ctx context.Context, subject string, fallback bool) (registry.Mode, error)
	SetMode(ctx context.Context, subject string, mode registry.Mode, force bool) error
	ResetMode(ctx context.Context, subject string) (registry.Mode, error)
}

// Handler answers the requests for schemas.
type Handler struct {
	schemas       Registry
	checkDeletion DeletionCheck
}

// New returns the handler for a registry.
func New(r Registry, check DeletionCheck) *Handler { return &Handler{schemas: r, checkDeletion: check} }

// Schema is a schema in an answer.
type Schema struct {
	Type       registry.Type        `json:"schemaType,omitempty"` // left out for Avro
	References []registry.Reference `json:"references,omitempty"`
	Schema     string               `json:"schema"`
}

// Version is a version of a subject in an answer.
type Version struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
	ID      int    `json:"id"`
	Schema
	Deleted bool `json:"deleted,omitempty"`
}

// text returns the text of a schema in the requested format.
func (h *Handler) text(req *transport.Request, s *registry.Schema) (string, error) {
	format, _ := req.Params.Get("format")
	return h.schemas.Text(s, format)
}

func (h *Handler) schemaAnswer(req *transport.Request, s *registry.Schema) (Schema, error) {
	text, err := h.text(req, s)
	a := Schema{Type: s.Type, References: s.References, Schema: text}
	if s.Type == registry.Avro {
		a.Type = ""
	}
	return a, err
}

func (h *Handler) versionAnswer(req *transport.Request, v registry.Version) (Version, error) {
	a, err := h.schemaAnswer(req, v.Schema)
	return Version{v.Subject, v.Number, v.Schema.ID, a, v.Deleted}, err
}

// sendText answers with the text of a schema.
func (h *Handler) sendText(req *transport.Request, s *registry.Schema) error {
	mediaType := ContentType
	if s.Type == registry.Protobuf {
		mediaType = transport.TypeText
	}
	text, err := h.text(req, s)
	if err != nil {
		return err
	}
	return req.Send(http.StatusOK, mediaType, append(req.Out(), text...))
}

// checkSubject checks that the token covers the topic of a subject.
func checkSubject(req *transport.Request, subject string, scopes access.Scope) error {
	if !req.Grants.Allow(scopes, registry.Topic(subject)) {
		return fault.New(fault.Forbidden, "forbidden", "The token lacks the scope %s for subject %q", scopes,
			httperror.Clip(subject))
	}
	return nil
}

// CheckReader returns an error unless the token may read a subject.
func CheckReader(req *transport.Request, subject string) error {
	return checkSubject(req, subject, Readers)
}

// ReadablePrefixes returns the prefixes of the topics whose schemas the token may read, nil for all.
func ReadablePrefixes(req *transport.Request) []string {
	if !req.Grants.Limited(Readers) {
		return nil
	}
	return req.Grants.Prefixes(Readers)
}

// reads reports whether the token may read a subject.
func reads(req *transport.Request, subject string) bool {
	return checkSubject(req, subject, Readers) == nil
}
