package schemas

import (
	"context"
	"slices"

	"leat/api/transport"
	"leat/codecs/registry"
)

// Subjects answers GET /subjects with the subjects that the token covers.
func (h *Handler) Subjects(req *transport.Request) ([]string, error) {
	a := arguments{Request: req}
	hidden := a.hidden()
	prefix, _ := req.Params.Get("subjectPrefix")
	return askPage(&a, func(ctx context.Context) ([]string, error) {
		all, err := h.schemas.Subjects(ctx, prefix, hidden)
		return slices.DeleteFunc(all, func(name string) bool { return !reads(req, name) }), err
	})
}

// Lookup answers POST /subjects/{subject}.
func (h *Handler) Lookup(req *transport.Request) (Version, error) {
	a := arguments{Request: req}
	subject, deleted, draft := a.subject(Readers), a.flag("deleted"), a.draft()
	return ask(&a, func(ctx context.Context) (Version, error) {
		v, err := h.schemas.Lookup(ctx, subject, draft, deleted)
		if err != nil {
			return Version{}, err
		}
		return h.versionAnswer(req, v)
	})
}

// Registered answers a new version with the ID of its schema.
type Registered struct {
	ID       int      `json:"id"`
	Warnings []string `json:"warnings,omitempty"`
}

// Register answers POST /subjects/{subject}/versions.
func (h *Handler) Register(req *transport.Request) (Registered, error) {
	a := arguments{Request: req}
	subject, draft := a.subject(Writers), a.draft()
	return ask(&a, func(ctx context.Context) (Registered, error) {
		v, err := h.schemas.Register(ctx, subject, draft)
		if err != nil {
			return Registered{}, err
		}
		return Registered{ID: v.Schema.ID, Warnings: v.Warnings}, nil
	})
}

// Versions answers GET /subjects/{subject}/versions.
func (h *Handler) Versions(req *transport.Request) ([]int, error) {
	a := arguments{Request: req}
	subject, hidden := a.subject(Readers), a.hidden()
	return askPage(&a, func(ctx context.Context) ([]int, error) {
		return h.schemas.Numbers(ctx, subject, hidden)
	})
}

// findVersion finds the version of the path.
func (h *Handler) findVersion(req *transport.Request) (registry.Version, error) {
	a := arguments{Request: req}
	subject, number, deleted := a.subject(Readers), a.version(), a.flag("deleted")
	return ask(&a, func(ctx context.Context) (registry.Version, error) {
		return h.schemas.Version(ctx, subject, number, deleted)
	})
}

// Version answers GET /subjects/{subject}/versions/{version}.
func (h *Handler) Version(req *transport.Request) (Version, error) {
	v, err := h.findVersion(req)
	if err != nil {
		return Version{}, err
	}
	return h.versionAnswer(req, v)
}

// VersionText answers GET /subjects/{subject}/versions/{version}/schema.
func (h *Handler) VersionText(req *transport.Request) error {
	v, err := h.findVersion(req)
	if err != nil {
		return err
	}
	return h.sendText(req, v.Schema)
}

// ReferencedBy answers GET /subjects/{subject}/versions/{version}/referencedby.
func (h *Handler) ReferencedBy(req *transport.Request) ([]int, error) {
	a := arguments{Request: req}
	subject, number, deleted := a.subject(Readers), a.version(), a.flag("deleted")
	return askPage(&a, func(ctx context.Context) ([]int, error) {
		return h.schemas.ReferencedBy(ctx, subject, number, deleted)
	})
}
