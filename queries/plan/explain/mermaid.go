package explain

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Mermaid returns a plan as a flow chart in the Mermaid language.
func Mermaid(nodes []Node) string {
	var b strings.Builder
	b.WriteString("flowchart LR\n")
	for _, n := range nodes {
		label := mermaidText(n.Kind + ": " + n.Text)
		if n.Figures != nil {
			label += "<br/>" + n.Figures.Summary()
		}
		fmt.Fprintf(&b, "  %s[\"%s\"]\n", mermaidID(n.ID), label)
		for _, input := range n.Inputs {
			fmt.Fprintf(&b, "  %s --> %s\n", mermaidID(input), mermaidID(n.ID))
		}
	}
	return b.String()
}

// mermaidID escapes the characters of a node ID that Mermaid would read as syntax.
func mermaidID(id string) string {
	var b strings.Builder
	for _, r := range id {
		if r == '_' || r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, "_%x_", r)
		}
	}
	return b.String()
}

// mermaidText escapes text for a quoted label: characters that could end the label or be read as markup become
// character codes.
func mermaidText(text string) string {
	var b strings.Builder
	for _, r := range text {
		if strings.ContainsRune("\"#<>&;\\`", r) || r < ' ' {
			fmt.Fprintf(&b, "#%d;", r)
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}
