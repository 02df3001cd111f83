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
	// Paths returns the fields of the table that the query depends on. With streams, it returns only those that it reads
	// in all records. It is only called if the query names a changed label.
	Paths func(streams bool) []codecs.Path
}

// names reports whether the query names the former label of a change, and reads its column.
func (use LabelUse) names(l spec.LabelChange, now *spec.SourceTable, streams bool) bool {
	isRead := func(path codecs.Path) bool {
		steps := path.Steps()
		return len(steps) == 0 || steps[0].Member == l.Column || slices.Contains(now.OtherNames(l.Column), steps[0].Member)
	}
	return anyHasLabel(use.Strings, l.From) && slices.ContainsFunc(use.Paths(streams), isRead)
}

// CompareLabels adds the changes of the labels that a query names.
func (c *Change) CompareLabels(use LabelUse, now *spec.SourceTable) {
	c.compareLabels(use, now, func(spec.LabelChange) bool { return true })
}

// CompareKeptLabels is like CompareLabels, but leaves out the changes to which a new spec has been adapted. That is so
// if its strings lack the former label, or have the new one too.
func (c *Change) CompareKeptLabels(use LabelUse, now *spec.SourceTable, next []string) {
	c.compareLabels(use, now, func(l spec.LabelChange) bool {
		return anyHasLabel(next, l.From) && (l.Removed || !anyHasLabel(next, l.To))
	})
}

func (c *Change) compareLabels(use LabelUse, now *spec.SourceTable, counts func(spec.LabelChange) bool) {
	if len(now.LabelChanges) == 0 {
		return
	}
	if use.Since > now.LabelChanges[len(now.LabelChanges)-1].SchemaVersion { // the topic has been created again
		use.Since = 0
	}
	net := netChanges(now.LabelChanges, use.Since)
	for _, l := range net {
		switch {
		case !counts(l) || !use.names(l, now, false):
		case l.Removed:
			c.add(Relabeled, "column %s of table %s no longer has the value %q", columnText(l.Column), now.Name, l.From)
		default:
			c.add(Relabeled, "the value %q of column %s of table %s has been renamed to %q", l.From, columnText(l.Column),
				now.Name, l.To)
		}
	}
	for _, l := range now.LabelChanges {
		if l.SchemaVersion <= use.Since || l.From == l.To || !counts(l) || !use.names(l, now, true) {
			continue
		}
		c.MixesLabels = true
		remains := func(n spec.LabelChange) bool { return n.Column == l.Column && n.From == l.From }
		if !slices.ContainsFunc(net, remains) {
			c.add(Relabeled, "some records have the value %q of column %s of table %s as %q", l.From, columnText(l.Column),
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

func anyHasLabel(texts []string, label string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return hasLabel(text, label) })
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
