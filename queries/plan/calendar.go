package plan

import (
	"cmp"
	"time"

	"leat/dataflow"
	"leat/queries/plan/relation"
	"leat/queries/spec"
)

const hourMs = 60 * 60 * 1000

// calendarOperator returns the calendar for windows that start every everyMs, nil if c is nil. Windows that start at
// least once an hour all have the same length.
func calendarOperator(c *relation.Calendar, everyMs int64) *dataflow.Calendar {
	if c == nil {
		return nil
	}
	config := dataflow.CalendarConfig{Zone: cmp.Or(c.Zone, time.UTC), OffsetMs: c.OffsetMs, Months: c.Months}
	if everyMs <= hourMs {
		config.StepMs = everyMs
	}
	if c.Weeks {
		config.OffsetMs += 4 * 24 * hourMs // 5 January 1970 was a Monday
	}
	return dataflow.NewCalendar(config)
}

// calendarText describes windows that are aligned with a calendar.
func calendarText(c *relation.Calendar) string {
	text := "tumbling " + c.Size
	if c.Every != "" {
		text = "hopping " + c.Size + " every " + c.Every
	}
	if c.Zone != nil {
		text += " in " + c.Zone.String()
	}
	if c.OffsetMs > 0 {
		text += ", " + spec.FormatDuration(c.OffsetMs) + " later"
	}
	return text
}

// calendarDetail adds the description of such windows to the JSON of a plan.
func calendarDetail(c *relation.Calendar, detail map[string]any) {
	detail["size"] = c.Size
	if c.Every != "" {
		detail["every"] = c.Every
	}
	if c.Zone != nil {
		detail["time_zone"] = c.Zone.String()
	}
	if c.OffsetMs > 0 {
		detail["offset_ms"] = c.OffsetMs
	}
}
