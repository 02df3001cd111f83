package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestYAMLIsTheSameDocument: what is written as YAML reads back as the JSON it was
// TestYAMLIsTheSameDocument of, awkward strings included.
func TestYAMLIsTheSameDocument(t *testing.T) {
	t.Parallel()
	const document = `{"s":["","yes","null","~","1","1e3","0x1f","2013-01-01","a: b","- a","#","line\nline","\ud83d\ude00","\u0000\u001b[2J","a\u202eb","\u009b2J","é","<<","=","'\""],
		"n":[0,-1,9223372036854775807,1.5,1e300,-0.0],"b":[true,false],"z":null,"o":{},"a":[],"deep":{"b":1,"a":{"x":[{}]}}}`
	var text bytes.Buffer
	if err := WriteDocument(&text, FormatYAML, []byte(document)); err != nil {
		t.Fatal(err)
	}
	var got, want any
	if err := yaml.Unmarshal(text.Bytes(), &got); err != nil {
		t.Fatalf("%v in\n%s", err, &text)
	}
	if err := json.Unmarshal([]byte(document), &want); err != nil {
		t.Fatal(err)
	}
	again, err := json.Marshal(got)
	if err != nil {
		t.Fatal(err)
	}
	var back any
	if err := json.Unmarshal(again, &back); err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(back) != fmt.Sprint(want) {
		t.Errorf("\n%v is not\n%v in\n%s", back, want, &text)
	}
	if s, b := strings.Index(text.String(), "s:"), strings.Index(text.String(), "deep:"); s < 0 || b < s {
		t.Errorf("the order of the members is lost in\n%s", &text)
	}
}

// TestYAMLQuotesForOtherReaders: YAML 1.1, which many tools read, takes some words and
// TestYAMLQuotesForOtherReaders for other things than text.
func TestYAMLQuotesForOtherReaders(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"yes", "no", "on", "off", "Y", "n", "ON", "12:30:00", "1:20", "2013-01-01", "0o17", "1_000", "~", "null", "="} {
		var out bytes.Buffer
		if err := WriteDocument(&out, FormatYAML, []byte(`{"`+text+`":"`+text+`"}`)); err != nil {
			t.Fatal(err)
		}
		if got := out.String(); got != `"`+text+`": "`+text+"\"\n" && text != "=" {
			t.Errorf("%s is written as %s", text, got)
		}
	}
}

// TestNoControlsInDocuments: no format passes characters on that a terminal acts on, or that turn text around.
func TestNoControlsInDocuments(t *testing.T) {
	t.Parallel()
	for _, format := range []string{FormatJSON, FormatYAML} {
		var out bytes.Buffer
		if err := WriteDocument(&out, format, []byte("{\"a\":\"x\u202ey\u009bz\u2066\"}")); err != nil {
			t.Fatal(err)
		}
		if err := WriteItem(&out, format, []byte("{\"a\":\"x\u202ey\u009bz\u2066\"}")); err != nil {
			t.Fatal(err)
		}
		if text := out.String(); strings.ContainsFunc(text, controlsInJSON) || strings.Count(text, `\u202e`) != 2 {
			t.Errorf("%s: %q", format, text)
		}
	}
}
