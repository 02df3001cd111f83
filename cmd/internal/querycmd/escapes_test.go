package querycmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

// TestTablesCannotMoveTheCursor: control characters in records are escaped.
func TestTablesCannotMoveTheCursor(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	g := output.RowTable([]json.RawMessage{
		[]byte(`{"a":"\u001b[2J\u009b\u0007","b":null}`), []byte(`{"b":1,"c":{"d":[1, 2]}}`), []byte(`"bare"`), []byte(`{"a":"two\nlines\tx"}`),
	})
	g.Indent = "  "
	if err := g.Write(&out); err != nil {
		t.Fatal(err)
	}
	steered := output.RowTable([]json.RawMessage{[]byte(`{"\u001b[31mname\u009b":1,"\u202ename":2}`)})
	if err := steered.Write(&out); err != nil {
		t.Fatal(err)
	}
	p := &rowPrinter{w: &out}
	if err := p.print([]byte(`{"a":"\u001b[2J","window_start":0}`)); err != nil {
		t.Fatal(err)
	}
	if strings.ContainsAny(out.String(), "\x1b\x07\u009b\t\u202e") {
		t.Errorf("control characters in\n%q", out.String())
	}
	for _, want := range []string{`\x1b[2J\x9b\x07`, "null", `{"d":[1,2]}`, "bare", `two\nlines\tx`, "value", "1970-01-01T00:00:00Z"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %s in\n%s", want, out.String())
		}
	}
}

// TestOutputEscapesControlCharacters checks that control characters from a server are escaped in errors, in tables,
// in JSON and in YAML.
func TestOutputEscapesControlCharacters(t *testing.T) {
	t.Parallel()
	const evil = "\x1b]0;title\a\u009b2J\rok\u202e"
	var out, errs bytes.Buffer
	s := cli.NewSession(t.Context(), cli.Shell{Out: &out, Err: &errs, Getenv: func(string) string { return "" }}, nil)
	quoted, err := json.Marshal(evil)
	if err != nil {
		t.Fatal(err)
	}
	s.Finish(&client.Error{Status: 404, Code: "unknown", Message: evil, JSON: []byte(`{"error":"unknown","message":` + string(quoted) + `}`)})
	draw := func(w io.Writer) error {
		return printQuery(w, &client.Query{Name: evil, State: "failed", Error: evil, Warnings: []string{evil}})
	}
	if err := s.PrintResponse(nil, nil, draw); err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{output.FormatJSON, output.FormatYAML} {
		if err := errors.Join(output.WriteDocument(&out, format, quoted), output.WriteItem(&out, format, quoted)); err != nil {
			t.Fatal(err)
		}
	}
	for _, text := range []string{out.String(), errs.String()} {
		if strings.ContainsAny(text, "\x1b\a\r\u009b") || !strings.Contains(text, "ok") {
			t.Errorf("%q", text)
		}
	}
	var file bytes.Buffer
	if _, err := (output.TextWriter{W: &file}).Write([]byte("a\tb\r\nc\n\x1bé")); err != nil || file.String() != "a\tb\r\nc\n\\x1bé" {
		t.Errorf("%q, %v", &file, err)
	}
}
