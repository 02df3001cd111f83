package runner

import (
	"fmt"
	"strings"

	"leat/queries/engine/monitor"
	"leat/queries/results/retention"
	"leat/queries/stored/catalogue"
)

// growingView is the prefix of the warning about a view whose number of keys grows without bound.
const growingView = "the view keeps the last row of every key for ever"

// viewWarning returns a warning if the view of q keeps growing and no retention bounds it. Otherwise it returns "".
func (u *Runner) viewWarning(q *catalogue.Query) string {
	if q.Parsed == nil || !u.config.Views.Grows(q.ID) {
		return ""
	}
	if keep := retention.Policy(q, u.config.Results); q.Parsed.DropLatest != nil && (keep.TTLMs > 0 || keep.MaxBytes > 0) {
		return ""
	}
	subject, options := monitor.SubjectOf(q), `"results": {"ttl": "1d", "keep_latest": false}`
	if subject.IsSQL {
		options = "results.ttl = '1d', results.keep_latest = false"
	}
	return fmt.Sprintf("%s, and many keys have had no row for a long time; to delete rows from the view and the results "+
		"after a day, set %s with %s", growingView, options, subject.Edit())
}

// IsViewWarning reports whether warning, taken from a monitor.Report, is the warning about a growing view. It matches
// the text, because stored reports have no warning codes.
func IsViewWarning(warning string) bool { return strings.HasPrefix(warning, growingView) }
