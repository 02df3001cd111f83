package statecompat

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/operators/aggregates"
	"leat/queries/spec"
)

// Places says where the state of a stage has its values, once an edit has changed them. It is immutable.
type Places struct {
	Groups
	// Join has the joined rows, and Input the rows of the groups that the stage views, see Stage.ViewsGroups. Each is nil
	// until an edit changes its columns.
	Join  *Row `json:"join,omitempty"`
	Input *Row `json:"input,omitempty"`
	// SinceMs has the output fields that are computed from places that edits have added, with the latest Place.AddedMs.
	SinceMs map[string]int64 `json:"since_ms,omitempty"`
}

// IsZero reports whether p says nothing.
func (p *Places) IsZero() bool {
	return p.Columns == nil && p.Join == nil && p.Input == nil && p.SinceMs == nil
}

// Groups says where the groups have each aggregate. It is zero until an edit changes the aggregates, renames a key, or
// adds or removes the "having" of changes. Until then, each aggregate has the place of its position.
type Groups struct {
	// Columns names the columns that the grouped rows had at first. They remain the StatefulNode.Columns of the operator.
	Columns []string `json:"columns,omitempty"`
	// List is append-only. The place of a removed aggregate gets no more rows, and is not reused.
	List []Place `json:"list,omitempty"`
	// Aggregates has the index in List for each aggregate of the spec.
	Aggregates []int `json:"aggregates,omitempty"`
	// Marks means that the groups note which of their rows stand, with or without "having". MarkedSince is the
	// Place.Edit from which they do so, or 0 if they always have.
	Marks       bool `json:"marks,omitempty"`
	MarkedSince int  `json:"marked_since,omitempty"`
}

// Place is an accumulator in the stored groups.
type Place struct {
	aggregates.Place
	AddedMs int64 `json:"added_ms,omitempty"` // the time of the edit that has added it
	// Guard is set if the aggregate reads fields that rows lack which were waiting in a join during an edit. It is 1 + the
	// index of the place that counts these rows. That place has the positions of their Marks, see Cell.
	Guard int   `json:"guard,omitempty"`
	Marks []int `json:"marks,omitempty"`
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
	Marks   [][]int // for each of Calls, those of the rows that lack its fields; see Place
	Running bool
	// Withdraws means that the groups note which of their rows stand, only because they have a condition.
	Withdraws bool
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
	Arguments string // identifies the arguments and the filter, and for a window all conditions before it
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
	if old.Places == nil && g.equal(old) && g.Withdraws == old.Withdraws {
		return nil, ""
	}
	before := old.places()
	next := &Places{Groups: before.Groups}
	next.List, next.Aggregates = slices.Clone(before.List), make([]int, len(g.Calls))
	counter := Place{Place: aggregates.Place{Fn: "count", Edit: before.lastEdit() + 1}, AddedMs: nowMs}
	for _, parts := range g.wholes() {
		if g.keepPlaces(parts, old, before, next) {
			continue
		}
		if obstacle := g.addPlaces(parts, old, next, counter); obstacle != "" {
			return old.Places, obstacle
		}
	}
	if g.Withdraws && !old.Withdraws && !before.Marks {
		next.MarkedSince = counter.Edit
		if next.lastEdit() < counter.Edit { // only a place tells the groups from before the edit apart
			next.List = append(next.List, counter)
		}
	}
	next.Marks = before.Marks || g.Withdraws != old.Withdraws
	switch {
	case next.lastEdit() > aggregates.MaxEdits:
		return old.Places, fmt.Sprintf("adds aggregates more than %d times", aggregates.MaxEdits)
	case len(next.List) > max(maxPlaces, len(before.List)):
		return old.Places, fmt.Sprintf("gives the groups more than %d aggregates, including the removed ones", maxPlaces)
	}
	return next, ""
}

// HasInputsOf reports whether two groupings have the same keys, and aggregates with the same arguments.
func (g *Grouping) HasInputsOf(old *Grouping) bool {
	sameArguments := func(a, b Call) bool { return a.Arguments == b.Arguments }
	return slices.Equal(g.Keys, old.Keys) && slices.EqualFunc(g.Calls, old.Calls, sameArguments)
}

// equal reports whether two groupings have the same keys and aggregates, with the same names.
func (g *Grouping) equal(other *Grouping) bool {
	return slices.Equal(g.Keys, other.Keys) && slices.Equal(g.Columns, other.Columns) && slices.Equal(g.Calls, other.Calls)
}

// addPlaces gives the parts of a new aggregate their places in next, or returns why it cannot. counter is a place for
// a count that the edit adds.
func (g *Grouping) addPlaces(parts []int, old *Grouping, next *Places, counter Place) (obstacle string) {
	for _, i := range parts {
		switch c := &g.Calls[i]; {
		case c.Implied:
			return "needs a value that the groups have not stored"
		case old.LacksTimes && !aggregates.Named(c.Fn).InAnyOrder:
			return "needs the order of rows, which the join has not stored"
		}
		counter.Marks = append(counter.Marks, g.Marks[i]...)
	}
	guard := 0
	if counter.Marks != nil && !g.Running {
		counter.Marks = slices.Compact(slices.Sorted(slices.Values(counter.Marks)))
		isSame := func(p Place) bool { return p.Edit == counter.Edit && slices.Equal(p.Marks, counter.Marks) }
		if !slices.ContainsFunc(next.List, isSame) {
			next.List = append(next.List, counter)
		}
		guard = 1 + slices.IndexFunc(next.List, isSame)
	}
	for _, i := range parts {
		place := Place{Place: g.Calls[i].Place, AddedMs: counter.AddedMs, Guard: guard}
		place.Edit = counter.Edit
		next.Aggregates[i], next.List = len(next.List), append(next.List, place)
	}
	return ""
}

// places is like g.Places, but never nil.
func (g *Grouping) places() *Places {
	if g.Places != nil {
		return g.Places
	}
	p := &Places{Groups: Groups{Columns: g.Columns}}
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
	if next.Places == nil || s.next.Obstacle != "" {
		return s.ofStreamStep()
	}
	c := s.ofSelect()
	if c.State != Kept {
		return c
	}
	c.Effect = keepsValues
	if e.Member == "aggregate" && !slices.ContainsFunc(next.Calls, func(c Call) bool { return mayConcern(e, c.Name) }) {
		c.Effect = "removes the field"
	}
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

// addsPlaces reports whether s has an aggregate in a place that old lacks.
func (s *Stage) addsPlaces(old *Stage) bool {
	if s.Groups == nil || old.Groups == nil {
		return false
	}
	stored := len(old.Groups.places().List)
	return slices.ContainsFunc(s.Groups.places().Aggregates, func(place int) bool { return place >= stored })
}

// noteNewPlaces marks the changes that give aggregates new places indirectly, as a filter before a window does.
func (list Changes) noteNewPlaces(old, next *Plan) {
	keepsPlaces := func(a, b *Stage) bool { return !b.addsPlaces(a) }
	if slices.EqualFunc(old.Stages, next.Stages, keepsPlaces) {
		return
	}
	for i := range list {
		if c := &list[i]; c.exactness == inexact && c.Effect == fromNowOn {
			c.Reshapes = true
			c.Effect += "; the aggregates that it affects are null for the groups that already have rows in their window"
		}
	}
}

// mayConcern reports whether an edit may be that of the aggregate with the given name.
func mayConcern(e spec.Edit, name string) bool {
	isNamed := e.At != nil && e.At.Parent.Name == e.Member && e.At.Parent.Kind == codecs.Object
	return e.Member != "group_by" && (!isNamed || e.At.Name == name)
}
