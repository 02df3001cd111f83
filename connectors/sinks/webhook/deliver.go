package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/spec"
)

// delivery is a request to a webhook.
type delivery struct {
	key  string    // the same if the request is repeated
	at   time.Time // of this attempt
	body []byte
}

const maxWait = time.Hour // a longer Retry-After counts as this

const (
	headerContentType = "Content-Type"
	headerAgent       = "User-Agent"
	headerKey         = "Idempotency-Key"
	// headerSignature has "sha256=" and the HMAC-SHA256 of the body, in hexadecimal.
	headerSignature = "Leat-Signature"
	// The headers of the specification Standard Webhooks. They also sign the key and the time of the request.
	headerStandardID        = "Webhook-Id"
	headerStandardTime      = "Webhook-Timestamp"
	headerStandardSignature = "Webhook-Signature"
)

// post sends a request. refusal is the response of a receiver that objects to the body, "" if it was accepted. After
// an error the same request may be sent again, once p.Wait is over.
func (r *Receivers) post(ctx context.Context, w *options, d delivery, p *sink.Patience) (refusal string, err error) {
	p.Wait = 0
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(w.Timeout, r.timeout))
	defer cancel()
	to, err := r.endpointOf(w)
	if err != nil {
		return "", errUnsent(w, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to.url.String(), bytes.NewReader(d.body))
	if err != nil {
		return "", fault.New(fault.Invalid, spec.CodeInvalid, "the URL of the webhook is not valid")
	}
	request.Header.Set(headerContentType, "application/json")
	request.Header.Set(headerAgent, "leat")
	for name, value := range to.headers {
		request.Header.Set(name, value)
	}
	request.Header.Set(headerKey, d.key)
	if w.SecretEnv != "" {
		secret, err := r.secret(w.SecretEnv)
		if err != nil {
			return "", errUnsent(w, err)
		}
		d.sign(request.Header, secret)
	}
	response, err := r.client.Do(request)
	if err != nil {
		if inner := (*url.Error)(nil); errors.As(err, &inner) { // drop the text of url.Error, which contains the whole URL
			err = inner.Err
		}
		if text := to.redact(err.Error()); text != err.Error() { // as for a malformed redirect
			err = errors.New(text)
		}
		return "", errUnsent(w, err)
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes)) // only the status matters
	status := response.StatusCode
	if status/100 == 2 {
		return "", nil
	}
	text := "the receiver answered " + response.Status
	if said := strings.TrimSpace(strings.ToValidUTF8(string(answer), "")); said != "" {
		text += ": " + said
	}
	text = output.Truncate(to.redact(text), output.MaxReasonBytes)
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return text, nil
	}
	if p.Wait = retryAfter(response.Header.Get("Retry-After"), d.at); p.Wait > 0 {
		text = fmt.Sprintf("asked to wait for %v, %s", p.Wait, text)
	}
	return "", errUnsent(w, errors.New(text))
}

// retryAfter reads a header that has seconds or a time. The result is 0 if it is missing or invalid.
func retryAfter(text string, now time.Time) (wait time.Duration) {
	if seconds, err := strconv.ParseUint(text, 10, 64); err == nil {
		wait = time.Duration(min(seconds, uint64(maxWait/time.Second))) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		wait = at.Sub(now)
	}
	return max(0, min(wait, maxWait))
}

// sign adds the signatures of a request.
func (d *delivery) sign(header http.Header, secret string) {
	header.Set(headerSignature, "sha256="+hex.EncodeToString(authenticate(secret, string(d.body))))
	id := strings.ReplaceAll(d.key, ".", "_") // a dot separates the signed parts
	at := strconv.FormatInt(d.at.Unix(), 10)
	key, _ := signingKey(secret)
	header.Set(headerStandardID, id)
	header.Set(headerStandardTime, at)
	header.Set(headerStandardSignature,
		"v1,"+base64.StdEncoding.EncodeToString(authenticate(key, id+"."+at+"."+string(d.body))))
}

// signingKey returns the key of Standard Webhooks for a secret. Like its libraries, it does not insist on the padding.
// If the secret is malformed or asymmetric, ok is false, and the key is its text.
func signingKey(secret string) (key string, ok bool) {
	encoded, found := strings.CutPrefix(secret, "whsec_")
	if !found {
		return secret, !strings.HasPrefix(secret, "whsk_")
	}
	raw, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "= \t\r\n"))
	if err != nil {
		return secret, false
	}
	return string(raw), true
}

// authenticate returns the HMAC-SHA256 of a text.
func authenticate(key, text string) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	_, _ = io.WriteString(mac, text)
	return mac.Sum(nil)
}

func errUnsent(w *options, err error) error {
	return fault.New(fault.Unavailable, "not_ready", "send rows to %s: %w", w.Origin(), err)
}
