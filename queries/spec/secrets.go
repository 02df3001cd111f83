package spec

import (
	"bytes"
	"cmp"
	"net/url"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/usertext"
)

// The URL and the headers of a webhook are stored as they were given, and never shown again. Whatever shows a spec
// calls Masked, and whatever accepts one calls Unmasked.

// Mask stands for a value that is not shown.
const Mask = "********"

// webhookValues has the strings of a spec that may be secret.
type webhookValues struct {
	doc    *document
	report *Reporter
	url    *Node   // nil if the spec has no webhook
	all    []*Node // the URL and the values of the headers, in the order of the text
}

// webhookOf finds the values in a spec, which may have comments and need not be valid.
func webhookOf(text []byte) (w webhookValues) {
	if !bytes.Contains(text, []byte("webhook")) && !bytes.Contains(text, []byte(`\u`)) {
		return w
	}
	w.doc, w.report = readDocument(usertext.PlainJSON(text))
	sink := w.doc.root.Member("sink")
	if n := sink.Member("webhook"); n != nil && n.Kind == codecs.String {
		w.url, w.all = n, []*Node{n}
	}
	if headers := sink.Member("headers"); w.url != nil && headers != nil {
		w.all = append(w.all, headers.Children...)
	}
	w.all = slices.DeleteFunc(w.all, func(n *Node) bool { return n.Kind != codecs.String })
	slices.SortFunc(w.all, func(a, b *Node) int { return cmp.Compare(a.start, b.start) })
	return w
}

// origin returns the scheme, host and port of the URL, or "" if it is not valid.
func (w webhookValues) origin() string {
	if w.url == nil {
		return ""
	}
	u, err := url.Parse(w.url.Value.Str)
	if err != nil || u.Host == "" {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// shown returns what Masked has in place of a value.
func (w webhookValues) shown(n *Node) string {
	switch origin := w.origin(); {
	case n != w.url || origin == "":
		return Mask
	case strings.EqualFold(strings.TrimSuffix(n.Value.Str, "/"), origin):
		return n.Value.Str
	default:
		return origin + "/" + Mask
	}
}

// replaced returns text with other JSON for the values. If with returns "", a value stays.
func (w webhookValues) replaced(text []byte, with func(*Node) string) []byte {
	for _, n := range slices.Backward(w.all) { // so that the remaining offsets stay valid
		if value := with(n); value != "" {
			text = slices.Concat(text[:n.start], []byte(value), text[n.start+len(w.doc.excerpt(n)):])
		}
	}
	return text
}

// Masked returns a spec with Mask for the values of its webhook's headers, and for all of the URL except the scheme,
// host and port. Comments and white space stay the same.
func Masked(text []byte) []byte {
	w := webhookOf(text)
	return w.replaced(text, func(n *Node) string {
		if shown := w.shown(n); shown != n.Value.Str {
			return string(codecs.AppendJSONString(nil, shown))
		}
		return ""
	})
}

func hasMask(n *Node) bool { return strings.Contains(n.Value.Str, Mask) }

// HasMask reports whether a spec needs Unmasked.
func HasMask(text []byte) bool { return slices.ContainsFunc(webhookOf(text).all, hasMask) }

// Unmasked reverses Masked. stored has the valid specs of the query's versions, newest first. The values come from the
// version whose masked spec is text, or else from the newest one with the same scheme, host and port. So a value never
// goes to another host than the one for which it was given. Each mask without a value is a problem.
func Unmasked(text []byte, stored ...[]byte) ([]byte, Problems) {
	w := webhookOf(text)
	if w.url == nil || w.report.Found() > 0 { // the parser reports it
		return text, nil
	}
	var from webhookValues
	for _, candidate := range stored {
		other := webhookOf(candidate)
		if w.origin() == "" || !strings.EqualFold(other.origin(), w.origin()) {
			continue
		}
		if Differences(usertext.PlainJSON(Masked(candidate)), w.doc.text) == nil {
			from = other
			break
		}
		if from.url == nil {
			from = other
		}
	}
	return w.replaced(text, func(n *Node) string {
		if !hasMask(n) {
			return ""
		}
		for _, old := range from.all {
			same := (old == from.url) == (n == w.url) && strings.EqualFold(old.Name, n.Name)
			if same && (strings.EqualFold(n.Value.Str, from.shown(old)) || n.Value.Str == old.Value.Str) {
				return from.doc.excerpt(old)
			}
		}
		what, field := "the header "+codecs.Excerpt(n.Name), "headers_env"
		if n == w.url {
			what, field = "the URL of the webhook", "url_env"
		}
		w.report.Invalid(n, "%s has the mask %s, but no query of this name has stored a value for it and this host: "+
			"write the whole value, or name a variable of the node in %q and list it in --webhook-env", what, Mask, field)
		return ""
	}), w.report.Problems()
}
