package status

import (
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/stored/catalogue"
)

// gapWait describes a long gap in log time that holds the watermark or now() of q, or of an upstream query.
func (sr *Reader) gapWait(q *catalogue.Query, s *Status) (w monitor.Wait, found bool) {
	if s.State != runner.StateRunning {
		return w, false
	}
	seen := map[string]bool{}
	for todo := []*catalogue.Query{q}; len(todo) > 0; todo = todo[1:] {
		reader := todo[0]
		if seen[reader.Name] || reader.Parsed == nil {
			continue
		}
		seen[reader.Name] = true
		for _, source := range reader.Parsed.Topics() {
			switch {
			case source.Writer != nil:
				if writer, err := sr.catalogue.Find(source.Writer.Name); err == nil { // its own status has the error
					todo = append(todo, writer)
				}
			case (source.MaxDelay > 0 || q.Parsed.Timed()) && !source.UntilEnd:
				if w, found = monitor.GapWait(sr.topics, source.Topic, sr.node.Clock.Now()); found {
					return w, true
				}
			}
		}
	}
	return w, false
}
