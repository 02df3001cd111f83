package tablechange

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/spec"
)

// The values of an enum are strings in the records. So a query that compares a column with 'paid' would lose those rows
// when the value is renamed. A string in a query is taken for a label if the query reads a column with that label, by
// itself or through other queries. That may stop a query whose string means something else.

// LabelUse says which labels a query may name.
type LabelUse struct {
	Strings []string // its string constants
	// Since is the spec.LabelChange.SchemaVersion of the last change before these were written; 0 if there was none.
	Since uint64
	// Paths returns the fields of the table that the query depends on. It is only called if it names a changed label.
	Paths func() []codecs.Path
}

// CompareLabels adds the changes of the labels that a query names.
func (c *Change) CompareLabels(use LabelUse, now *spec.SourceTable) {
	if len(now.LabelChanges) == 0 {
		return
	}
	if use.Since > now.LabelChanges[len(now.LabelChanges)-1].SchemaVersion { // the topic has been created again
		use.Since = 0
	}
	for _, l := range netChanges(now.LabelChanges, use.Since) {
		isNamed := func(text string) bool { return hasLabel(text, l.From) }
		isRead := func(path codecs.Path) bool {
			steps := path.Steps()
			return len(steps) == 0 || steps[0].Member == l.Column || slices.Contains(now.OtherNames(l.Column), steps[0].Member)
		}
		if !slices.ContainsFunc(use.Strings, isNamed) || !slices.ContainsFunc(use.Paths(), isRead) {
			continue
		}
		if l.Removed {
			c.add(Relabeled, "column %s of table %s no longer has the value %q", columnText(l.Column), now.Name, l.From)
		} else {
			c.add(Relabeled, "the value %q of column %s of table %s has been renamed to %q", l.From, columnText(l.Column),
				now.Name, l.To)
		}
	}
}

// netChanges returns what the changes after a version amount to. It leaves out those that have been undone.
func netChanges(all []spec.LabelChange, since uint64) (net []spec.LabelChange) {
	for _, l := range all {
		if l.SchemaVersion <= since {
			continue
		}
		returns := l.From == l.To && !l.Removed
		i := slices.IndexFunc(net, func(earlier spec.LabelChange) bool {
			return earlier.Column == l.Column && earlier.To == l.From && earlier.SchemaVersion < l.SchemaVersion &&
				earlier.Removed == returns
		})
		if i < 0 {
			net = append(net, l)
		} else {
			l.From = net[i].From
			net[i] = l
		}
	}
	return slices.DeleteFunc(net, func(l spec.LabelChange) bool { return l.From == l.To && !l.Removed })
}

// hasLabel reports whether a string is a label, or has it as an element, as '{open,paid}' and 'open|paid' do.
func hasLabel(text, label string) bool {
	const delimiters = `{}()[],|"%^$`
	if label == "" {
		return text == ""
	}
	for from := 0; ; from++ {
		at := strings.Index(text[from:], label)
		if at < 0 {
			return false
		}
		from += at
		before, after := strings.TrimRight(text[:from], " "), strings.TrimLeft(text[from+len(label):], " ")
		if (before == "" || strings.Contains(delimiters, before[len(before)-1:])) &&
			(after == "" || strings.Contains(delimiters, after[:1])) {
			return true
		}
	}
}
