package output

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// member is one member of a JSON object, in the order it was written.
type member struct {
	name  string
	value json.RawMessage
}

// members parses a JSON object and keeps the order of its members.
func members(object []byte) ([]member, error) {
	d := json.NewDecoder(bytes.NewReader(object))
	if token, err := d.Token(); err != nil || token != json.Delim('{') {
		return nil, errors.Join(errors.New("not a JSON object"), err)
	}
	var out []member
	for d.More() {
		token, err := d.Token()
		if err != nil {
			return nil, err
		}
		name, _ := token.(string)
		m := member{name: name}
		if err := d.Decode(&m.value); err != nil {
			return nil, err
		}
		out = append(out, m)
	}
	return out, nil
}

// cellText returns the text of a JSON value in a table: a string without its quotes, any other value as JSON.
func cellText(value []byte) (text string, number bool) {
	switch {
	case len(value) == 0:
		return "", false
	case value[0] == '"':
		var s string
		if json.Unmarshal(value, &s) == nil {
			return s, false
		}
	case value[0] == '-' || value[0] >= '0' && value[0] <= '9':
		return string(value), true
	}
	var compact bytes.Buffer
	if json.Compact(&compact, value) == nil {
		return compact.String(), false
	}
	return string(value), false
}

// RowTable returns a table of JSON objects, with a column for every member name, in order of first occurrence. Values
// that are not objects are in the column "value".
func RowTable(rows []json.RawMessage) *Table {
	g := &Table{}
	column := make(map[string]int)
	for _, row := range rows {
		fields, err := members(row)
		if err != nil {
			fields = []member{{name: "value", value: row}}
		}
		cells := make([]string, len(g.Header), len(g.Header)+len(fields))
		for _, m := range fields {
			i, known := column[m.name]
			if !known {
				i = len(g.Header)
				column[m.name] = i
				g.Header = append(g.Header, m.name)
				cells = append(cells, "")
			}
			text, number := cellText(m.value)
			if number {
				g.alignRight(i)
			}
			cells[i] = text
		}
		g.Rows = append(g.Rows, cells)
	}
	for i := range g.Rows {
		for len(g.Rows[i]) < len(g.Header) {
			g.Rows[i] = append(g.Rows[i], "")
		}
	}
	return g
}

// yamlNode converts JSON to YAML. It keeps the order of members and the notation of numbers.
func yamlNode(body []byte) (*yaml.Node, error) {
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	node, err := yamlValue(d)
	if err != nil {
		return nil, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("more than one JSON document")
	}
	return node, nil
}

func yamlValue(d *json.Decoder) (*yaml.Node, error) {
	token, err := d.Token()
	if err != nil {
		return nil, err
	}
	switch v := token.(type) {
	case json.Delim:
		node := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map"}
		if v == '[' {
			node = &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq"}
		}
		for d.More() {
			child, err := yamlValue(d) // in an object, names and values alternate
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		_, err := d.Token()
		return node, err
	case string:
		node := &yaml.Node{}
		err := node.Encode(v) // Encode quotes text that other parsers would read as another type
		if strings.ContainsFunc(v, controlsInJSON) {
			node.Style = yaml.DoubleQuotedStyle // in which WriteDocument can escape them
		}
		return node, err
	case json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: numberTag(v.String()), Value: v.String()}, nil
	case bool:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: fmt.Sprint(v)}, nil
	default:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: "null"}, nil
	}
}

func numberTag(text string) string {
	if strings.ContainsAny(text, ".eE") {
		return "!!float"
	}
	return "!!int"
}
