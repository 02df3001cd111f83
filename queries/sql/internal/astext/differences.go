package astext

import (
	"fmt"
	"slices"
	"strings"

	"leat/internal/suggest"
	"leat/queries/sql/sqltype"
)

// difference is an operation on a column whose result may be another one in Postgres.
type difference struct {
	origin    sqltype.Origin
	operation sqltype.Operations // a single one
	collated  bool               // the cause is the collation of the column, and not its type
	literal   string             // with unknownLabel
}

// unknownLabel is the operation of a difference in which an enum is compared with a literal that is not a label.
const unknownLabel sqltype.Operations = 0

// differences is a set with at most one operation and one unknown label for each column. It is immutable.
type differences []difference

// maxDifferences limits the warnings of a statement, and with that the work for each expression.
const maxDifferences = 8

func (list differences) with(others differences) differences {
	if len(list) == 0 {
		return others
	}
	for _, d := range others {
		known := slices.ContainsFunc(list, func(other difference) bool {
			return other.origin.Table == d.origin.Table && other.origin.Column == d.origin.Column &&
				(other.operation == unknownLabel) == (d.operation == unknownLabel)
		})
		if !known && len(list) < maxDifferences {
			list = append(slices.Clip(list), d)
		}
	}
	return list
}

// in returns the differences in the result of some operations on v, including those of v itself.
func (v value) in(operations sqltype.Operations) differences {
	var ofCollation sqltype.Operations
	if v.origin.Nondeterministic {
		ofCollation = sqltype.Ordering | sqltype.Equality | sqltype.Patterns
	} else if v.origin.Collation != "" {
		ofCollation = sqltype.Ordering
	}
	d := difference{origin: v.origin, operation: operations & v.origin.Differs}
	if v.typed {
		d.operation &^= sqltype.Ordering | sqltype.Equality
	}
	if d.operation == 0 {
		d.operation, d.collated = operations&ofCollation, true
	}
	if d.operation == 0 {
		return v.differences
	}
	d.operation &= -d.operation // the first of them
	return v.differences.with(differences{d})
}

// needsType reports whether the difference may go away if the plan knew the enum or the citext.
func (d difference) needsType() bool {
	return !d.collated && d.operation&(sqltype.Ordering|sqltype.Equality|sqltype.Patterns) != 0
}

// String returns the warning about the difference.
func (d difference) String() string {
	o := d.origin
	if d.operation == unknownLabel {
		if label, renamed := o.User.NewName(d.literal); renamed {
			return fmt.Sprintf("the label %q of the type %s, which column %q of %q has, has been renamed to %q; the old name "+
				"has the same position, but is not equal to it", d.literal, o.Declared, o.Column, o.Table, label)
		}
		return fmt.Sprintf("%q is not a label of the type %s, which column %q of %q has, so it is compared as plain text; %s",
			d.literal, o.Declared, o.Column, o.Table, labelAdvice(d.literal, o.User.Labels))
	}
	cause, remedy := "type "+o.Declared, "cast the column to text"
	if d.collated {
		cause, remedy = fmt.Sprintf("collation %q", o.Collation), `add COLLATE "C"`
	}
	effect, advice := "", "if that is intended, "+remedy
	switch d.operation {
	case sqltype.Ordering:
		effect = "it is sorted and compared by its bytes"
	case sqltype.Equality:
		effect = "two values are equal only if their bytes are"
	case sqltype.Literals, sqltype.Addresses:
		effect = "it equals a value only if that is spelled exactly as Postgres prints it"
	case sqltype.Patterns:
		effect = "patterns and searches match its exact characters"
	case sqltype.Bounds:
		effect = "lower() and upper() change the case of that text, and do not return bounds"
	case sqltype.Functions:
		effect = "functions and casts get that text"
	case sqltype.Conversion:
		effect, advice = "converting it to text adds no netmask", "concat() gives the same text in both"
	}
	return fmt.Sprintf("the result may differ from that of Postgres: column %q of %q has the %s, but is read as plain "+
		"text, so %s; %s", o.Column, o.Table, cause, effect, advice)
}

// labelAdvice lists the first labels of an enum, and names the one that a literal probably means.
func labelAdvice(literal string, labels []string) string {
	const most = 10
	if len(labels) == 0 {
		return "the type has no labels"
	}
	var quoted []string
	for _, label := range labels[:min(len(labels), most)] {
		quoted = append(quoted, fmt.Sprintf("%q", label))
	}
	if len(labels) > most {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(labels)-most))
	}
	return "the labels are " + strings.Join(quoted, ", ") + suggest.DidYouMean(literal, labels)
}
