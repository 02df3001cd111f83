package hook

import (
	"cmp"
	"encoding/json/jsontext"
	"net/http"
	"strings"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
)

var secrets = Secrets{
	"GITHUB": "It's a Secret to Everybody", "STANDARD": "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "OTHER": "a, b",
	"PREFIX": "whsec_", "UNSET": "",
}

// headersOf reads lines like "Name: value".
func headersOf(lines string) Headers {
	all := http.Header{}
	for line := range strings.Lines(lines) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		all.Add(name, value)
	}
	return func(name string) string { return strings.Join(all.Values(name), ", ") }
}

func open(t testing.TB, setting bus.Webhook) *Hook {
	t.Helper()
	h, err := secrets.Open(&setting)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// The signatures of these requests are the examples that GitHub and Standard Webhooks publish.
const (
	githubSignature   = "757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"
	githubBody        = "Hello, World!"
	standardSignature = "g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
	standardHeaders   = "webhook-id: msg_p5jXN8AQM9LWM0D4loKWxJek\nwebhook-timestamp: 1614265330\nwebhook-signature: "
	standardBody      = `{"test": 2432232314}`
	standardSeconds   = 1614265330
)

func TestVerify(t *testing.T) {
	standard := open(t, bus.Webhook{SecretEnv: []string{"UNSET", "OTHER", "STANDARD"}})
	github := open(t, bus.Webhook{SecretEnv: []string{"GITHUB"}, Signature: "X-Hub sha256=", Signed: "{body}"})
	bearer := open(t, bus.Webhook{SecretEnv: []string{"OTHER", "STANDARD", "PREFIX"}, Signature: "Authorization Bearer"})
	keyless := open(t, bus.Webhook{SecretEnv: []string{"UNSET", "UNLISTED"}, Signature: "X-Token"})
	const signed = standardHeaders + "v1," + standardSignature
	for _, c := range []struct {
		hook          *Hook
		headers, body string
		late          int64 // seconds
		want          string
	}{
		{standard, signed, standardBody, 0, ""},
		{standard, signed, standardBody, 300, ""},
		{standard, signed, standardBody, -300, ""},
		{standard, signed, standardBody, 301, "too old"},
		{standard, signed, standardBody, -301, "in the future"},
		{standard, signed, standardBody + " ", 0, "signature is wrong"},
		{standard, standardHeaders + "v1a,x v1,AAAA v1," + standardSignature + " v1,", standardBody, 0, ""},
		{standard, standardHeaders + "v1,x\nwebhook-signature: v1," + standardSignature, standardBody, 0, ""},
		{standard, standardHeaders + "v1,g0hM9SsE-OTPJTGt_tmIKtSyZlE3uFJELVlNIOLJ1OE", standardBody, 0, ""},
		{standard, standardHeaders + "v2," + standardSignature, standardBody, 0, "signature is missing"},
		{standard, standardHeaders + "xv1," + standardSignature, standardBody, 0, "signature is missing"},
		{standard, standardHeaders + "v1,", standardBody, 0, "signature is missing"},
		{standard, standardHeaders + "v1," + standardSignature[:40], standardBody, 0, "signature is wrong"},
		{standard, strings.Replace(signed, "msg_p", "msg_q", 1), standardBody, 0, "signature is wrong"},
		{standard, strings.Replace(signed, "330", "331", 1), standardBody, 0, "signature is wrong"},
		{standard, strings.Replace(signed, "webhook-id", "x", 1), standardBody, 0, "lacks the header webhook-id"},
		{standard, strings.Replace(signed, "webhook-time", "x", 1), standardBody, 0, "lacks the header webhook-timestamp"},
		{github, "X-Hub: sha256=" + githubSignature, githubBody, 0, ""},
		{github, "X-Hub: sha256=" + strings.ToUpper(githubSignature), githubBody, 0, ""},
		{github, "X-Hub: sha256=" + githubSignature, "", 0, "signature is wrong"},
		{github, "X-Hub: sha256=" + secrets["GITHUB"], githubBody, 0, "signature is wrong"},
		{bearer, "Authorization: Bearer " + secrets["STANDARD"], "", 0, ""},
		{bearer, "Authorization: Bearer a, b", "", 0, ""},
		{bearer, "Authorization: Bearer a", "", 0, "signature is wrong"},
		{bearer, "Authorization: Bearer", "", 0, "signature is missing"},
		{keyless, "X-Token: x", "", 0, "no secret"},
	} {
		headers := headersOf(c.headers)
		err := cmp.Or(c.hook.Screen(headers), c.hook.Verify(headers, []byte(c.body), time.Unix(standardSeconds+c.late, 0)))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q %s, %d s later: got %v, want %q", c.headers, c.body, c.late, err, c.want)
		}
	}
}

func TestCheck(t *testing.T) {
	names := []string{"GITHUB"}
	for _, c := range []struct {
		setting bus.Webhook
		member  string // "" if the setting is valid
	}{
		{bus.Webhook{SecretEnv: names}, ""},
		{bus.Webhook{SecretEnv: names, Signature: "S", Signed: "{body}", Time: "$.sent.at"}, ""},
		{bus.Webhook{}, "secret_env"},
		{bus.Webhook{SecretEnv: []string{"GITHUB", "PATH"}}, "secret_env"},
		{bus.Webhook{SecretEnv: []string{"UNSET"}}, "secret_env"},
		{bus.Webhook{SecretEnv: []string{secrets["STANDARD"]}}, "secret_env"},
		{bus.Webhook{SecretEnv: names, Headers: []string{"Webhook-Signature"}}, "headers"},
		{bus.Webhook{SecretEnv: names, Headers: []string{"a b"}}, "headers"},
		{bus.Webhook{SecretEnv: names, Signed: "{id}.{time}"}, "signed"},
		{bus.Webhook{SecretEnv: names, Signed: "{body}"}, "signed"},
		{bus.Webhook{SecretEnv: names, Signed: "{time}{body}{body}"}, "signed"},
		{bus.Webhook{SecretEnv: names, Signed: "{time}{url}{body}"}, "signed"},
		{bus.Webhook{SecretEnv: names, Signature: "S", Signed: "{time}{body}"}, "time"},
		{bus.Webhook{SecretEnv: names, Signature: "S", Signed: "{id}{body}"}, "id"},
		{bus.Webhook{SecretEnv: names, Signature: "$.signature"}, "signature"},
		{bus.Webhook{SecretEnv: names, Signature: "S: v1="}, "signature"},
		{bus.Webhook{SecretEnv: names, Signature: " "}, "signature"},
		{bus.Webhook{SecretEnv: names, ID: "$."}, "id"},
	} {
		switch f := fault.As(secrets.Check(&c.setting)); {
		case f == nil && c.member == "":
		case f == nil || f.Code != "invalid_member" || f.Detail["pointer"] != "/webhook/"+c.member:
			t.Errorf("%+v: got %v, want an error about %q", c.setting, f, c.member)
		case strings.Contains(f.Message, secrets["STANDARD"]):
			t.Errorf("the error has a secret: %v", f)
		}
	}
}

func TestID(t *testing.T) {
	for _, c := range []struct{ place, headers, body, want string }{
		{"X-ID", "X-ID: a b,c", "", "a b,c"},
		{"X-Meta id=", "X-Meta: t=1,id=a,v=2", "", "a"},
		{"$.event.id", "", `{"event":{"id":"\u00e9"}}`, "é"},
		{"$.id", "", `{"id":123456789012345678901234567890}`, "123456789012345678901234567890"},
		{"$.id", "", `{"id":null}`, ""},
		{"$.id", "", `[{"id":1}]`, ""},
		{"", "X-ID: a", `{"id":1}`, ""},
	} {
		h := open(t, bus.Webhook{SecretEnv: []string{"OTHER"}, Signature: "S", ID: c.place})
		if got := h.ID(headersOf(c.headers), []byte(c.body)); got != c.want {
			t.Errorf("%s of %q %s: got %q, want %q", c.place, c.headers, c.body, got, c.want)
		}
	}
}

// The values are the example of the specification.
func TestChallengeResponse(t *testing.T) {
	h := open(t, bus.Webhook{SecretEnv: []string{"STANDARD", "OTHER"}})
	const want = "v1,2WoO4Z1kjgoudcvk4PX/8LDD6FNJDEUHMtYqZpNx/FA="
	if got := h.ChallengeResponse("0njH7N3kV5eXPB+/eh+eoA2Ahvz2JgNp0iC/BLOl6yM="); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestParseSecrets(t *testing.T) {
	got, err := ParseSecrets(" A, B,", func(name string) string { return map[string]string{"A": "x\n"}[name] })
	if _, listed := got["B"]; err != nil || len(got) != 2 || got["A"] != "x" || !listed {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := ParseSecrets("hunter-2", nil); err == nil || strings.Contains(err.Error(), "hunter") {
		t.Errorf("a value in place of a name gives %v", err)
	}
}

const (
	urlEncoded    = "application/x-www-form-urlencoded; charset=utf-8"
	multipartForm = "multipart/form-data; boundary=b"
	twoParts      = "--b\r\nContent-Disposition: form-data; name=a\r\n\r\n1\r\n" +
		"--b\r\nContent-Disposition: form-data; name=b\r\n\r\nx y\r\n--b--\r\n"
)

func TestForms(t *testing.T) {
	const notForm, invalid = "not a form", "invalid_json"
	for _, c := range []struct{ contentType, body, want string }{
		{urlEncoded, "other=1&payload=%7B%22a%22%3A+1%7D", `{"a": 1}`},
		{urlEncoded, "b=%C3%A9+%22&a=&c=1&c=2", `{"a":"","b":"é \"","c":["1","2"]}`},
		{urlEncoded, ` {"a":"b=c"}`, notForm},
		{urlEncoded, "no JSON", notForm},
		{"application/json", "a=1", notForm},
		{urlEncoded, "a=%zz", invalid},
		{urlEncoded, "a=%ff", invalid},
		{multipartForm, twoParts, `{"a":"1","b":"x y"}`},
		{multipartForm, twoParts[:len(twoParts)-9], invalid},
	} {
		got := notForm
		if IsForm(c.contentType, []byte(c.body)) {
			payload, err := FromForm(c.contentType, []byte(c.body))
			got = cmp.Or(fault.CodeOf(err), string(payload))
		}
		if got != c.want {
			t.Errorf("%q: got %s, want %s", c.body, got, c.want)
		}
	}
}

// FuzzForms: a form gives its payload, valid JSON or an error of the client.
func FuzzForms(f *testing.F) {
	f.Add(urlEncoded, "a=%01&a=+&b")
	f.Add(multipartForm, twoParts)
	f.Fuzz(func(t *testing.T, contentType, body string) {
		if !IsForm(contentType, []byte(body)) {
			return
		}
		text, err := FromForm(contentType, []byte(body))
		if fields, _ := readForm(contentType, []byte(body)); err == nil && len(fields["payload"]) == 1 {
			return
		}
		if err == nil && !jsontext.Value(text).IsValid() || err != nil && fault.KindOf(err) != fault.Invalid {
			t.Errorf("got %q, %v", text, err)
		}
	})
}

// FuzzVerify: no valid setting accepts a request from somebody who lacks the secret.
func FuzzVerify(f *testing.F) {
	f.Add("", "", "", "", standardHeaders+"v1,"+standardSignature, standardBody)
	f.Add("S v1=", "{time}.{id}{body}", "S t=", "$.a[0]", "S: t=1614265330,v1="+githubSignature, `{"a":[1.5]}`)
	f.Add("Authorization Bearer", "", "$.t", "I", "Authorization: Bearer ,", `{"t":1614265330}`)
	f.Fuzz(func(t *testing.T, signature, signed, sent, id, lines, body string) {
		setting := bus.Webhook{SecretEnv: []string{"A", "B"}, Signature: signature, Signed: signed, Time: sent, ID: id}
		h, err := Secrets{"A": "whsec_bm90IGluIGFueSBzZWVkIG9mIHRoZSBmdXp6ZXI=", "B": ""}.Open(&setting)
		if err != nil {
			return
		}
		headers := headersOf(lines)
		h.ID(headers, []byte(body))
		URLVerification([]byte(body))
		if err := h.Verify(headers, []byte(body), time.Unix(standardSeconds, 0)); fault.CodeOf(err) != "invalid_signature" {
			t.Errorf("got %v", err)
		}
	})
}
