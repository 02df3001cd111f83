package cloudevents

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	structured = "application/cloudevents+json; charset=UTF-8"
	batch      = "Application/CloudEvents-Batch+JSON"
	// The required attributes, in JSON, as headers without their prefix, and as show writes them.
	members = `"specversion":"1.0","type":"t","source":"/s","id":"1"`
	headers = "Type: t\nID: 1\nspecversion: 1.0\nsource: /s\n"
	shown   = "id=1 source=/s specversion=1.0 type=t"
)

func read(contentType, headers, body string) (events []Event, _ error) {
	m := Message{ContentType: contentType, Body: []byte(body), Headers: func(yield func(name, value []byte) bool) {
		for line := range strings.Lines(headers) {
			name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
			if !yield([]byte(name), []byte(value)) {
				return
			}
		}
	}}
	for e, err := range m.Events() {
		if err != nil {
			return events, err
		}
		events = append(events, e)
	}
	return events, nil
}

func show(events []Event) string {
	var text strings.Builder
	for _, e := range events {
		for _, a := range e.Attributes {
			fmt.Fprintf(&text, "%s=%s ", a.Name, a.Value)
		}
		fmt.Fprintf(&text, "<%s>", e.Data)
	}
	return text.String()
}

func TestModesGiveEqualEvents(t *testing.T) {
	for _, c := range []struct{ name, members, contentType, headers, body, want string }{
		{"object", `,"datacontenttype":"application/json","data":{"a": 1.0}`, "application/json", "", `{"a": 1.0}`,
			"datacontenttype=application/json " + shown + ` <{"a": 1.0}>`},
		{"no type", `,"data":[1]`, "", "", `[1]`, "datacontenttype=application/json " + shown + " <[1]>"},
		{"curl's type", `,"data":"a"`, "application/x-www-form-urlencoded", "", `"a"`,
			"datacontenttype=application/json " + shown + ` <"a">`},
		{"JSON string", `,"data":"{}","datacontenttype":"text/x+json; v=1"`, "text/x+json; v=1", "", `"{}"`,
			"datacontenttype=text/x+json; v=1 " + shown + ` <"{}">`},
		{"null", `,"data":null`, "application/json", "", "null", "datacontenttype=application/json " + shown + " <null>"},
		{"text", `,"data":"a \"é\"","datacontenttype":"text/plain"`, "text/plain", "", `a "é"`,
			"datacontenttype=text/plain " + shown + ` <a "é">`},
		{"half a character", `,"data":["\ud83d"]`, "application/json", "", `["\ud83d"]`, "datacontenttype=application/json " + shown + ` <["\ud83d"]>`},
		{"Latin-1", `,"data":` + "[\"\xe9\"]", "application/json", "", "[\"\xe9\"]", "datacontenttype=application/json " + shown + " <[\"\xe9\"]>"},
		{"repeated field", `,"data":{"a":1,"a":2}`, "application/json", "", `{"a":1,"a":2}`,
			"datacontenttype=application/json " + shown + ` <{"a":1,"a":2}>`},
		{"bytes", `,"data":null,"data_base64":"/wA="`, "", "", "\xff\x00", shown + " <\xff\x00>"},
		{"no data", `,"subject":null`, "application/x-www-form-urlencoded", "", "", shown + " <>"},
		{"extensions", `,"a":5,"b":true,"c":"5 €","d":"100%","e":"x \"y\""`, "",
			"a: 5\nb: true\nc: 5%20%e2%82%AC\nd: 100%\ne: \"x \\\"y\\\"\"\n", "", `a=5 b=true c=5 € d=100% e=x "y" ` + shown + " <>"},
	} {
		event := "{" + members + c.members + "}"
		for mode, m := range map[string][3]string{
			"binary":     {c.contentType, headers + c.headers, c.body},
			"structured": {structured, "id: ignored\n", event},
			"batch":      {batch, "", " [\n" + event + "\n]\n"},
			"undeclared": {"application/json", "", event},
		} {
			if events, err := read(m[0], m[1], m[2]); err != nil || show(events) != c.want {
				t.Errorf("%s, %s: got %q, %v; want %q", c.name, mode, show(events), err, c.want)
			}
		}
	}
}

func TestInvalidEvents(t *testing.T) {
	var many strings.Builder
	for i := range maxAttributes {
		fmt.Fprintf(&many, `,"a%d":1`, i)
	}
	for _, c := range []struct{ contentType, headers, body, want string }{
		{structured, "", `{"specversion":"1.0","type":"t","source":"/s","id":""}`, `"id" is missing`},
		{structured, "", `{"specversion":"1.0","type":"t","source":null,"id":"1"}`, `"source" is missing`},
		{"", "id: 1\nsource: s\ntype: t\n", "", `"specversion" is missing`},
		{"", "id: 1\nsource: s\nspecversion: 1.0\n", "", `"type" is missing`},
		{"", headers + "id: 2\n", "", `"id" is given twice`},
		{"", headers + "a: %C0%A0\n", "", "not UTF-8"},
		{structured, "", "{" + members + `,"ID":"2"}`, `"id" is given twice`},
		{structured, "", "{" + members + `,"id":"2"}`, `"id" is given twice`},
		{structured, "", "{" + members + `,"data":1,"data":2}`, `"data" is given twice`},
		{structured, "", "{" + members + `,"a":"\ud83d"}`, `"a" is not UTF-8`},
		{structured, "", "{" + members + `,"a":{}}`, `"a" is not a string`},
		{structured, "", "{" + members + `,"data":1,"data_base64":""}`, "both"},
		{structured, "", "{" + members + `,"data_base64":1234}`, "not base64"},
		{structured, "", "{" + members + many.String() + "}", "more than 100"},
		{structured, "", "{" + members, "invalid at byte"},
		{structured, "", " \n", "empty"},
		{batch, "", "[{" + members + "}", "invalid at byte"},
		{batch, "", "[[]]", "not a JSON object"},
		{batch, "", "[1]", "not a JSON object"},
		{"application/cloudevents+avro", "", "{" + members + "}", ErrFormat.Error()},
	} {
		if _, err := read(c.contentType, c.headers, c.body); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q %.80s: got %v, want %s", c.headers, c.body, err, c.want)
		}
	}
	if events, err := read(batch, "", "[]"); events != nil || err != nil {
		t.Errorf("an empty batch gives %v, %v", events, err)
	}
}

func TestIdentity(t *testing.T) {
	a := Event{Attributes: []Attribute{{"id", "b c"}, {"source", "a"}}}
	b := Event{Attributes: []Attribute{{"id", "c"}, {"source", "a b"}}}
	if a.Identity() == b.Identity() {
		t.Errorf("both are %s", a.Identity())
	}
}

// FuzzEvents: each event that is accepted is read unchanged after it has been written as JSON, and in binary mode.
func FuzzEvents(f *testing.F) {
	f.Add(batch, "", "[{"+members+`,"data":{"a":[1]}},{`+members+`,"x":-1,"data_base64":"AA=="}]`)
	f.Add(structured, "", "{"+members+`,"datacontenttype":"text/plain","data":"\u00e9"}`)
	f.Add("text/plain", headers+"a: \"%22\"\n", "x")
	f.Fuzz(func(t *testing.T, contentType, headers, body string) {
		events, _ := read(contentType, headers, body)
		for _, e := range events {
			object, lines := map[string]string{"data_base64": base64.StdEncoding.EncodeToString(e.Data)}, ""
			for _, a := range e.Attributes {
				if !utf8.ValidString(a.Name + " " + a.Value) {
					t.Fatalf("%q is not UTF-8", a)
				}
				if strings.HasPrefix(a.Name, "data") && a.Name != ContentType || strings.ContainsAny(a.Name, ":\n") {
					return // one of the modes cannot have it
				}
				object[a.Name], lines = a.Value, lines+a.Name+": "+url.PathEscape(a.Value)+"\n"
			}
			text, _ := json.Marshal(object)
			again, err := read(structured, "", string(text))
			if err != nil || show(again) != show([]Event{e}) {
				t.Fatalf("%s gives %s, %v", text, show(again), err)
			}
			if again, err = read("", lines, ""); err != nil || !reflect.DeepEqual(again[0].Attributes, e.Attributes) {
				t.Fatalf("%q gives %s, %v", lines, show(again), err)
			}
		}
	})
}
