package access

import (
	"fmt"
	"strings"
	"testing"
)

func accepts(t Tokens, secret string) bool {
	_, ok := t.Find(Sent([]byte("Bearer " + secret)))
	return ok
}

func TestParseTokens(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a@producer": "unknown scope", "a@": "unknown scope", ":": "empty", "a:": "empty", "a:a": "same", "@admin": "empty", "a@admin+": "unknown scope",
		"a@admin,b@consume": "a colon separates tokens", "a@metrics=app.": "for all topics",
	} {
		_, err := Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	_, err := Parse("s3cret@nope")
	if strings.Contains(fmt.Sprint(err), "s3cret") || !strings.Contains(fmt.Sprint(err), "admin, produce, consume, kv, query, metrics") {
		t.Errorf("the message gives the token away, or does not name the scopes: %v", err)
	}
}

// TestMalformedTokens: an entry that a deployment has failed to fill in grants nothing.
func TestMalformedTokens(t *testing.T) {
	t.Parallel()
	for want, entries := range map[string][]string{
		"placeholder": {
			"${s3cret}", "$s3cret", "$$s3cret@admin", "$(s3cret)", "${s3cret:-x}", "$env:s3cret", "$1", "app-$TOKEN", "%s3cret%",
			"!s3cret!", "{{ .Values.s3cret }}", "${{ secrets.s3cret }}", "<%= s3cret %>", "#{s3cret}", "((s3cret))", "{s3cret}",
			"<s3cret>", "<no value>", "__s3cret__", "`cat s3cret`", "%(s3cret)s", "ADMIN_TOKEN", "SECRET@admin", "null", "None",
			"undefined@read", "${s3cret}@user=a+read",
		},
		"not expanded after its @": {"s3cret@produce=${APP}", "s3cret@produce=$APP.+kv", "s3cret@user=%NAME%+read", "s3cret@$SCOPES"},
		"empty prefix":             {"s3cret@produce=", "s3cret@admin=+kv=a", `s3cret@kv=""`},
		"with a colon":             {"s3cret,b", "s3cret,b@read"},
		"remove it":                {"Bearer s3cret"},
		"unknown scope":            {"s3cret@scope"},
	} {
		for _, entry := range entries {
			_, err := Parse("good:" + entry)
			if text := fmt.Sprint(err); !strings.Contains(text, "token 2 ") || !strings.Contains(text, want) || strings.Contains(text, "s3cret") {
				t.Errorf("%q: %v, want %q", entry, err, want)
			}
		}
	}
	for _, text := range []string{"s3cret@produce:consume", "s3cret@produce=a.:consume=a.+kv"} {
		if _, err := Parse(text); !strings.Contains(fmt.Sprint(err), "token 2 is the name of a scope") {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, secret := range []string{"dev", "admin", "token1", "secret", "pa$word", "$3cr3t!", "50%off%", "a{b}c", "q7Zk+0/fT3xLw9Vb2A==", "AB12_CD34"} {
		if tokens, err := Parse(secret); err != nil || !accepts(tokens, secret) {
			t.Errorf("%q: %v", secret, err)
		}
	}
}

func TestCheckBind(t *testing.T) {
	t.Parallel()
	some, err := Parse("a")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		address string
		tokens  Tokens
		dev, ok bool
	}{
		{"127.0.0.1:1109", Tokens{}, false, true}, {"[::1]:1109", Tokens{}, true, true}, {"localhost:1109", Tokens{}, false, true},
		{"127.9.9.9:1", Tokens{}, false, true}, {":1109", Tokens{}, false, false}, {"0.0.0.0:1109", Tokens{}, false, false},
		{"[::]:1109", Tokens{}, false, false}, {"10.0.0.1:1109", Tokens{}, false, false}, {"localhost.evil.example:1", Tokens{}, false, false},
		{"10.0.0.1:1109", some, false, true}, {"10.0.0.1:1109", some, true, false},
	} {
		if err := CheckBind(c.address, c.tokens, c.dev); (err == nil) != c.ok {
			t.Errorf("%s, dev %v: %v", c.address, c.dev, err)
		}
	}
}
