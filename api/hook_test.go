package api

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leat/api/hook"
	"leat/client"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

var testSecrets = hook.Secrets{"PARTNER": "change-me", "GENERATED": "whsec_a2V5IG9mIHRoZSBzZW5kZXI="}

const (
	hookStoredOne = `{"ok":true,"count":1,"duplicate":false}`
	hookRepeated  = `{"ok":true,"count":1,"duplicate":true}`
	partnerHook   = `"webhook":{"secret_env":["PARTNER"],"signature":"X-Signature","signed":"{body}","id":"X-ID"}`
)

func macOf(key, text string) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

func partnerSignature(body string) string {
	return fmt.Sprintf("X-Signature: %x", macOf("change-me", body))
}

// withHook starts a server with tokens, whose topic "t" has the given members.
func withHook(t *testing.T, members string) *testServer {
	s := serve(t, func(c *Config) { c.Dev, c.AutoCreate, c.Intake.Secrets = true, true, testSecrets })
	s.want(200, "", "POST", "/broker/topics", `{"name":"t",`+members+`}`, "Authorization: Bearer dev")
	return s
}

// deliver sends a body with the signature of partnerHook.
func (s *testServer) deliver(want, body string, headers ...string) {
	s.t.Helper()
	s.want(200, want, "POST", "/hooks/t", body, append(headers, partnerSignature(body))...)
}

// recordsOfT returns the records of the topic "t", partition by partition, each as "KEY|VALUE|NAME=HEADER|…".
func (s *testServer) recordsOfT() (all []string) {
	topic, _ := s.node.Topic("t")
	for p := range topic.Partitions {
		frames, err := s.node.Read("t", p, 0, 16<<20, nil)
		s.node.must(err)
		cursor := frames.Records(0)
		for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
			text := fmt.Sprintf("%s|%s", r.Key, r.Value)
			for name, value := range r.Headers.All() {
				text += fmt.Sprintf("|%s=%s", name, value)
			}
			all = append(all, text)
		}
	}
	return all
}

func (s *testServer) wantRecordsOfT(want ...string) {
	s.t.Helper()
	if got := s.recordsOfT(); !slices.Equal(got, want) {
		s.t.Errorf("the topic has\n%.300q, want\n%.300q", got, want)
	}
}

// TestSendersOfTheManual gives a topic each row of the manual as its setting, and signs as that sender documents it.
func TestSendersOfTheManual(t *testing.T) {
	t.Parallel()
	const now, secret = "1700000000", "whsec_a2V5IG9mIHRoZSBzZW5kZXI="
	b64 := base64.StdEncoding.EncodeToString
	senders := map[string]struct {
		sign func(body string) []string
		kept string
	}{
		"Standard Webhooks": {func(body string) []string {
			return []string{"webhook-id: m1", "webhook-timestamp: " + now,
				"webhook-signature: v1,AAAA v1," + b64(macOf("key of the sender", "m1."+now+"."+body))}
		}, ""},
		"GitHub": {func(body string) []string {
			return []string{"X-GitHub-Delivery: d1", "X-GitHub-Event: push",
				fmt.Sprintf("X-Hub-Signature-256: sha256=%x", macOf(secret, body))}
		}, "|X-GitHub-Event=push"},
		"Stripe": {func(body string) []string {
			return []string{fmt.Sprintf("Stripe-Signature: t=%s,v1=00,v1=%x,v0=00", now, macOf(secret, now+"."+body))}
		}, ""},
		"Slack": {func(body string) []string {
			return []string{"X-Slack-Request-Timestamp: " + now,
				fmt.Sprintf("X-Slack-Signature: v0=%x", macOf(secret, "v0:"+now+":"+body))}
		}, ""},
		"Shopify": {func(body string) []string {
			return []string{"X-Shopify-Webhook-Id: w1", "X-Shopify-Topic: orders/paid",
				"X-Shopify-Hmac-Sha256: " + b64(macOf(secret, body))}
		}, "|X-Shopify-Topic=orders/paid"},
	}
	page, err := os.ReadFile("../docs/http/webhooks.md")
	if err != nil {
		t.Fatal(err)
	}
	settingOf := func(sender string) string {
		row := regexp.MustCompile(`(?m)^\| ` + sender + ` \|(.*)\|(.*)\|(.*)\|(.*)\|(.*)\|$`).FindStringSubmatch(string(page))
		if row == nil {
			t.Fatalf("the manual has no row for %s", sender)
		}
		setting := map[string]any{"secret_env": []string{"PARTNER", "GENERATED"}}
		for i, name := range []string{"signature", "signed", "time", "id", "headers"} {
			if cell := strings.Trim(row[i+1], " `"); cell != "" && name == "headers" {
				setting[name] = []string{cell}
			} else if cell != "" {
				setting[name] = cell
			}
		}
		text, _ := json.Marshal(setting)
		return `"webhook":` + string(text)
	}
	const body, changed = `{"id":"e1","event_id":"e1","try":1}`, `{"id":"e1","event_id":"e1","try":2}`
	for name, sender := range senders {
		t.Run(name, func(t *testing.T) {
			s := withHook(t, settingOf(name))
			s.wantError(401, "invalid_signature", "POST", "/hooks/t", body, "Authorization: Bearer dev")
			s.wantError(401, "invalid_signature", "POST", "/hooks/t", changed, sender.sign(body)...)
			s.want(200, hookStoredOne, "POST", "/hooks/t", body, sender.sign(body)...)
			s.want(200, hookRepeated, "POST", "/hooks/t", body, sender.sign(body)...)
			s.want(200, hookRepeated, "POST", "/hooks/t", changed, sender.sign(changed)...)
			s.wantRecordsOfT("|" + body + sender.kept)
		})
	}
	s := withHook(t, settingOf("A bearer token"))
	s.wantError(401, "invalid_signature", "POST", "/hooks/t", body, "Authorization: Bearer dev")
	s.want(200, hookStoredOne, "POST", "/hooks/t", body, "Authorization: Bearer change-me")
}

func TestHookBodies(t *testing.T) {
	t.Parallel()
	s := withHook(t, `"partitions":1,`+partnerHook)
	const form = "Content-Type: application/x-www-form-urlencoded"
	s.deliver(`{"ok":true,"count":2,"duplicate":false}`, `[{"a":1},{"a":2}]`)
	s.deliver(`{"ok":true,"count":2,"duplicate":false}`, `{"a":3}{"a":4}`, form, "Leat-Header-X: unsigned", "Idempotency-Key: k")
	s.deliver(hookStoredOne, "payload=%7B%22a%22%3A5%7D", form, "Idempotency-Key: k")
	s.deliver(hookStoredOne, "a=6+7", form)
	s.deliver(hookStoredOne, gzipOf(`{"a":8}`), "Content-Encoding: gzip")
	s.deliver(`{"ok":true,"count":0,"duplicate":false}`, `[]`)
	s.want(200, hookStoredOne, "POST", "/hooks/t?from=anybody&rows=r", `{"r":[{"a":9}]}`, partnerSignature(`{"r":[{"a":9}]}`))
	for _, body := range []string{"", "no JSON", `{"a":9}{"a":`, "payload=no"} {
		s.wantError(400, "invalid_json", "POST", "/hooks/t", body, partnerSignature(body), form)
	}
	s.wantRecordsOfT(`|{"a":1}`, `|{"a":2}`, `|{"a":3}`, `|{"a":4}`, `|{"a":5}`, `|{"a":"6 7"}`, `|{"a":8}`, `|{"a":9}`)

	c, err := client.New(client.Options{Servers: []string{"http://" + s.address}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	header := http.Header{"X-Signature": {fmt.Sprintf("%x", macOf("change-me", "{}"))}, "X-Id": {"1"}}
	for _, duplicate := range []bool{false, true} {
		if done, err := c.Deliver(t.Context(), "t", header, []byte("{}")); err != nil || done.Records != 1 || done.Duplicate != duplicate {
			t.Errorf("the client gets %+v, %v", done, err)
		}
	}
}

func TestHookReadsLittleBeforeTheSignature(t *testing.T) {
	t.Parallel()
	s := withHook(t, partnerHook)
	// fasthttp waits for the first bytes of a body. The answers come although the rest is never sent.
	head := "POST /hooks/t HTTP/1.1\r\nHost: localhost\r\n"
	begun := strings.Repeat(" ", 16<<10)
	for request, want := range map[string]int{
		head + "Content-Length: 500000\r\n\r\n" + begun:                                                      401,
		head + "X-Signature: 00\r\nContent-Length: 1048577\r\n\r\n" + begun:                                  413,
		head + "X-Signature: 00\r\nTransfer-Encoding: chunked\r\n\r\n200000\r\n" + strings.Repeat(begun, 65): 413,
	} {
		if a := exchange(t, testenv.Dial(t, s.address), request); a.StatusCode != want || !a.Close {
			t.Errorf("%.90q: got %+v, want %d", request, a, want)
		}
	}
	large := gzipOf(`{"a":"` + strings.Repeat("a", hook.BodyBytes) + `"}`)
	s.wantError(401, "invalid_signature", "POST", "/hooks/t", large, "Content-Encoding: gzip", partnerSignature(""))
	s.wantError(413, "body_too_large", "POST", "/hooks/t", large, "Content-Encoding: gzip", partnerSignature(large))
	s.wantRecordsOfT()

	// Only a valid signature keeps the connection open.
	for signed, closes := range map[string]bool{"{}": false, "[]": true} {
		a := exchange(t, testenv.Dial(t, s.address), head+partnerSignature(signed)+"\r\nContent-Length: 2\r\n\r\n{}")
		if a.Close != closes {
			t.Errorf("with the signature of %s: %+v", signed, a)
		}
	}
}

func TestHookHandshakes(t *testing.T) {
	t.Parallel()
	s := withHook(t, partnerHook)
	s.deliver(`{"challenge":"abc"}`, `{"token":"x","challenge":"abc","type":"url_verification"}`)
	s.wantError(401, "invalid_signature", "POST", "/hooks/t", `{"challenge":"abc","type":"url_verification"}`)
	a := s.do("OPTIONS", "/hooks/t", http.NoBody, "WebHook-Request-Origin: events.example", "WebHook-Request-Rate: 120")
	if a.status != 200 || a.header.Get("WebHook-Allowed-Origin") != "events.example" || a.header.Get("WebHook-Allowed-Rate") != "*" {
		t.Errorf("OPTIONS: %+v", a)
	}
	challenge := func(key string, headers ...string) {
		t.Helper()
		a := s.do("POST", "/hooks/t", strings.NewReader("{}"), append(headers, "webhook-challenge: abc")...)
		want := "v1," + base64.StdEncoding.EncodeToString(macOf(string(macOf(key, "wev-v1")), "abc"))
		if a.status != 204 || a.header.Get("webhook-challenge-response") != want {
			t.Errorf("got %+v, want %s", a, want)
		}
	}
	s.wantError(401, "invalid_signature", "POST", "/hooks/t", "{}", "webhook-challenge: abc")
	challenge("change-me", partnerSignature("{}"))
	s.want(200, "", "PATCH", "/broker/topics/t", `{"webhook":{"secret_env":["GENERATED","PARTNER"]}}`, "Authorization: Bearer dev")
	challenge("key of the sender")
	s.wantRecordsOfT()
}

func TestHookSettingAndMetrics(t *testing.T) {
	t.Parallel()
	const admin = "Authorization: Bearer dev"
	s := withHook(t, partnerHook)
	const unlisted = `"webhook":{"secret_env":["HOME"]}}`
	s.wantError(400, "invalid_member", "PATCH", "/broker/topics/t", "{"+unlisted, admin)
	s.wantError(400, "invalid_member", "POST", "/broker/topics", `{"name":"refused",`+unlisted, admin)
	s.wantError(404, "unknown_topic", "GET", "/broker/topics/refused", "", admin)
	s.want(200, "", "POST", "/broker/topics", `{"name":"plain"}`, admin)
	first := s.do("POST", "/hooks/plain", http.NoBody)
	checkError(t, first, 404, "not_found", "a topic without a hook")
	for _, name := range []string{"plain", "missing", "%24results", "%ff"} {
		for _, method := range []string{"POST", "OPTIONS"} {
			if a := s.do(method, "/hooks/"+name, strings.NewReader("{}"), partnerSignature("{}")); a.body != first.body {
				t.Errorf("%s %s: %+v", method, name, a)
			}
		}
	}
	s.deliver(hookStoredOne, "{}", "X-ID: 1")
	s.deliver(hookRepeated, "{}", "X-ID: 1")
	s.deliver(hookStoredOne, "{}", "X-ID: 2")
	s.do("OPTIONS", "/hooks/t", http.NoBody)
	s.wantError(401, "invalid_signature", "POST", "/hooks/t", "{}")
	counts := func() (all []string) {
		for _, m := range s.scrape(admin)[hookRequests].GetMetric() {
			all = append(all, fmt.Sprint(seriesOf("", m), " ", m.GetCounter().GetValue()))
		}
		return all
	}
	if got, want := counts(), []string{" duplicate t 1", " handshake t 1", " invalid_signature t 1", " stored t 2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	s.want(200, "", "PATCH", "/broker/topics/t", `{"webhook":false}`, admin)
	s.wantError(404, "not_found", "POST", "/hooks/t", "{}", partnerSignature("{}"))
	s.want(200, "", "DELETE", "/broker/topics/t", "", admin)
	if got := counts(); got != nil {
		t.Errorf("a deleted topic has %q", got)
	}
}

func TestHookWithKeyField(t *testing.T) {
	t.Parallel()
	s := withHook(t, `"key_field":"k",`+partnerHook)
	s.deliver(hookStoredOne, `{"k":0}`, "X-ID: one")
	for k := range 20 { // most of these keys have another partition
		s.deliver(hookRepeated, fmt.Sprintf(`{"k":%d}`, k), "X-ID: one")
	}
	s.wantError(422, "invalid_row", "POST", "/hooks/t", `{"k":[]}`, partnerSignature(`{"k":[]}`))
	s.wantRecordsOfT(`0|{"k":0}`)

	// A delivery that is stored in part is completed by its repetition.
	const batch = `[{"k":1},{"k":2},{"k":3},{"k":4},{"k":5},{"k":6}]`
	s.node.failAppends(func(_ context.Context, a bus.Append) error {
		if bytes.Contains(a.Block.Bytes, []byte(`{"k":3}`)) {
			return fault.New(fault.Timeout, "unknown_outcome", "not now")
		}
		return nil
	})
	if m := s.wantError(503, "unknown_outcome", "POST", "/hooks/t", batch, partnerSignature(batch), "X-ID: two"); m["retryable"] != true {
		t.Errorf("with an ID: %v", m)
	}
	if m := s.wantError(503, "unknown_outcome", "POST", "/hooks/t", `{"k":3}`, partnerSignature(`{"k":3}`)); m["retryable"] != false {
		t.Errorf("without an ID: %v", m)
	}
	s.node.failAppends(nil)
	s.deliver(`{"ok":true,"count":6,"duplicate":false}`, batch, "X-ID: two")
	s.deliver(`{"ok":true,"count":6,"duplicate":true}`, batch, "X-ID: two")
	if got := s.recordsOfT(); len(got) != 7 {
		t.Errorf("the topic has %q", got)
	}
}
