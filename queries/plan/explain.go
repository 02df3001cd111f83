package plan

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"leat/codecs"
	"leat/queries/results/output"
	"leat/queries/spec"
)

// String returns a readable description of the plan, one line per step, in the order of processing. The text is the
// same for equal plans.
func (p *Plan) String() string {
	var b strings.Builder
	line := func(indent int, format string, args ...any) {
		b.WriteString(strings.Repeat("  ", indent))
		fmt.Fprintf(&b, format, args...)
		b.WriteByte('\n')
	}
	figures := func(indent int, ids ...string) {
		for _, text := range p.figureLines(ids...) {
			line(indent+1, "%s", text)
		}
	}
	line(0, "query %s", p.Name)
	for _, s := range p.stages {
		indent := 1
		if !s.Final {
			line(1, "stage %s", s.Name)
			indent = 2
		}
		var ids []string // of the nodes whose figures follow
		for _, step := range s.steps {
			for _, n := range s.nodesOf(step) {
				ids = append(ids, n.ID)
			}
			lines := step.text(s)
			for i, text := range lines {
				line(indent+min(i, 1), "%s", text)
			}
			if lines != nil {
				figures(indent, ids...)
				ids = nil
			}
		}
	}
	if p.MaxStateBytes > 0 {
		line(1, "keep at most %d bytes of state in memory", p.MaxStateBytes)
	}
	if p.MaxDiskBytes > 0 {
		line(1, "fail beyond %d bytes of state on disk", p.MaxDiskBytes)
	}
	if p.StopOnError {
		line(1, "stop at the first row that fails")
	}
	for _, s := range p.Sinks {
		line(1, "%s", s.Text())
		figures(1, SinkStep(s.Log))
	}
	return b.String()
}

// memberText quotes the name of a member if it could be taken for something else.
func memberText(name string) string {
	if path := codecs.MemberPath(name).String(); path == name {
		return name
	}
	return strconv.Quote(name)
}

func (p *stage) closeText() string {
	lateness := p.Sources[0].AllowedLateness
	if lateness == 0 {
		return "by the watermark"
	}
	return spec.FormatDuration(lateness) + " behind the watermark"
}

// stepResults is the ID of the last step.
const stepResults = "results"

// SinkStep is the step that copies a log of the query. The graph does not have it.
func SinkStep(of output.Log) string { return "sink_" + string(of) }

// planNode is one step of a plan in its JSON form.
type planNode struct {
	ID     string         `json:"id"`
	Stage  string         `json:"stage,omitempty"` // absent for the steps of the query itself
	Kind   string         `json:"kind"`
	Text   string         `json:"text"`
	Inputs []string       `json:"inputs"`
	Detail map[string]any `json:"detail,omitempty"` // encoding/json sorts the members
	*Figures

	stages []string // the last nodes of the stages that it reads, which replace Inputs
}

// nodes returns the steps of the plan, each after its inputs.
func (p *Plan) nodes() []planNode {
	nodes := p.stepNodes()
	for _, s := range p.Sinks {
		nodes = append(nodes, planNode{
			ID: SinkStep(s.Log), Kind: "sink", Text: s.Text(), Inputs: []string{stepResults}, Detail: s.Detail(),
		})
	}
	for i := range nodes {
		nodes[i].Figures = p.figuresOf(nodes[i].ID)
	}
	return nodes
}

// JSON returns the plan as {"name", "nodes": [{"id", "kind", "text", "inputs", "detail"}]}, each node after its inputs.
// The bytes are the same for equal plans.
func (p *Plan) JSON() []byte {
	text, _ := codecs.MarshalJSON(struct {
		Name  string     `json:"name"`
		Nodes []planNode `json:"nodes"`
	}{p.Name, p.nodes()}) // strings, integers and maps of them can always be encoded
	return text
}

// Mermaid returns the plan as a flow chart in the Mermaid language.
func (p *Plan) Mermaid() string {
	var b strings.Builder
	b.WriteString("flowchart LR\n")
	for _, n := range p.nodes() {
		label := mermaidText(n.Kind + ": " + n.Text)
		if n.Figures != nil {
			label += "<br/>" + n.Figures.text()
		}
		fmt.Fprintf(&b, "  %s[\"%s\"]\n", mermaidID(n.ID), label)
		for _, input := range n.Inputs {
			fmt.Fprintf(&b, "  %s --> %s\n", mermaidID(input), mermaidID(n.ID))
		}
	}
	return b.String()
}

// mermaidID returns the ID of a node without the characters that Mermaid would read as syntax.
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
