package spec

import (
	"bytes"
	"encoding/json"

	"leat/codecs"
	"leat/internal/fault"
)

// Values is the field "values" of a source: a table of constants.
type Values struct {
	Members []string
	Rows    [][]codecs.Value // by row, then by member; null where a row lacks one
}

// maxValues bounds the rows of "values" times its members.
const maxValues = 100_000

// values reads a source of constants. They become an implicit stage, which the source reads.
func (p *parser) values(n *Node, s *Source) {
	for _, m := range n.given() {
		if _, step := s.Steps[m.Name]; !step && m.Name != "values" && m.Name != "filter" && m.Name != "table" {
			p.AddName(m, fault.Invalid, CodeInvalid, `%q has no meaning with "values", whose rows are in the spec`, m.Name)
		}
	}
	v := p.constantRows(n.Member("values"))
	if s.unknown = v == nil; s.unknown {
		return
	}
	s.Table = &Table{At: n}
	q := p.implicitStage("values", Source{Values: v, Table: s.Table, At: n})
	p.stages, s.From = append(p.stages, q), []*Query{q}
}

// constantRows reads a list of objects. It returns nil after a problem.
func (p *parser) constantRows(n *Node) *Values {
	const form = `"values" must be a list of rows with fields, like [{"code": "JFK", "city": "New York"}]`
	v, columns := &Values{}, map[string]int{}
	for _, row := range n.Children {
		if n.Kind != codecs.Array || row.Kind != codecs.Object || row.written("") != nil {
			p.Invalid(row, form)
			return nil
		}
		for _, m := range row.Children {
			if _, known := columns[m.Name]; !known {
				columns[m.Name], v.Members = len(v.Members), append(v.Members, m.Name)
			}
		}
	}
	if v.Members == nil {
		p.Invalid(n, form)
		return nil
	} else if len(v.Members) > MaxSelect || len(v.Members)*len(n.Children) > maxValues {
		p.Invalid(n, `"values" can have at most %d fields, and %d values in all: put larger data in a topic`,
			MaxSelect, maxValues)
		return nil
	}
	for _, row := range n.Children {
		cells := make([]codecs.Value, len(v.Members))
		for i := range cells {
			cells[i] = codecs.NullValue()
		}
		for _, m := range row.Children {
			cells[columns[m.Name]] = p.constant(m)
		}
		v.Rows = append(v.Rows, cells)
	}
	return v
}

// constant returns the value of a node of any kind.
func (p *parser) constant(n *Node) codecs.Value {
	if n.Kind != codecs.Object && n.Kind != codecs.Array {
		return n.Value
	}
	var text bytes.Buffer
	_ = json.Compact(&text, []byte(p.doc.excerpt(n))) // the document is valid
	return codecs.Value{Kind: n.Kind, Str: text.String()}
}
