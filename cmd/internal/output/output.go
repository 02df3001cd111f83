// Package output prints the answers of a server: as tables for people, and as JSON or YAML for programs. Control
// characters in data never reach a terminal.
package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"go.yaml.in/yaml/v3"
)

// The formats. Tables are for people and may change; JSON and YAML have the document that the server sent.
const (
	FormatTable = "table"
	FormatJSON  = "json"
	FormatYAML  = "yaml"
)

// WriteDocument writes a JSON document as JSON or YAML.
func WriteDocument(w io.Writer, format string, body []byte) error {
	var out bytes.Buffer
	switch format {
	case FormatYAML:
		node, err := yamlNode(body)
		if err != nil {
			return fmt.Errorf("turn the answer into YAML: %w", err)
		}
		encoder := yaml.NewEncoder(&out)
		encoder.SetIndent(2)
		if err := encoder.Encode(node); err != nil {
			return fmt.Errorf("turn the answer into YAML: %w", err)
		}
	default:
		if err := json.Indent(&out, body, "", "  "); err != nil {
			return fmt.Errorf("read the answer: %w", err)
		}
		out.WriteByte('\n')
	}
	_, err := w.Write(EscapeControls(out.Bytes()))
	return err
}

// WriteItem writes one document of a stream: as a line of JSON, or as a YAML document.
func WriteItem(w io.Writer, format string, body []byte) error {
	if format == FormatYAML {
		if _, err := io.WriteString(w, "---\n"); err != nil {
			return err
		}
		return WriteDocument(w, format, body)
	}
	var line bytes.Buffer
	if err := json.Compact(&line, EscapeControls(body)); err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	line.WriteByte('\n')
	_, err := w.Write(line.Bytes())
	return err
}

// Table is a table for a terminal.
type Table struct {
	Header []string
	Rows   [][]string
	Right  map[int]bool // columns that are aligned to the right, by index
	Indent string       // before each line
}

// Add appends a row. Values are formatted by fmt; columns of integers are aligned to the right.
func (g *Table) Add(values ...any) {
	row := make([]string, len(values))
	for i, v := range values {
		switch v := v.(type) {
		case int, int32, int64:
			g.alignRight(i)
			row[i] = fmt.Sprint(v)
		case nil:
			row[i] = "-"
		default:
			row[i] = fmt.Sprint(v)
		}
	}
	g.Rows = append(g.Rows, row)
}

// maxCellWidth is the width from which a cell is wrapped. All rows are padded to the widest cell, so one value of a
// megabyte would otherwise make a gigabyte of a thousand rows.
const maxCellWidth = 4096

func (g *Table) alignRight(column int) {
	if g.Right == nil {
		g.Right = make(map[int]bool)
	}
	g.Right[column] = true
}

func (g *Table) Write(w io.Writer) error {
	t := table.NewWriter()
	style := table.StyleLight
	style.Options = table.Options{SeparateHeader: true}
	style.Format.Header = text.FormatDefault
	style.Box.PaddingLeft, style.Box.PaddingRight = "", "  "
	t.SetStyle(style)
	header := make(table.Row, len(g.Header))
	configs := make([]table.ColumnConfig, 0, len(g.Header))
	for i, name := range g.Header {
		header[i] = Printable(name)
		if g.Right[i] {
			configs = append(configs, table.ColumnConfig{Number: i + 1, Align: text.AlignRight, AlignHeader: text.AlignRight})
		}
	}
	t.AppendHeader(header)
	t.SetColumnConfigs(configs)
	for _, cells := range g.Rows {
		row := make(table.Row, len(cells))
		for i, cell := range cells {
			printable := Printable(cell)
			if len(printable) > maxCellWidth {
				printable = text.WrapText(printable, maxCellWidth)
			}
			row[i] = printable
		}
		t.AppendRow(row)
	}
	var out strings.Builder
	for line := range strings.Lines(t.Render() + "\n") {
		out.WriteString(g.Indent + strings.TrimRight(line, " \n") + "\n")
	}
	_, err := io.WriteString(w, out.String())
	return err
}
