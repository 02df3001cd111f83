package expr

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr/functions"
)

// AggregateLike is a call such as sum(x) that is written like an aggregate, but is a function of the array x.
type AggregateLike struct {
	Text   string
	Fields []codecs.Path // the argument is the value of one of these, or no array
}

// AggregateLikes returns the calls in an expression that look like aggregates, unless their arguments are known to be
// arrays. e may be nil.
func (e *Expr) AggregateLikes() (found []AggregateLike) {
	if e == nil {
		return nil
	}
	if e.op == opEach && slices.Contains(aggregateNames, e.call.Name) && e.body.op == opField && e.body.name == "#" {
		if fields, ok := e.args[0].alternatives(); ok && fields != nil {
			found = append(found, AggregateLike{Text: e.call.Name + "(" + e.args[0].String() + ")", Fields: fields})
		}
	}
	for _, a := range e.args {
		found = append(found, a.AggregateLikes()...)
	}
	return found
}

// alternatives returns the fields of unknown kind whose value an expression may have. ok is false if it can be an array
// in another way.
func (e *Expr) alternatives() (fields []codecs.Path, ok bool) {
	choices := e.args
	switch {
	case e.kinds&functions.KindArray == 0:
		return nil, true
	case e.op == opField:
		return []codecs.Path{e.path}, e.kinds&KindNumber != 0
	case e.op == opIf:
		choices = e.args[1:]
	case e.op != opCoalesce:
		return nil, false
	}
	for _, choice := range choices {
		more, ok := choice.alternatives()
		if !ok {
			return nil, false
		}
		fields = append(fields, more...)
	}
	return fields, true
}
