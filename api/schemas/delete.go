package schemas

import (
	"context"
	"slices"
	"time"

	"leat/api/access"
	"leat/api/transport"
	"leat/codecs/registry"
	"leat/internal/fault"
)

// DeletionCheck returns the error of loss.Check if queries or records need the schemas with some IDs, which a client
// with the grants is about to remove from their last subject.
type DeletionCheck func(ctx context.Context, grants access.Grants, subject string, ids []int) error

// deletionCheckTime bounds a DeletionCheck, which reads records.
const deletionCheckTime = 15 * time.Second

// DeleteSubject answers DELETE /subjects/{subject}.
func (h *Handler) DeleteSubject(req *transport.Request) ([]int, error) {
	a := arguments{Request: req}
	subject, permanent := a.subject(access.Admin), a.flag("permanent")
	if a.err == nil && permanent {
		numbers, _ := h.schemas.Numbers(req.Deadline(), subject, registry.WithDeleted) // the deletion reports errors
		a.err = h.checkRemoval(req, subject, numbers)
	}
	return ask(&a, func(ctx context.Context) ([]int, error) {
		return h.schemas.DeleteSubject(ctx, subject, permanent)
	})
}

// DeleteVersion answers DELETE /subjects/{subject}/versions/{version}.
func (h *Handler) DeleteVersion(req *transport.Request) (int, error) {
	a := arguments{Request: req}
	subject, number, permanent := a.subject(access.Admin), a.version(), a.flag("permanent")
	if a.err == nil && permanent {
		a.err = h.checkRemoval(req, subject, []int{number})
	}
	return ask(&a, func(ctx context.Context) (int, error) {
		return h.schemas.DeleteVersion(ctx, subject, number, permanent)
	})
}

// checkRemoval refuses the permanent deletion of versions if that removes a schema that is still needed. It accepts a
// deletion that the registry will refuse anyway, so that the client gets the registry's error code.
func (h *Handler) checkRemoval(req *transport.Request, subject string, numbers []int) error {
	ctx := req.Timeout(deletionCheckTime)
	var ids []int
	for i, number := range numbers {
		v, err := h.schemas.Version(ctx, subject, number, true)
		if fault.KindOf(err) == fault.NotFound || err == nil && !v.Deleted {
			return nil
		} else if err != nil {
			return err
		}
		numbers[i], ids = v.Number, append(ids, v.Schema.ID)
	}
	stays := func(u registry.Use) bool { return u.Subject != subject || !slices.Contains(numbers, u.Number) }
	var removed []int
	for _, id := range ids {
		uses, err := h.schemas.Uses(ctx, id, true)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(uses, stays) {
			removed = append(removed, id)
		}
	}
	if removed == nil {
		return nil
	}
	err := h.checkDeletion(ctx, req.Grants, subject, removed)
	if f := fault.As(err); f != nil && f.Kind == fault.Conflict {
		return fault.New(fault.Unprocessable, registry.CodeReferenceExists, "%s", f.Message)
	}
	return err
}
