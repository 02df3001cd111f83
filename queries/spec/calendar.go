package spec

import (
	"regexp"
	"strconv"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/relation"
)

// calendar reads "time_zone" and "offset" of windows; nil if there is neither.
func (p *parser) calendar(n *Node) *relation.Calendar {
	zone, offset := n.Member("time_zone"), n.Member("offset")
	if zone == nil && offset == nil {
		return nil
	}
	c := &relation.Calendar{Zone: p.zone(zone), OffsetMs: p.duration(offset)}
	for _, m := range []struct {
		name string
		into *string
	}{{"tumbling", &c.Size}, {"hopping", &c.Size}, {"every", &c.Every}} {
		if length := n.Member(m.name); length != nil {
			*m.into = lengthText(length)
		}
	}
	return c
}

// lengthText returns a length as written in the spec.
func lengthText(n *Node) string {
	if n.Kind == codecs.String {
		return n.Value.Str
	}
	return FormatDuration(n.Value.Int())
}

// calendarLength matches lengths in weeks, months and years, which depend on the calendar.
var calendarLength = regexp.MustCompile(`^ *([1-9][0-9]{0,3}) *(?:(w|weeks?)|(mo|months?)|(y|years?)) *$`)

func inMonths(n *Node) bool {
	parts := calendarLength.FindStringSubmatch(n.Value.Str)
	return parts != nil && parts[2] == ""
}

// windowLength reads the length of a window, which may be in weeks, months or years.
func (p *parser) windowLength(n *Node, c *relation.Calendar) int64 {
	parts := calendarLength.FindStringSubmatch(n.Value.Str)
	if parts == nil {
		return p.length(n)
	}
	if n.Parent.Member("time_zone") == nil {
		p.Invalid(n, `%q needs a "time_zone" in the same object, like "Europe/Berlin" or "UTC"`, n.Value.Str)
		return 0
	}
	count, _ := strconv.ParseInt(parts[1], 10, 64) // cannot fail: up to four digits
	switch {
	case parts[2] != "":
		c.Weeks = true
		return count * 7 * msPerDay
	case parts[4] != "":
		count *= 12
	}
	c.Months = true
	return count * dataflow.MonthMs
}
