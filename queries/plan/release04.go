package plan

import (
	"fmt"
	"slices"

	"leat/queries/spec"
)

// Release 0.4 takes a member of "select" for a part of the key if its expression is spelled like that part. The member
// may have other values, for example after a lookup has replaced the field. Such a member is a false key. The state of
// a query depends on its keys, so a stored query keeps its false keys until it is rebuilt.

// KeyRule says whether a plan may have false keys.
type KeyRule int

// The rules for keys.
const (
	// BestKeys is for new queries. It is ExactKeys, unless the spec is valid only with Keys04. For example, the key of its
	// sink may be a false key that happens to be unique.
	BestKeys  KeyRule = iota
	ExactKeys         // no false keys
	Keys04            // the keys of release 0.4
)

// HasFalseKeys reports whether a query has other keys with Keys04 than with ExactKeys.
func HasFalseKeys(q *spec.Query) bool { return KeyWarnings(q) != nil }

// KeyWarnings returns the warnings for a query that runs with Keys04.
func KeyWarnings(q *spec.Query) (warnings spec.Warnings) {
	for _, stage := range q.AllStages() {
		for _, member := range stage.FalseKeys {
			warnings = append(warnings, falseKeyWarning(q, stage, member))
		}
	}
	return slices.Compact(warnings)
}

func falseKeyWarning(q, stage *spec.Query, member string) string {
	of := "the query"
	if stage.PartOf != "" {
		of = fmt.Sprintf("stage %q", stage.PartOf)
	}
	text := fmt.Sprintf(`as in release 0.4, the readers of %s take %q for its key, although that member has other values `+
		`than the key, so rows with the same one may replace each other: "leat query edit %s --rebuild" corrects that`,
		of, member, q.Name)
	if q.Sink.Member("key") != nil {
		text += `; if the "key" of the sink relies on that member, first give the member another name than the key where ` +
			`it is added, pass the key on in "select", and use it in the sink`
	}
	return text
}

// acceptedBy04 reports whether release 0.4 takes the key of a sink for a part of the identity of whole records, because
// it has the same path. If so, the query gets a warning that a step has replaced the field.
func (b *binder) acceptedBy04(keys []spec.Field, part spec.Field) bool {
	same := func(key spec.Field) bool { return key.Expr == "" && part.Expr == "" && key.Path.Equal(part.Path) }
	if b.spec.Window != nil || b.bound.selects != nil || !slices.ContainsFunc(keys, same) {
		return false
	}
	b.noticeOnce(fmt.Sprintf(`a lookup replaces the key %q, so several rows may have the same key in the sink, and replace `+
		`or delete each other there: give the value another name in "as", and run "leat query edit %s --rebuild"`,
		part.Text, b.spec.Name))
	return true
}
