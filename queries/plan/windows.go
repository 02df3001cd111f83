package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"leat/dataflow"
	"leat/operators/windows"
	"leat/queries/relation"
	"leat/queries/spec"
)

const hourMs = 60 * 60 * 1000

// calendarOperator returns the calendar for windows that start every everyMs, or nil if c is nil. Windows that start at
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

// calendarDetail adds the settings of calendar windows to the detail of a plan node.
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

// sizeAndSlide returns the size of tumbling or hopping windows, and the time between their starts.
func sizeAndSlide(w *relation.Window) (size, every int64) {
	if w.HoppingMs > 0 {
		return w.HoppingMs, w.EveryMs
	}
	return w.TumblingMs, w.TumblingMs
}

// isSession reports whether a group ends after a gap, which is true of session windows and of running groups.
func isSession(w *relation.Window) bool { return w.SessionMs > 0 || w.Running }

// assignWindows adds the operator that assigns rows to tumbling or hopping windows, and returns their calendar.
func (b *builder) assignWindows(w *relation.Window) *dataflow.Calendar {
	size, every := sizeAndSlide(w)
	calendar := calendarOperator(w.Calendar, every)
	switch {
	case calendar != nil:
		b.add("window", windowText(w), windows.NewHopping(calendar, size, every))
	case every == size:
		b.add("window", fmt.Sprintf("tumbling %d ms", size), windows.NewTumbling(size))
	default:
		b.add("window", fmt.Sprintf("hopping %d ms every %d ms", size, every), windows.NewHopping(nil, size, every))
	}
	return calendar
}

// windowText returns the type and the size of the windows.
func windowText(w *relation.Window) string {
	switch {
	case w.Endless():
		return "running groups"
	case w.Running:
		return "running groups, each until it has no row for " + spec.FormatDuration(w.TTLMs)
	case w.SessionMs > 0:
		return "session " + spec.FormatDuration(w.SessionMs)
	case w.Calendar != nil:
		return calendarText(w.Calendar)
	}
	size, every := sizeAndSlide(w)
	if every == size {
		return "tumbling " + spec.FormatDuration(size)
	}
	return "hopping " + spec.FormatDuration(size) + " every " + spec.FormatDuration(every)
}

// inheritsZone reports whether a query has windows in the time zone of its input, where they used to be in UTC.
func inheritsZone(q *Query) bool {
	if q.Statement != nil {
		return q.Statement.InheritsZone
	}
	inherits := func(c *relation.Calendar) bool { return c != nil && c.Inherited }
	return slices.ContainsFunc(q.Tree(), func(stage *relation.Node) bool {
		return slices.ContainsFunc(stage.Chain(), func(n *relation.Node) bool {
			switch op := n.Op.(type) {
			case relation.Aggregate:
				return inherits(op.Window.Calendar)
			case relation.Windows:
				return inherits(op.Window.Calendar)
			case relation.Join:
				return inherits(op.Calendar)
			}
			return false
		})
	})
}
