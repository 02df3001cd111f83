package cli

import (
	"fmt"
	"strings"

	"leat/client"
	"leat/internal/howto"
)

// AssessmentLines describes what a change of a query keeps, loses and repeats.
func AssessmentLines(a *client.Assessment) (lines []string) {
	words := strings.NewReplacer("needs_rebuild", "not kept")
	if a.Method != "none" {
		lines = append(lines, "method: "+a.Method)
	}
	for _, c := range a.Changes {
		lines = append(lines, fmt.Sprintf("%s: %s: %s", words.Replace(c.State), c.At, c.Effect))
	}
	for _, d := range a.Dependents {
		lines = append(lines, fmt.Sprintf("%s: dependent query %s", words.Replace(d.State), d.Query))
	}
	add := func(label string, texts []string) {
		for _, text := range texts {
			lines = append(lines, label+": "+howto.Commands(text))
		}
	}
	add("loses", a.Loses)
	add("repeats", a.Repeats)
	if a.Unchecked != "" {
		add("not checked", []string{a.Unchecked})
	}
	if a.Refusal != nil {
		add("would be refused", []string{a.Refusal.Message})
	}
	return lines
}
