package spec

import (
	"strings"
	"testing"
)

func withSink(members string) []byte {
	return []byte(`{"name":"q", /* c */ "sink":{` + strings.ReplaceAll(members, "#", Mask) + `}}`)
}

func TestMasked(t *testing.T) {
	t.Parallel()
	for sink, want := range map[string]string{
		`"topic":"t"`:                               `"topic":"t"`,
		`"webhook":"https://h:1/"`:                  `"webhook":"https://h:1/"`,
		`"webhook":"https://h/a"`:                   `"webhook":"https://h/#"`,
		`"webhook":"HTTPS://h?k=v"`:                 `"webhook":"https://h/#"`,
		`"webhook":"https://u:p@h"`:                 `"webhook":"https://h/#"`,
		`"\u0077ebhook":"https:\/\/h/a"`:            `"\u0077ebhook":"https://h/#"`,
		`"headers":{"A":"b"},"webhook":"http://h",`: `"headers":{"A":"#"},"webhook":"http://h",`,
	} {
		got := Masked(withSink(sink))
		if string(got) != string(withSink(want)) {
			t.Errorf("%s is shown as %s", sink, got)
		}
		if back, problems := Unmasked(got, withSink(sink)); problems != nil || string(back) != string(withSink(sink)) {
			t.Errorf("%s comes back as %s, %v", sink, back, problems)
		}
	}
}

func TestUnmasked(t *testing.T) {
	t.Parallel()
	next := withSink(`"webhook":"https://h/new","headers":{"A":"new"},"batch":2`)
	present := withSink(`"webhook":"https://h/old","headers":{"A":"old"}`)
	for sink, want := range map[string]string{ // "" = refused
		`"webhook":"https://h/#","headers":{"A":"#"}`:        `"webhook":"https://h/old","headers":{"A":"old"}`,
		`"webhook":"https://h/#","headers":{"a":"#"}`:        `"webhook":"https://h/new","headers":{"a":"new"}`,
		`"webhook":"https://h/x","headers":{"A":"#"}`:        `"webhook":"https://h/x","headers":{"A":"new"}`,
		`"webhook":"https://other/#"`:                        "",
		`"webhook":"https://other","headers":{"A":"#"}`:      "",
		`"webhook":"https://h@other","headers":{"A":"#"}`:    "",
		`"webhook":"https://h:8443","headers":{"A":"#"}`:     "",
		`"webhook":"http://h","headers":{"A":"#"}`:           "",
		`"webhook":"https://h","headers":{"B":"#"}`:          "",
		`"webhook":"https://h","headers":{"webhook":"#"}`:    "",
		`"webhook":"https://h","headers":{"A":"Bearer #"}`:   "",
		`"webhook":"https://h/#?more=1","headers":{"A":"b"}`: "",
	} {
		got, problems := Unmasked(withSink(sink), next, present)
		if want == "" && !strings.Contains(problems.String(), "--webhook-env") ||
			want != "" && (problems != nil || string(got) != string(withSink(want))) {
			t.Errorf("%s gives %s, %v", sink, got, problems)
		}
	}
}
