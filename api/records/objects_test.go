package records

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
	"leat/internal/fault"
)

func listObjects(o *Objects) (list []string) {
	_ = o.Each(func(line int, object []byte) error {
		list = append(list, fmt.Sprintf("%d:%s", line, object))
		return nil
	})
	return list
}

func TestAgentObjects(t *testing.T) {
	for body, want := range map[string]string{
		` [{"a":1}, {"a":[{"b":"}{"}]}]` + "\n":      `1:{"a":1} 1:{"a":[{"b":"}{"}]}`,
		`{"a":1}{"a":1.50} {}`:                       `1:{"a":1} 1:{"a":1.50} 1:{}`,
		"{\"a\":1}\n{\n \"a\": \"x y\"\r\n}\n\n{}":   `1:{"a":1} 2:{"a":"x y"} 6:{}`,
		"{\"a\":1}\n{\"a\":2}{\"a\":3}":              `1:{"a":1} 2:{"a":2} 2:{"a":3}`,
		"[\n{\"a\":12345678901234567890123},\n{}\n]": `2:{"a":12345678901234567890123} 3:{}`,
		`[]`: "",
		// The lines of these are the records.
		"{\"a\":1}\n {\"a\":\"}{\"}\n": "lines", `{"a":1}`: "lines", `[1,2]`: "lines", `[{"a":1},2]`: "lines", "text": "lines",
		"[{}]\n[{}]": "lines", `{"a":1}{"a"`: "lines", `[{"a":1},]`: "lines", "{}\n\"text\"": "lines", "": "lines",
	} {
		got := "lines"
		if o := AgentObjects([]byte(body)); o != nil {
			got = strings.Join(listObjects(o), " ")
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", body, got, want)
		}
	}
}

func TestObjectsInRows(t *testing.T) {
	rows, _ := codecs.ParsePath("data.items")
	for body, want := range map[string]string{
		`{"items":[{"no":1}],"data":{"n":2,"items":[{"a":1},{"a":2}]}}`: `1:{"a":1} 1:{"a":2}`,
		"{\"data\":{\"items\":[{}]}}\n{\"data\":{\"items\":[{}]}}":      `1:{} 2:{}`,
		`{"data":{}}`: "invalid_row 1", `{"data":{"items":{}}}`: "invalid_row 1", `[{"data":{"items":[]}}]`: "invalid_row 1",
		"{\"data\":{\"items\":[{},\n7]}}": "invalid_row 2", "{\"data\":{\"items\":[{},\n{]}}": "invalid_json 2",
		`{"data":`: "invalid_json 1", `{"data":{"items":[]}} x`: "invalid_json 1",
	} {
		o, err := FindObjects([]byte(body), rows)
		var got string
		if f := fault.As(err); f != nil {
			got = fmt.Sprint(f.Code, " ", f.Detail["line"])
		} else {
			got = strings.Join(listObjects(o), " ")
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", body, got, want)
		}
	}
}

func FuzzObjects(f *testing.F) {
	for _, body := range []string{`[{"a":1},{}]`, "{}{}\n{\n}", `{"a":[{"b":1}]}`, "{}\n{\"a\":\"}{\"}"} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, rows := range []codecs.Path{{}, codecs.MemberPath("a")} {
			o, err := FindObjects(body, rows)
			if err != nil {
				if code := fault.CodeOf(err); code != "invalid_json" && code != "invalid_row" {
					t.Fatal(err)
				}
				continue
			}
			if len(rows.Steps()) == 0 && o.sharesLines && hasObjectPerLine(body) {
				t.Fatalf("%q is taken for NDJSON", body)
			}
			count := 0
			err = o.Each(func(_ int, object []byte) error {
				count++
				if object[0] != '{' || !json.Valid(object) || bytes.ContainsRune(object, '\n') {
					t.Fatalf("%q has the object %q", body, object)
				}
				return nil
			})
			if err != nil || count != o.Count {
				t.Fatalf("%q has %d of %d objects: %v", body, count, o.Count, err)
			}
		}
	})
}
