// Package webhook is the sink that sends rows to an HTTP server, each of them at least once. It connects only to the
// hosts that the settings of the node allow.
package webhook

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/internal/feature"
	"leat/log"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/sink/remote"
	"leat/queries/spec"
)

// Kind describes the sinks to webhooks.
var Kind = sink.Kind{
	Form:  `{"webhook": URL}`,
	Alone: `a "webhook" sink sends whole rows as JSON, so it cannot have %q`,
	Members: []sink.Member{
		{Name: "webhook", Doc: "the URL to `POST` to. The node has to [allow its host](../operations/security.md#webhooks)",
			Value: `"${https://}"`},
		{Name: "batch",
			Doc: "the number of rows per request, at most 1000; default 100. A request is sent when it is full, or " +
				"after a second",
			Value: "${1:100}"},
		{Name: "headers", Doc: "further headers, such as `{\"Authorization\": \"Bearer …\"}`. Their values are " +
			"[masked](#secrets-of-webhooks)",
			Value: `{ "${}": "" }`},
		{Name: "headers_env", Doc: "further headers, each with the node's environment variable that has its value",
			Value: `{ "${}": "" }`},
		{Name: "url_env", Doc: "the node's environment variable with the whole URL. `webhook` then has only its scheme " +
			"and host",
			Value: `"${}"`},
		{Name: "secret_env", Doc: "the node's environment variable with the key for signing requests. The node has to " +
			"[allow it](../operations/security.md#webhooks)",
			Value: `"${}"`},
		sink.Withdrawals,
	},
	Read: readWebhook,
}

// options are the members of a sink to a webhook.
type options struct {
	URL        string
	Batch      int               // maximum number of rows in a request
	Headers    map[string]string // headers of each request, in addition to those of the sink itself
	SecretEnv  string            // environment variable with the key of the signatures; "" = requests are not signed
	URLEnv     string            // environment variable with the URL, which has the origin of URL; "" = none
	HeadersEnv map[string]string // further headers, with the environment variables that have their values
}

// Origin returns the part of the URL that is not secret.
func (w *options) Origin() string {
	u, err := url.Parse(w.URL)
	if err != nil {
		return ""
	}
	return originOf(u)
}

func originOf(u *url.URL) string { return u.Scheme + "://" + u.Host }

const (
	defaultWebhookBatch = 100
	maxWebhookBatch     = 1000
	maxWebhookHeaders   = 32
)

var (
	headerName   = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]{1,256}$")
	variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	// reservedHeaders are the headers that the sink sets itself.
	reservedHeaders = map[string]bool{
		"Host": true, "Content-Length": true, "Transfer-Encoding": true, "Connection": true, "Te": true, "Trailer": true,
		"Upgrade": true, "Idempotency-Key": true, "Leat-Signature": true,
	}
)

func readWebhook(r *spec.Reader, n *spec.Node) sink.Target {
	w, at := &options{Batch: defaultWebhookBatch}, n.Member("webhook")
	if text, ok := r.Text(at); ok {
		w.URL = text
		if u, err := url.Parse(text); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
			u.Fragment != "" || strings.ContainsFunc(u.Host, func(r rune) bool { return r > '~' }) {
			r.Invalid(at, `"webhook" has to be a URL like https://hooks.example.com/orders`)
		}
	}
	if m := n.Member("batch"); m != nil {
		if m.Kind != codecs.Int || m.Value.Int() < 1 || m.Value.Int() > maxWebhookBatch {
			r.Invalid(m, `"batch" has to be a number of rows from 1 to %d`, maxWebhookBatch)
		} else {
			w.Batch = int(m.Value.Int())
		}
	}
	w.SecretEnv, w.URLEnv = readVariable(r, n.Member("secret_env")), readVariable(r, n.Member("url_env"))
	if w.URLEnv != "" && w.Origin() != "" && !strings.EqualFold(strings.TrimSuffix(w.URL, "/"), w.Origin()) {
		r.Invalid(at, `with "url_env", "webhook" has only the scheme and the host, like https://hooks.example.com`)
	}
	w.Headers = readHeaders(r, n.Member("headers"), func(m *spec.Node) string {
		text, _ := r.Text(m)
		if hasControl(text) {
			r.Invalid(m, "the value of header %s has a control character", http.CanonicalHeaderKey(m.Name))
		}
		return text
	})
	w.HeadersEnv = readHeaders(r, n.Member("headers_env"), func(m *spec.Node) string {
		if _, twice := w.Headers[http.CanonicalHeaderKey(m.Name)]; twice {
			r.Invalid(m, `the header %s is also in "headers"`, m.Name)
		}
		return readVariable(r, m)
	})
	address := w.URL
	if w.URLEnv != "" {
		address = w.Origin() + " $" + w.URLEnv
	}
	t := sink.Target{
		Kind: "webhook", Name: w.Origin(), Address: address, Movable: true, Refuses: true, Urgent: true, Options: w,
		Settings: map[string]any{"batch": w.Batch}, Manner: ", up to " + strconv.Itoa(w.Batch) + " rows at once",
	}
	if w.URLEnv != "" || len(w.HeadersEnv) > 0 {
		t.Features = []feature.Feature{feature.WebhookVariables}
	}
	sink.ReadWithdrawals(r, n, &t)
	return t
}

// readVariable reads the name of an environment variable. n may be nil.
func readVariable(r *spec.Reader, n *spec.Node) string {
	if n == nil {
		return ""
	}
	text, ok := r.Text(n)
	if ok && !variableName.MatchString(text) {
		r.Invalid(n, `%q has to be the name of an environment variable, not the secret itself`, n.Name)
	}
	return text
}

func hasControl(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}

// readHeaders reads an object with a member for each header. n may be nil.
func readHeaders(r *spec.Reader, n *spec.Node, readValue func(*spec.Node) string) map[string]string {
	if n == nil {
		return nil
	}
	if n.Kind != codecs.Object || len(n.Children) > maxWebhookHeaders {
		r.Invalid(n, `%q has to be an object with at most %d headers`, n.Name, maxWebhookHeaders)
		return nil
	}
	headers := map[string]string{}
	for _, m := range n.Children {
		switch name := http.CanonicalHeaderKey(m.Name); {
		case !headerName.MatchString(m.Name):
			r.Invalid(m, "%q is not a valid header name", m.Name)
		case reservedHeaders[name]:
			r.Invalid(m, "the header %s is set by the sink", name)
		default:
			headers[name] = readValue(m)
		}
	}
	return headers
}

// Check implements sink.Driver. A query keeps its secret, even if new ones may not use the variable.
func (r *Receivers) Check(to *sink.Target, before []sink.Target) error {
	w := to.Options.(*options)
	return r.check(w, func() bool {
		return slices.ContainsFunc(before, func(t sink.Target) bool {
			other, ok := t.Options.(*options)
			return ok && other.URL == w.URL && other.SecretEnv == w.SecretEnv
		})
	})
}

// Writer implements sink.Driver.
func (r *Receivers) Writer(c sink.Config) sink.Writer {
	return &writer{Writer: remote.Writer{Config: c}, receivers: r, to: c.Sink.Options.(*options)}
}

// maxBatchWait is the maximum time that a row waits for a full request.
const maxBatchWait = time.Second

// writer sends rows to an HTTP server, in order and at least once.
//
// A batch is recorded in the progress before it is sent, so it is sent again with the same rows and the same
// idempotency key after a restart. The version of the document is a fence, as for topics.
type writer struct {
	remote.Writer
	receivers *Receivers
	to        *options
	buf       []byte
	body      []byte
	values    [][]byte
	routes    [][]byte // routes of the rows, for the dead letters
}

func (t *writer) Open(ctx context.Context) error {
	found, err := t.Begin(ctx)
	switch {
	case err != nil:
		return err
	case !found:
		return t.Save(ctx, remote.Progress{Webhook: t.to.Origin(), From: t.Start, End: t.Start}, log.Block{})
	case t.Saved.From == t.Saved.End:
		return nil
	}
	if end := t.Saved.From + log.Offset(t.to.Batch); end < t.Saved.End { // an edit has reduced "batch"
		next := t.Saved
		next.End = end
		if err := t.Save(ctx, next, log.Block{}); err != nil {
			return err
		}
	}
	return t.send(ctx)
}

func (t *writer) Next() log.Offset { return t.Saved.End }

// Write sends one batch. It waits for a second if there are not enough rows to fill it.
func (t *writer) Write(ctx context.Context, to log.Offset) error {
	full := t.Saved.End + log.Offset(t.to.Batch)
	waited := t.Clock.After(maxBatchWait)
	for late := to == t.End; to < full && !late; {
		grown, err := t.Logs.Wait(t.LogTopic(), 0, to)
		if err != nil {
			return fmt.Errorf("wait for %s: %w", t.LogTopic(), err)
		}
		select {
		case <-grown:
		case <-waited:
			late = true
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		own, err := t.Partition()
		if err != nil {
			return err
		}
		to = own.Next
	}
	next := t.Saved
	next.From = next.End
	end, err := t.collect(next.From, min(to, full), sink.BatchBytes)
	if err == nil && len(t.values) == 0 {
		end, err = t.endOfOmitted(end, to)
	}
	if err != nil {
		return err
	}
	if end == next.From {
		return sink.ErrShort(t.LogTopic(), end, to)
	}
	next.End, next.Webhook = end, t.to.Origin()
	if err := t.Save(ctx, next, log.Block{}); err != nil {
		return err
	}
	return t.post(ctx)
}

// endOfOmitted returns the end of the omitted records that begin at from, looking at no more than sink.BatchBytes.
// They form one empty batch, because recording each of many withdrawals by itself would delay the next row.
func (t *writer) endOfOmitted(from, to log.Offset) (end log.Offset, err error) {
	end = from
	pass := func(first log.Offset, _, keys [][]byte) {
		for i := 0; i < len(keys) && end == first+log.Offset(i) && t.Sink.Omits(keys[i]); i++ {
			end++
		}
	}
	_, err = output.Scan(t.Logs, t.LogTopic(), from, to, sink.BatchBytes, &t.buf, pass)
	return end, err
}

// Rest records that the last batch has been sent.
func (t *writer) Rest(ctx context.Context) error {
	if t.Saved.From == t.Saved.End {
		return nil
	}
	next := t.Saved
	next.From = next.End
	return t.Save(ctx, next, log.Block{})
}

// send sends the recorded batch again.
func (t *writer) send(ctx context.Context) error {
	end, err := t.collect(t.Saved.From, t.Saved.End, 0)
	if err != nil {
		return err
	}
	if end != t.Saved.End {
		return sink.ErrShort(t.LogTopic(), end, t.Saved.End)
	}
	return t.post(ctx)
}

// collect reads the rows of a batch. It stops after maxBytes bytes, if that is not 0, and returns the offset after the
// last row.
func (t *writer) collect(from, to log.Offset, maxBytes int) (end log.Offset, err error) {
	t.body, t.values, t.routes = t.body[:0], t.values[:0], t.routes[:0]
	return output.Scan(t.Logs, t.LogTopic(), from, to, maxBytes, &t.buf, func(_ log.Offset, values, keys [][]byte) {
		for i, value := range values {
			if t.Sink.Omits(keys[i]) {
				continue
			}
			t.values = append(t.values, append([]byte(nil), value...))
			t.routes = append(t.routes, append([]byte(nil), output.Route(keys[i])...))
		}
	})
}

// post sends the batch, and makes dead letters of its rows if the receiver refuses them.
func (t *writer) post(ctx context.Context) error {
	if len(t.values) == 0 { // all records of the batch are omitted
		return nil
	}
	if t.to.Batch == 1 {
		t.body = append(t.body, t.values[0]...)
	} else {
		for i, value := range t.values {
			t.body = append(append(t.body, "[,"[min(i, 1)]), value...)
		}
		t.body = append(t.body, ']')
	}
	refusal, err := t.receivers.post(ctx, t.to, delivery{
		key: fmt.Sprintf("%s/%s%s/%d", t.FirstName, t.ID, t.Saved.Run, t.Saved.From), at: t.Clock.Now(), body: t.body,
	}, t.Patience)
	if err != nil || refusal == "" {
		return err
	}
	if t.StopOnError {
		return sink.ErrStopped(t.Saved.From, refusal)
	}
	next := t.Saved
	next.Skipped += int64(len(t.values))
	next.LastSkip = &sink.Skip{Offset: next.From, Reason: refusal}
	next.From = next.End
	var letters log.Block
	for i, value := range t.values {
		t.AddLetter(&letters, t.routes[i], value, refusal)
	}
	return t.Save(ctx, next, letters)
}
