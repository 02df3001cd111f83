package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"leat/client"
	"leat/cmd/internal/output"
	"leat/internal/fault"
	"leat/internal/usertext"
)

func TestExitCodes(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]int{
		307: 5, 400: 1, 401: 1, 403: 1, 404: 3, 405: 1, 408: 5, 409: 4, 410: 1, 412: 4, 413: 1, 415: 1, 422: 1,
		429: 1, 500: 1, 502: 5, 503: 5, 504: 5, 507: 1,
	} {
		if got := classify(refusal(status, []byte(`{"error":"code","message":"m"}`))).exit; got != want {
			t.Errorf("status %d ends with %d, not %d", status, got, want)
		}
		if got := classify(fmt.Errorf("around: %w", refusal(status, []byte("<html>")))); got.exit != want || got.code != "unexpected_answer" {
			t.Errorf("status %d without a body ends with %d, %s", status, got.exit, got.code)
		}
	}
	for kind, want := range map[fault.Kind]int{
		fault.NotFound: 3, fault.Conflict: 4, fault.Precondition: 4, fault.Unavailable: 5, fault.Timeout: 5,
		fault.Invalid: 1, fault.Corrupt: 1, fault.Internal: 1,
	} {
		if got := classify(fmt.Errorf("around: %w", fault.New(kind, "code", "m"))); got.exit != want || got.code != "code" {
			t.Errorf("kind %d ends with %d, %s", kind, got.exit, got.code)
		}
	}
	if got := classify(errors.New("plain")).exit; got != exitFailure {
		t.Errorf("another error ends with %d", got)
	}
}

func TestFormatOf(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"topic list":                     output.FormatTable,
		"topic list --frob -o json":      output.FormatJSON,
		"-o yaml topic list":             output.FormatYAML,
		"topic list -ojson":              output.FormatJSON,
		"topic list -o=json":             output.FormatJSON,
		"topic list --output json":       output.FormatJSON,
		"topic list --output=yaml":       output.FormatYAML,
		"topic list -o xml":              output.FormatTable,
		"topic list -o":                  output.FormatTable,
		"topic list -o json --output=no": output.FormatJSON,
	} {
		if got := formatOf(strings.Fields(line)); got != want {
			t.Errorf("%s: %s, not %s", line, got, want)
		}
	}
}

// TestTablesCannotMoveTheCursor: records are shown, never obeyed.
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

// TestPeopleReadText: what others wrote reaches no stream for people as control characters,
// whichever way it takes.
func TestPeopleReadText(t *testing.T) {
	t.Parallel()
	const evil = "\x1b]0;title\a\u009b2J\rok\u202e"
	var out, errs bytes.Buffer
	s := &session{shell: &shell{out: &out, err: output.TextWriter{W: &errs}}, format: output.FormatTable}
	quoted, err := json.Marshal(evil)
	if err != nil {
		t.Fatal(err)
	}
	s.report(refusal(404, []byte(`{"error":"unknown","message":`+string(quoted)+`}`)))
	draw := func(w io.Writer) error {
		return drawQuery(w, &client.Query{Name: evil, State: "failed", Error: evil, Warnings: []string{evil}})
	}
	if err := s.answer(nil, nil, draw); err != nil {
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

func TestProgressLine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		done, total, records int64
		want                 string
	}{
		{0, 100, 0, "[                              ]   0%  0 records, 7/s"},
		{50, 100, 1234, "[===============               ]  50%  1,234 records, 7/s"},
		{300, 100, 1, "[==============================] 100%  1 records, 7/s"},
		{50, 0, 12, "12 records, 7/s"},
	} {
		if got := progressLine(c.done, c.total, c.records, 7, "records"); got != c.want {
			t.Errorf("%q, not %q", got, c.want)
		}
	}
	for n, want := range map[int64]string{0: "0", 999: "999", 1000: "1,000", -1234567: "-1,234,567"} {
		if got := usertext.Thousands(n); got != want {
			t.Errorf("%d: %s", n, got)
		}
	}
}

// TestRoutesAreEscaped: a name is one part of a path, whatever is in it.
func TestRoutesAreEscaped(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"a": "/x/a", "a/b": "/x/a%2Fb", "../e": "/x/..%2Fe", "?q#": "/x/%3Fq%23", "%2e": "/x/%252e"} {
		if got := client.Path("x", name); got != want {
			t.Errorf("%q: %s", name, got)
		}
	}
	if err := refusal(http.StatusTeapot, nil); !strings.Contains(err.Error(), "418") {
		t.Error(err)
	}
}
