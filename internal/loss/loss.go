// Package loss is the check that stands before every call that loses or repeats stored data, or breaks a dependent.
//
// The code that makes a change finds out what it would destroy, and passes that to Check before it stores anything. The
// interface that received the call puts the caller's consent into the context. So HTTP, commands, SQL and apply refuse
// the same calls, and a protocol that has no way to consent cannot lose anything.
package loss

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
)

// The codes of the errors of Check. Both have the kind fault.Conflict.
const (
	CodeDependents = "has_dependents"
	CodeRows       = "rows_lost"
)

type consentKey struct{}

// WithConsent returns the context for a call through an interface that has allow_loss. given is its value.
func WithConsent(ctx context.Context, given bool) context.Context {
	return context.WithValue(ctx, consentKey{}, given)
}

// Allowed reports whether the caller has consented to losses.
func Allowed(ctx context.Context) bool {
	given, _ := ctx.Value(consentKey{}).(bool)
	return given
}

// Damage is what a call would destroy. It is harmless if it has neither Dependents nor Losses.
type Damage struct {
	Action     string   // the subject of the message: `deleting topic "orders"`
	Dependents []string // what would stop working: `query "paid"`
	Losses     []string // clauses about the data that would be lost or repeated
	Remedy     string   // an imperative that avoids the damage, such as "resume the query first"; optional
}

// Check refuses a call that would do damage, unless the caller has consented. Then it returns the damage as warnings.
func Check(ctx context.Context, d Damage) (warnings []string, err error) {
	if len(d.Dependents) == 0 && len(d.Losses) == 0 {
		return nil, nil
	}
	given, canConsent := ctx.Value(consentKey{}).(bool)
	if !given {
		return nil, d.refusal(canConsent)
	}
	for _, dependent := range d.Dependents {
		warnings = append(warnings, d.Action+" has broken "+dependent)
	}
	return slices.Concat(warnings, d.Losses), nil
}

func (d Damage) refusal(canConsent bool) *fault.Error {
	code, text := CodeRows, d.Action+" would lose or repeat data: "+strings.Join(d.Losses, "; ")
	if len(d.Dependents) > 0 {
		code, text = CodeDependents, d.Action+" would break "+strings.Join(d.Dependents, ", ")
		if len(d.Losses) > 0 {
			text += ", and " + strings.Join(d.Losses, "; ")
		}
		d.Remedy = cmp.Or(d.Remedy, "change or delete what depends on it first")
	}
	if d.Remedy != "" {
		text += "; " + d.Remedy
	}
	if canConsent {
		text += "; to do it anyway, use " + howto.AllowLoss
	}
	e := fault.New(fault.Conflict, code, "%s", text)
	if len(d.Dependents) > 0 {
		e = e.With("dependents", d.Dependents)
	}
	if len(d.Losses) > 0 {
		e = e.With("losses", d.Losses)
	}
	return e
}
