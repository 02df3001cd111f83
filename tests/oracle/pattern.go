package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Pattern finds sequences of rows with the same key. It takes the place of groups.
type Pattern struct {
	By     []*Expr // fields
	Steps  []*PatternStep
	Within int64 // ms; 0 = none, which needs For
	For    int64 // ms; 0 = none
	Clear  *Expr // nil = no alarm

	// Before is the pattern before an edit, or nil. It applies to the rows with event times below Since.
	Before *Pattern
	Since  int64
}

// PatternStep takes Rows rows, or at least so many if it repeats.
type PatternStep struct {
	When    *Expr // nil = any row
	Rows    int
	Repeats bool
	Values  []Aggregate
}

// at returns the version of the pattern for the rows of an event time. A deadline at t has the version of t-1.
func (p *Pattern) at(t int64) *Pattern {
	if p.Before != nil && t < p.Since {
		return p.Before
	}
	return p
}

// span returns the time from the first row of an attempt to its deadline.
func (p *Pattern) span() int64 { return cmp.Or(p.For, p.Within) }

// values returns the values of all steps.
func (p *Pattern) values() (all []Aggregate) {
	for _, s := range p.Steps {
		all = append(all, s.Values...)
	}
	return all
}

// readsValues reports whether a condition depends on the values of steps.
func (p *Pattern) readsValues(e *Expr) bool {
	return e != nil && (slices.ContainsFunc(e.Args, p.readsValues) ||
		slices.ContainsFunc(p.values(), func(a Aggregate) bool { return a.Name == e.Text }))
}

// fieldsOf returns the fields of the rows that a condition reads.
func (p *Pattern) fieldsOf(e *Expr) (fields []*Expr) {
	switch {
	case e == nil:
		return nil
	case (e.Op == "field" || e.Op == "has") && !p.readsValues(e):
		return []*Expr{e}
	}
	for _, arg := range e.Args {
		fields = append(fields, p.fieldsOf(arg)...)
	}
	return fields
}

// members returns the names of the members of a match.
func (p *Pattern) members() (names []string) {
	for _, k := range p.By {
		names = append(names, k.Text)
	}
	for _, a := range p.values() {
		names = append(names, a.Name)
	}
	if p.Clear != nil {
		names = append(names, "state")
	}
	return names
}

func (p *Pattern) json() string {
	var steps []string
	for _, s := range p.Steps {
		steps = append(steps, s.json())
	}
	parts := []string{`"steps":[` + strings.Join(steps, ",") + "]"}
	if len(p.By) > 0 {
		parts = append(parts, `"by":`+operandsJSON(p.By))
	}
	if p.Within > 0 {
		parts = append(parts, `"within":`+duration(p.Within))
	}
	if p.For > 0 {
		parts = append(parts, `"for":`+duration(p.For))
	}
	if p.Clear != nil {
		parts = append(parts, `"clear":`+quote(p.Clear.String()))
	}
	return `"pattern":{` + strings.Join(parts, ",") + "}"
}

func (s *PatternStep) json() string {
	var parts, values []string
	if s.When != nil {
		parts = append(parts, `"when":`+quote(s.When.String()))
	}
	switch {
	case s.Repeats:
		parts = append(parts, fmt.Sprint(`"at_least":`, s.Rows))
	case s.Rows > 1:
		parts = append(parts, fmt.Sprint(`"times":`, s.Rows))
	}
	for _, a := range s.Values {
		values = append(values, a.json(false))
	}
	if values != nil {
		parts = append(parts, `"values":{`+strings.Join(values, ",")+"}")
	}
	return "{" + strings.Join(parts, ",") + "}"
}
