package spec

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/relation"
)

// calendar reads "time_zone" and "offset" of windows over some sources; nil if the windows are aligned with the epoch.
func (p *parser) calendar(n *Node, sources []Source) *relation.Calendar {
	zone, offset := n.Member("time_zone"), n.Member("offset")
	c := &relation.Calendar{Zone: p.zone(zone), OffsetMs: p.duration(offset)}
	if every := cmp.Or(n.Member("every"), n.Member("tumbling")); zone == nil && every != nil {
		c.Zone = p.inheritedZone(every, sources)
		c.Inherited = c.Zone != nil
	}
	if zone == nil && offset == nil && !c.Inherited {
		return nil
	}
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

// inheritedZone returns the time zone of the sources if windows begin days apart, and otherwise nil.
func (p *parser) inheritedZone(every *Node, sources []Source) *time.Location {
	zones, isCalendar := map[string]*time.Location{}, calendarLength.MatchString(every.Value.Str)
	addZones(zones, sources, map[*Query]bool{})
	if len(zones) == 0 || !isCalendar && !relation.BeginsAtMidnight(p.length(every)) {
		return nil
	}
	names := slices.Sorted(maps.Keys(zones))
	if len(names) > 1 {
		p.Invalid(every, `the sources have the time zones %s: say in which one the windows begin, by adding "time_zone": `+
			`%q beside %q`, QuotedList(names), names[0], every.Name)
	}
	if zones[names[0]] == time.UTC && !isCalendar {
		return nil
	}
	return zones[names[0]]
}

// addZones collects the time zones of the sources that give rows their event times. Rows that have passed through
// calendar windows have the zone of these.
func addZones(zones map[string]*time.Location, sources []Source, seen map[*Query]bool) {
	for i, s := range sources {
		if i > 0 && s.Table != nil {
			continue
		}
		if zone := s.Instants.Zone; zone != nil && (s.Writer == nil || zone != time.UTC) { // UTC may be a writer's default
			zones[zone.String()] = zone
		}
		for _, from := range s.From {
			if w := from.Window; w != nil && w.Calendar != nil && w.Calendar.Zone != nil {
				zones[w.Calendar.Zone.String()] = w.Calendar.Zone
			} else if !seen[from] {
				seen[from] = true
				addZones(zones, from.Sources, seen)
			}
		}
	}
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
	if n.Parent.Member("time_zone") == nil && (c == nil || !c.Inherited) {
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
