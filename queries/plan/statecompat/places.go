package statecompat

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"leat/codecs"
	"leat/operators/aggregates"
	"leat/queries/plan/explain"
	"leat/queries/spec"
)

// Places says where the state of a stage has each aggregate, once an edit has changed the aggregates or renamed a key.
// It is immutable. Until that edit, each aggregate has the place of its position.
type Places struct {
	// Columns names the columns that the grouped rows had at first. They remain the StatefulNode.Columns of the operator.
	Columns []string `json:"columns"`
	// List is append-only. The place of a removed aggregate gets no more rows, and is not reused.
	List []Place `json:"list"`
	// Aggregates has the index in List for each aggregate of the spec.
	Aggregates []int `json:"aggregates"`
	// SinceMs has the output fields that are computed from places that edits have added, with the latest Place.AddedMs.
	SinceMs map[string]int64 `json:"since_ms,omitempty"`
}

// Place is an accumulator in the stored groups.
type Place struct {
	aggregates.Place
	AddedMs int64 `json:"added_ms,omitempty"` // the time of the edit that has added it
}

// maxPlaces limits what the removed aggregates of a query can add to each of its groups.
const maxPlaces = 256

// IsAdded reports whether an aggregate has a place that an edit has added. p may be nil.
func (p *Places) IsAdded(aggregate int) bool {
	return p != nil && aggregate < len(p.Aggregates) && p.List[p.Aggregates[aggregate]].Edit > 0
}

// Function returns the function of an aggregate's place, or "" if there is no such aggregate.
func (p *Places) Function(aggregate int) string {
	if aggregate >= len(p.Aggregates) {
		return ""
	}
	return p.List[p.Aggregates[aggregate]].Fn
}

// Grouping describes the groups of a stage.
type Grouping struct {
	Columns []string // the names of the grouped rows
	Keys    []string // identify the expressions of the keys
	Calls   []Call
	Outputs map[string][]int // for each output field of the stage, the calls that it is computed from
	Window  string           // describes it
	Running bool
	// LacksTimes means that a join before the groups has dropped the order and the event times of the rows that it
	// stores, because no aggregate needed them.
	LacksTimes bool
	Places     *Places // nil if each call has the place of its position
}

// Call is an aggregate of a Grouping.
type Call struct {
	aggregates.Place
	Name      string
	Function  string // as the spec or the planner of SQL names it
	Arguments string // identifies the arguments and the filter
	// Widened means that Function is the sum for bigint. A query whose column was once narrower keeps the plain sum.
	Widened bool
	Whole   int  // see relation.Call
	Implied bool // likewise
}

// continues reports whether c can go on with the accumulator of a call before the edit.
func (c *Call) continues(old *Call) bool {
	return c.Arguments == old.Arguments &&
		(c.Function == old.Function && c.Place == old.Place || c.Widened && old.Function == "sum")
}

// PlacesAfter returns the places of g after an edit at nowMs. old describes the groups before it. If g cannot continue
// with their state, obstacle is the Change.Effect that says why, and the places are those of old.
func (g *Grouping) PlacesAfter(old *Grouping, nowMs int64) (_ *Places, obstacle string) {
	if !slices.Equal(g.Keys, old.Keys) {
		return old.Places, "changes the keys of the groups"
	}
	if old.Places == nil && slices.Equal(g.Columns, old.Columns) && slices.Equal(g.Calls, old.Calls) {
		return nil, ""
	}
	before := old.places()
	next := &Places{Columns: before.Columns, List: slices.Clone(before.List), Aggregates: make([]int, len(g.Calls))}
	edit := before.lastEdit() + 1
	for _, parts := range g.wholes() {
		if g.keepPlaces(parts, old, before, next) {
			continue
		}
		for _, i := range parts {
			c := &g.Calls[i]
			switch {
			case c.Implied:
				return old.Places, "needs a value that the groups have not stored"
			case old.LacksTimes && !aggregates.Named(c.Fn).InAnyOrder:
				return old.Places, "needs the order of rows, which the join has not stored"
			}
			place := Place{c.Place, nowMs}
			place.Edit = edit
			next.Aggregates[i], next.List = len(next.List), append(next.List, place)
		}
	}
	switch {
	case next.lastEdit() > aggregates.MaxEdits:
		return old.Places, fmt.Sprintf("adds aggregates more than %d times", aggregates.MaxEdits)
	case len(next.List) > max(maxPlaces, len(before.List)):
		return old.Places, fmt.Sprintf("gives the groups more than %d aggregates, including the removed ones", maxPlaces)
	}
	next.SinceMs = g.sinceMs(next)
	return next, ""
}

// places is like g.Places, but never nil.
func (g *Grouping) places() *Places {
	if g.Places != nil {
		return g.Places
	}
	p := &Places{Columns: g.Columns}
	for i := range g.Calls {
		p.List, p.Aggregates = append(p.List, Place{Place: g.Calls[i].Place}), append(p.Aggregates, i)
	}
	return p
}

func (p *Places) lastEdit() int {
	if len(p.List) == 0 {
		return 0
	}
	return p.List[len(p.List)-1].Edit
}

// wholes groups the indexes of the calls by the aggregate in the query that they implement.
func (g *Grouping) wholes() (all [][]int) {
	for i, c := range g.Calls {
		at := slices.IndexFunc(all, func(parts []int) bool { return c.Whole != 0 && g.Calls[parts[0]].Whole == c.Whole })
		if at < 0 {
			at, all = len(all), append(all, nil)
		}
		all[at] = append(all[at], i)
	}
	return all
}

// keepPlaces gives the parts of an aggregate the places of equal calls of old, and reports whether it could. All parts
// must have got the same rows, or an average would divide an old sum by a new count. So their places must be of one
// edit. The earliest one is taken, which is the one that an unchanged aggregate has.
func (g *Grouping) keepPlaces(parts []int, old *Grouping, before, next *Places) bool {
	for edit := range before.lastEdit() + 1 {
		found := 0
		for _, i := range parts {
			for k, place := range before.Aggregates {
				if before.List[place].Edit == edit && g.Calls[i].continues(&old.Calls[k]) {
					next.Aggregates[i] = place
					found++
					break
				}
			}
		}
		if found == len(parts) {
			return true
		}
	}
	return false
}

// sinceMs returns Places.SinceMs for the other fields of p.
func (g *Grouping) sinceMs(p *Places) map[string]int64 {
	since := map[string]int64{}
	for name, calls := range g.Outputs {
		for _, i := range calls {
			if p.IsAdded(i) {
				since[name] = max(since[name], p.List[p.Aggregates[i]].AddedMs)
			}
		}
	}
	return since
}

// ofGroups judges the edit of aggregates or keys. e is zero for SQL.
func (s stageEdit) ofGroups(e spec.Edit) Change {
	old, next := s.before.Groups, s.after.Groups
	if c := s.ofStream(); c.State != Kept {
		return c
	}
	if old == nil || next == nil {
		return needsRebuild("changes what the state means")
	}
	if _, obstacle := next.PlacesAfter(old, 0); obstacle != "" {
		return needsRebuild(obstacle)
	}
	if next.Places == nil {
		return s.ofStreamStep()
	}
	c := s.ofSelect()
	if c.State != Kept {
		return c
	}
	c.NeedsFeature, c.Effect = true, "keeps the values so far"
	stored := len(old.places().List)
	for i, place := range next.Places.Aggregates {
		switch {
		case place < stored, !mayConcern(e, next.Calls[i].Name):
		case next.Running:
			c.Effect = "counts from now on"
		default:
			c.Effect = "is null for the groups that already have rows in their window"
		}
	}
	return c
}

// mayConcern reports whether an edit may be that of the aggregate with the given name.
func mayConcern(e spec.Edit, name string) bool {
	isNamed := e.At != nil && e.At.Parent.Name == e.Member && e.At.Parent.Kind == codecs.Object
	return e.Member != "group_by" && (!isNamed || e.At.Name == name)
}

// windowStep is the ID of the step that aggregates the rows of the last stage.
const windowStep = "window"

// sameWindow reports whether the windowStep of the stage differs at most in its keys and aggregates.
func (s stageEdit) sameWindow() bool {
	window := func(of *Stage) (n explain.Node) {
		if at := slices.IndexFunc(of.Steps, func(n explain.Node) bool { return n.ID == windowStep }); at >= 0 {
			n = of.Steps[at]
		}
		n.Text, n.Detail = of.Groups.Window, maps.Clone(n.Detail)
		for _, name := range []string{"aggregates", "group_by", "keys"} {
			delete(n.Detail, name)
		}
		return n
	}
	return reflect.DeepEqual(window(s.before), window(s.after))
}
