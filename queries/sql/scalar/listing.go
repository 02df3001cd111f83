package scalar

import "strings"

// Listed describes a function for people who write statements.
type Listed struct {
	Name      string
	Arguments string // of its first form, such as "(text, integer [, integer])"
	Doc       string // in Markdown
}

// documented returns the sections of the manual.
func documented() []section {
	return append(sections(), section{"Rows", setFunctions()}, section{"Aggregates", aggregateFunctions})
}

// List returns each function and aggregate of the manual once. It leaves out operators.
func List() (all []Listed) {
	seen, doc := map[string]bool{}, ""
	for _, s := range documented() {
		for _, f := range s.functions {
			if f.internal {
				continue
			}
			if f.doc != "" {
				doc = f.doc
			}
			f.each = "" // the arguments keep the placeholder T
			for name := range strings.FieldsSeq(f.name) {
				if rest, called := strings.CutPrefix(f.signatures()[0].text(name), name+"("); called && !seen[name] {
					seen[name] = true
					all = append(all, Listed{name, "(" + rest, doc})
				}
			}
		}
	}
	return all
}
