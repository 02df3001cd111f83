package status

import (
	"fmt"
	"slices"
	"strings"

	"leat/queries/manage/internal/runner"
	"leat/queries/plan"
	"leat/queries/relation"
	"leat/queries/stored/catalogue"
)

// SQLStatus describes the "sql" field of a query, for clients that cannot parse SQL.
type SQLStatus struct {
	Columns []SQLColumn `json:"columns"`
	Topics  []string    `json:"topics,omitempty"`  // the topics that the statement reads
	Queries []string    `json:"queries,omitempty"` // the upstream queries that the statement reads
	// Window is "fixed" or "session" if the query aggregates by windows, and otherwise empty.
	Window string `json:"window,omitempty"`
	Waits  bool   `json:"waits,omitempty"` // true if rows are emitted only once the watermark passes them
}

// SQLColumn is a column of the results.
type SQLColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
	// Role is set if the query aggregates. It is "group" for a grouping key, "window_start" or "window_end" for a
	// window bound, the function name for a plain aggregate call, or "aggregate" for an expression over aggregates.
	Role string `json:"role,omitempty"`
}

// sqlStatus describes the SQL statement of q. It returns nil if q's spec has no "sql" field.
func sqlStatus(q *plan.Query) *SQLStatus {
	if q.Statement == nil {
		return nil
	}
	s := &SQLStatus{Columns: []SQLColumn{}, Queries: q.Reads.Names()}
	for _, source := range q.Topics() {
		if source.Writer == nil && !slices.Contains(s.Topics, source.Topic) {
			s.Topics = append(s.Topics, source.Topic)
		}
	}
	groups, grouped := relation.Find[relation.Aggregate](q.Rows)
	for i, c := range q.Statement.Columns {
		s.Columns = append(s.Columns, SQLColumn{Name: c.Member, Type: c.Type.String()})
		if grouped != nil {
			s.Columns[i].Role = roleOf(q.Outputs()[i].Expr, groups)
		}
	}
	if groups.Window.Fixed() {
		s.Window = "fixed"
	} else if q.Rows.Windowed {
		s.Window = "session"
	}
	s.Waits = slices.ContainsFunc(q.Tree(), func(n *relation.Node) bool {
		return n.Windowed || n.Order == relation.ByEventTime && !n.Grouped
	})
	return s
}

// roleOf returns the SQLColumn.Role of an output column of an aggregation. The expression e computes that column.
func roleOf(e relation.Expr, groups relation.Aggregate) string {
	role, reads := "group", e.Reads()
	for _, call := range groups.Calls {
		if call.OfKey {
			continue
		}
		if e.Yields(call.Column) {
			return strings.TrimPrefix(call.Function.Fn, "numeric_") // sum(bigint) is called numeric_sum internally
		}
		if slices.Contains(reads, call.ID) {
			role = "aggregate"
		}
	}
	switch {
	case e.Yields(groups.Start):
		return relation.WindowStart
	case e.Yields(groups.End):
		return relation.WindowEnd
	}
	return role
}

// addDefinitions adds warnings to s: one if q was built from SQL definitions that have since changed, and one if a
// topic has the same name as q.
func (sr *Reader) addDefinitions(s *Status, q *catalogue.Query) {
	s.Outdated = sr.config.Tables.Outdated(q)
	if s.Outdated == "" && s.Rebuild != nil && s.Rebuild.State == runner.StateFailed && q.SQL != nil {
		s.Outdated = fmt.Sprintf(`view %q is outdated, because its rebuild has failed; "rebuild" in its status has the error`,
			q.Name)
	}
	if topic, exists := sr.topics.Topic(q.Name); exists && !topic.Internal && !sr.config.Tables.IsDeclared(q.Name) {
		s.NameWarning = q.NameWarning(topic)
	}
	for _, text := range []string{s.Outdated, s.NameWarning} {
		if text != "" {
			s.Warnings = append(slices.Clip(s.Warnings), text)
		}
	}
}
