package relation

import "time"

// Window says which rows with the same keys form a group, or are ranked together.
type Window struct {
	TumblingMs int64     // > 0, or 0 for others
	HoppingMs  int64     // > 0 for hopping windows: their length
	EveryMs    int64     // time between the starts of hopping windows: 1 to HoppingMs
	SessionMs  int64     // > 0 for session windows: the gap. A late row may merge two sessions.
	Calendar   *Calendar // aligns tumbling and hopping windows; nil = aligned with the epoch in UTC
	Running    bool      // groups have no windows
	TTLMs      int64     // running groups: time after its last row at which a group ends; 0 = never
}

// Calendar aligns windows with local time. If Months is set, a month counts as dataflow.MonthMs in TumblingMs,
// HoppingMs and EveryMs.
type Calendar struct {
	Zone     *time.Location // nil = UTC
	OffsetMs int64          // shifts the starts of windows to a later time
	Months   bool           // lengths are in months
	Weeks    bool           // windows begin on Mondays
	// Inherited means that Zone is that of the input, because the windows name none.
	Inherited bool
	// Size and Every are the lengths as written in the query. Every is "" for tumbling windows.
	Size, Every string
}

// BeginsAtMidnight reports whether windows that begin everyMs apart are windows of days, which inherit a time zone.
func BeginsAtMidnight(everyMs int64) bool {
	return everyMs > 0 && everyMs%(24*time.Hour).Milliseconds() == 0
}

// The members that rows with windows have.
const (
	WindowStart = "window_start"
	WindowEnd   = "window_end"
)

// Bounds are the columns with the start and the end of a window.
type Bounds struct{ Start, End Column }

// NewBounds returns bounds with new IDs.
func NewBounds() Bounds { return Bounds{NewColumn(WindowStart), NewColumn(WindowEnd)} }

// Endless reports whether groups never end. w may be nil.
func (w *Window) Endless() bool { return w != nil && w.Running && w.TTLMs == 0 }

// Fixed reports whether the windows are tumbling or hopping ones. w may be nil.
func (w *Window) Fixed() bool { return w != nil && !w.Running && w.SessionMs == 0 }

// LongestMs returns an upper bound on the length of a window, or of a session with a single row.
func (w *Window) LongestMs() int64 {
	longest := max(w.TumblingMs, w.HoppingMs, w.SessionMs)
	if w.Calendar != nil {
		longest += (48 * time.Hour).Milliseconds() // a window is longer when clocks are set back
	}
	return longest
}

// Windows makes a row for each window that contains a row of a stream. A TopN then ranks them.
type Windows struct {
	Window *Window
	Bounds
}

func (Windows) facts() Facts { return Facts{} }

func (w Windows) derive(inputs []*Node) Properties {
	instants := inputs[0].instants()
	instants.anyFields = true
	p := inputs[0].adding(w.Start.with(instants), w.End.with(instants))
	p.OneRow = false
	return p
}
