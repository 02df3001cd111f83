package plan

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/expr"
)

// TestAdviceCompiles finds the function calls and the fragments of specs in the source text of messages, and compiles
// each of them.
func TestAdviceCompiles(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := newAdviceChecker(t)
	for _, folder := range []string{"queries", "operators", "codecs", "connectors/sinks", "api/queries", "internal/howto"} {
		err := filepath.WalkDir("../../"+folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || notAboutSpecs.MatchString(path) {
				return err
			}
			for _, text := range stringsIn(t, path) {
				for _, wrong := range c.check(text) {
					t.Errorf("%s: %s does not compile, in: %s", path, wrong, text)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(c.results) < 150 {
		t.Errorf("only %d pieces of advice were found", len(c.results))
	}
	for _, text := range []string{
		`write squash(map(items, .parts))`, `use squash()`, `write squash(%s)`, `write lower(a, b)`,
		`add "window": {"tumble": "1h"}`, `add "max_wait": "5s"`, `write "select": {"a": "b +"}`,
	} {
		if c.check(text) == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}

var (
	notAboutSpecs = regexp.MustCompile(`test\.go$|test/|queries/(sql|spec/sqltable|stored/sqlcatalog|adhoc/statements)/|sinks/postgres/`)
	callStart     = regexp.MustCompile(`(?:^|[ "(\x60])([a-z][a-zA-Z0-9_]+)\(`)
	memberStart   = regexp.MustCompile(`"([a-z_]+)": `)
	placeholder   = regexp.MustCompile(`%(\[\d\])?[a-z]|…|\$\{|NAME`)
)

// stringsIn returns the strings of a Go file that have several words. It joins concatenations, with %s for variables.
func stringsIn(t *testing.T, path string) (texts []string) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	joined := map[ast.Node]bool{}
	var textOf func(ast.Node) string
	textOf = func(n ast.Node) string {
		joined[n] = true
		if sum, ok := n.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
			return textOf(sum.X) + textOf(sum.Y)
		}
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, _ := strconv.Unquote(literal.Value) // the parser has checked it
			return text
		}
		return "%s"
	}
	for n := range ast.Preorder(file) {
		if joined[n] {
			continue
		}
		if text := textOf(n); strings.Contains(text, " ") || strings.Contains(path, "queries/expr/") {
			texts = append(texts, text)
		}
	}
	return texts
}

// anyTopics has a topic of every name.
type anyTopics struct{ specTopics }

func (anyTopics) Topic(name string) (bus.Topic, bool) {
	return bus.Topic{Name: name, Partitions: 1}, true
}

// adviceChecker tries advice in the specs of testdata/advice.json.
type adviceChecker struct {
	t       *testing.T
	names   Names
	specs   []map[string]any
	results map[string]bool // by fragment
}

func newAdviceChecker(t *testing.T) *adviceChecker {
	c := &adviceChecker{t: t, results: map[string]bool{}, names: Names{
		Topics: anyTopics{}, SinkKinds: connectors.SinkKinds(), Formats: formats.New(formatstest.New()), Limited: true,
	}}
	text, err := os.ReadFile("testdata/advice.json")
	if err == nil {
		err = json.Unmarshal(text, &c.specs)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range c.specs {
		if err := c.compile(spec); err != nil {
			t.Errorf("%v: %v", spec, err)
		}
	}
	return c
}

func (c *adviceChecker) compile(spec map[string]any) error {
	text, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	if p, _, problems := c.names.Compile(c.t.Context(), text); p == nil {
		return problems.Fault()
	}
	return nil
}

// check returns the calls and the fragments in a message that do not compile.
func (c *adviceChecker) check(text string) (wrong []string) {
	for _, at := range callStart.FindAllStringSubmatchIndex(text, -1) {
		if call := balanced(text[at[2]:]); !c.isValidCall(text[at[2]:at[3]], call) {
			wrong = append(wrong, call)
		}
	}
	end := 0
	for _, at := range memberStart.FindAllStringSubmatchIndex(text, -1) {
		value := leadingJSON(text[at[1]:])
		if at[0] < end || value == "" {
			continue
		}
		end = at[1] + len(value)
		if placeholder.MatchString(value) || c.fits(text[at[2]:at[3]], value) {
			continue
		}
		// The field may have a name that the user chooses.
		object := leadingJSON(text[max(0, at[0]-1):])
		if strings.HasPrefix(object, "{") && (c.fits("select", object) || c.fits("aggregate", object) ||
			c.fits("aggregate", "["+object+"]") || c.fits("with", object)) {
			end = at[0] - 1 + len(object)
			continue
		}
		wrong = append(wrong, text[at[0]:end])
	}
	return slices.DeleteFunc(wrong, func(piece string) bool {
		return slices.ContainsFunc(unchecked, func(prefix string) bool { return strings.HasPrefix(piece, prefix) })
	})
}

// unchecked has the prefixes of fragments that are not meant to compile on their own.
var unchecked = []string{
	`encode(`, `to_timestamp(`, `lag(…)`, `"sql": `, `"columns": {"id"`, // SQL
	`char(`, `decimal(10,2)`, // types
	`"value": {"name"`, `"withdrawn": `, // records
	`int("abc")`,                                 // an example of an error
	`"offset": {`, `"newest": `, `"fn": "count"`, // these need the rest of their sentences
}

// leadingJSON returns the JSON value with which a text begins, or "".
func leadingJSON(text string) string {
	var value json.RawMessage
	if json.NewDecoder(strings.NewReader(text)).Decode(&value) != nil {
		return ""
	}
	return string(value)
}

// balanced returns the call with which a text begins.
func balanced(text string) string {
	for i := range text {
		if call := text[:i+1]; text[i] == ')' && strings.Count(call, "(") == strings.Count(call, ")") {
			return call
		}
	}
	return text + "…"
}

// isValidCall compiles a call. If its arguments are left out, it only looks for the function.
func (c *adviceChecker) isValidCall(name, call string) bool {
	isOpen := call == name+"()" || placeholder.MatchString(call) || strings.Contains(call, "(#")
	if isOpen && (expr.IsFunction(name) || expr.AggregateFunction(name) != nil) {
		return true
	}
	value := `{"v":` + strconv.Quote(call) + `}`
	return c.fits("select", value) || c.fits("aggregate", value) || c.fits("values", value)
}

// fits reports whether any of the specs compiles when name is set to value in one of its objects.
func (c *adviceChecker) fits(name, value string) bool {
	fits, known := c.results[name+value]
	for i := 0; !known && !fits && i < len(c.specs); i++ {
		fits = c.fitsBelow(c.specs[i], c.specs[i], name, json.RawMessage(value))
	}
	c.results[name+value] = fits
	return fits
}

func (c *adviceChecker) fitsBelow(spec map[string]any, part any, name string, value any) bool {
	children, _ := part.([]any)
	if object, ok := part.(map[string]any); ok {
		before := maps.Clone(object)
		object[name] = value
		err := c.compile(spec)
		delete(object, name)
		maps.Copy(object, before)
		if err == nil {
			return true
		}
		for member, child := range object {
			if !slices.Contains([]string{"select", "aggregate", "values", "with"}, member) { // these take any name
				children = append(children, child)
			}
		}
	}
	return slices.ContainsFunc(children, func(child any) bool { return c.fitsBelow(spec, child, name, value) })
}
