package change

import (
	"context"
	"errors"
	"fmt"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// Deployment scripts resend all their specs each time they run. That has to succeed even if a spec would now be refused
// for a new query, because a topic, a schema, a node setting or a validation rule has changed since.

// resend identifies the API call through which a client has resent a query's existing spec.
type resend uint8

const (
	// resendCreate is a Create call. It leaves the query unchanged.
	resendCreate resend = iota
	// resendEdit is an edit. It stores the spec's comments and white space, and cancels any rebuild in progress.
	resendEdit
	// resendRebuild is a rebuild. It stores the spec's comments and white space. It cancels a rebuild in progress
	// only if that rebuild has a different spec.
	resendRebuild
)

// handleResend finishes a creation or a change whose spec failed to compile; refusal is the compile error. If the
// query already has this spec, the call succeeds without starting a rebuild, and the compile error becomes warnings. If
// the spec is new, handleResend returns the compile error.
func (r *request) handleResend(
	ctx context.Context, call resend, refusal error,
) (name string, warnings spec.Warnings, existing bool, err error) {
	body := r.body
	text := usertext.PlainJSON(body)
	reader, root := spec.NewReader(text)
	if root == nil || root.Kind != codecs.Object || reader.Found() > 0 || root.Member("name") == nil {
		return "", nil, false, refusal
	}
	name = root.Member("name").Value.Str
	// outcome is a warning that explains why no rebuild is running, or "". Only a rebuild returns it.
	var outcome string
	err = r.transact(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		q, err := r.catalogue.Find(name)
		existing, outcome, r.rebuilds = false, "", false
		if err != nil {
			return true, nil
		}
		runs := spec.Differences(q.Spec, text) == nil
		builds := call == resendRebuild && q.Rebuild != nil && spec.Differences(q.Rebuild.Spec, text) == nil
		switch existing = runs || builds; {
		case !existing || call == resendCreate:
			return true, nil
		case builds:
			r.rebuilds = true
			return putText(t, q, body)
		case q.Rebuild == nil && call == resendRebuild && fault.Retryable(refusal):
			return true, refusal
		case q.Rebuild == nil:
			outcome = notRebuilt + ", because the spec is no longer valid"
			return putText(t, q, body)
		}
		outcome = rebuildCancelled
		e := r.withoutRebuild(t, q)
		e.Text = originalText(body)
		return false, catalogue.Put(t, e)
	})
	switch {
	case !existing || errors.Is(err, refusal):
		return "", nil, false, refusal
	case err != nil:
		return "", nil, false, fmt.Errorf("store the text of query %q: %w", name, err)
	case call == resendRebuild && outcome != "":
		return name, append(refusalWarnings(refusal), outcome), true, nil
	}
	return name, refusalWarnings(refusal), true, nil
}

// handleResentCreate is handleResend for a Create call.
func (s *Service) handleResentCreate(
	ctx context.Context, body []byte, refusal error,
) (name string, warnings spec.Warnings, existing bool, err error) {
	return (&request{Service: s, body: body}).handleResend(ctx, resendCreate, refusal)
}

// refusalWarnings converts the compile error of a resent spec to warnings, one for each problem.
func refusalWarnings(refusal error) (warnings spec.Warnings) {
	const prefix = "the query already has this spec, but a new query with it would be refused: "
	if f := fault.As(refusal); f != nil {
		problems, _ := f.Detail["problems"].([]spec.Problem)
		for _, p := range problems {
			warnings = append(warnings, prefix+p.Pointer+": "+p.Message)
		}
	}
	if warnings == nil {
		return spec.Warnings{prefix + refusal.Error()}
	}
	return warnings
}
