package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/queries/output"
	"leat/queries/plan/explain"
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
		var ids []string // the nodes whose figures have yet to be printed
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

// quoteName quotes a field name unless it is a plain identifier.
func quoteName(name string) string {
	if path := codecs.MemberPath(name).String(); path == name {
		return name
	}
	return strconv.Quote(name)
}

func (s *stage) closeText() string {
	lateness := s.Sources[0].AllowedLateness
	if lateness == 0 {
		return "by the watermark"
	}
	return spec.FormatDuration(lateness) + " behind the watermark"
}

// SinkStep returns the ID of the step that copies one of the query's logs to its sink. The graph has no such step.
func SinkStep(of output.Log) string { return "sink_" + string(of) }

// Nodes returns the steps of the plan, each after its inputs.
func (p *Plan) Nodes() []explain.Node {
	nodes := p.stepNodes()
	for _, s := range p.Sinks {
		nodes = append(nodes, explain.Node{
			ID: SinkStep(s.Log), Kind: "sink", Text: s.Text(), Inputs: []string{output.ResultsStep}, Detail: s.Detail(),
		})
	}
	for i := range nodes {
		nodes[i].Figures = p.figuresOf(nodes[i].ID)
	}
	return nodes
}

// JSON returns the plan in the form of explain.JSON, each node after its inputs.
func (p *Plan) JSON() []byte { return explain.JSON(p.Name, p.Nodes()) }

// Mermaid returns the plan as a flow chart in the Mermaid language.
func (p *Plan) Mermaid() string { return explain.Mermaid(p.Nodes()) }

// Live returns a copy of the plan with runtime figures, keyed by node ID. String, JSON and Mermaid include them.
func (p *Plan) Live(figures map[string]explain.Figures) *Plan {
	live := *p
	live.figures = figures
	return &live
}

// figuresOf returns the figures of a node, or nil if the plan is not a result of Live.
func (p *Plan) figuresOf(id string) *explain.Figures {
	if p.figures == nil {
		return nil
	}
	f, known := p.figures[id]
	if !known { // the step has not processed anything yet
		f.Busy = new(float64)
	}
	return &f
}

// figureLines returns a line of figures for each of the given nodes that exists.
func (p *Plan) figureLines(ids ...string) (lines []string) {
	if p.figures == nil {
		return nil
	}
	for _, n := range p.Nodes() {
		if slices.Contains(ids, n.ID) {
			lines = append(lines, n.ID+": "+n.Summary())
		}
	}
	return lines
}

// stepNodes returns the nodes of all steps, each after its inputs.
func (p *Plan) stepNodes() []explain.Node {
	var all []explain.Node
	for _, s := range p.stages {
		for _, step := range s.steps {
			for _, n := range s.nodesOf(step) {
				if n.Inputs == nil {
					n.Inputs = []string{all[len(all)-1].ID}
				}
				all = append(all, n)
			}
		}
	}
	return explain.Sorted(all, output.ResultsStep)
}
