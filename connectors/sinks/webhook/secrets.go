package webhook

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"leat/queries/spec"
)

// variable is an element of --webhook-env.
type variable struct {
	name string
	// host may receive the value in a header. Without one, the value is a signing key, which never leaves the node, or a
	// URL, which goes only to its own host.
	host *receiver
}

// goesTo reports whether a header may carry the value to a URL. It travels unencrypted only to a port that is listed.
func (v variable) goesTo(u *url.URL) bool {
	return v.host != nil && v.host.matches(u.Hostname(), portOf(u)) && (u.Scheme == "https" || v.host.port != "")
}

// allowVariables reads --webhook-env. An error does not quote the list, in which a shell may have put a value in place
// of a name.
func (r *Receivers) allowVariables(list string) error {
	for i, text := range strings.Split(list, ",") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		name, host, bound := strings.Cut(text, "@")
		v := variable{name: name}
		to, err := parseReceiver(host)
		if !variableName.MatchString(name) || bound && err != nil {
			return fmt.Errorf("entry %d is not NAME or NAME@HOST: write the name of the variable, without $ or its value", i+1)
		}
		if bound {
			v.host = &to
		}
		r.variables = append(r.variables, v)
	}
	return nil
}

// Lists reports whether --webhook-env has a variable.
func (r *Receivers) Lists(name string) bool {
	return slices.ContainsFunc(r.variables, func(v variable) bool { return v.name == name })
}

// endpoint is where the requests of a sink go, with the values of its variables.
type endpoint struct {
	url     *url.URL
	headers map[string]string
}

// endpointOf reads the variables of a sink. It checks the node's list each time, because each node has its own.
func (r *Receivers) endpointOf(w *options) (e endpoint, err error) {
	if e.url, err = url.Parse(w.URL); err != nil {
		return e, errInvalidURL
	}
	if name := w.URLEnv; name != "" {
		if !r.Lists(name) {
			return e, errNotListed("url_env", name, name)
		}
		value := strings.TrimSpace(r.getenv(name))
		if value == "" {
			return e, errNotSet("url_env", name)
		}
		if e.url, err = url.Parse(value); err != nil || !strings.EqualFold(originOf(e.url), w.Origin()) {
			return e, fmt.Errorf(`the environment variable %s, which "url_env" names, is not a URL at %s`, name, w.Origin())
		}
	}
	e.headers = map[string]string{}
	maps.Copy(e.headers, w.Headers)
	for _, header := range slices.Sorted(maps.Keys(w.HeadersEnv)) {
		name := w.HeadersEnv[header]
		if !slices.ContainsFunc(r.variables, func(v variable) bool {
			return v.name == name && v.goesTo(e.url)
		}) {
			return e, errNotListed("headers_env", name, name+"@"+net.JoinHostPort(e.url.Hostname(), portOf(e.url)))
		}
		value := strings.TrimSpace(r.getenv(name))
		if value == "" {
			return e, errNotSet("headers_env", name)
		}
		if hasControl(value) {
			return e, fmt.Errorf(`the environment variable %s, which "headers_env" names, has a control character`, name)
		}
		e.headers[header] = value
	}
	return e, nil
}

func errNotListed(field, name, entry string) error {
	return fmt.Errorf("%q may not use the environment variable %s of this node: add %s to --webhook-env", field, name, entry)
}

func errNotSet(field, name string) error {
	return fmt.Errorf("the environment variable %s, which %q names, is not set on this node", name, field)
}

// Shorter texts are not redacted, because they occur in any message. A segment of a path is often an ordinary word.
const (
	minSecretBytes  = 4
	minSegmentBytes = 8
)

// redact removes the URL and the headers from a response or an error. Receivers repeat them, as in "Cannot POST /path",
// and the text goes to the query's status, its dead letters and the log.
func (e endpoint) redact(text string) string {
	u := e.url
	secrets := []string{u.RequestURI(), u.EscapedPath(), u.Path, u.RawQuery}
	for segment := range strings.SplitSeq(u.Path+"/"+u.EscapedPath(), "/") {
		if len(segment) >= minSegmentBytes {
			secrets = append(secrets, segment)
		}
	}
	for _, values := range u.Query() {
		secrets = append(secrets, values...)
	}
	if u.User != nil {
		password, _ := u.User.Password()
		secrets = append(secrets, u.User.Username(), password,
			base64.StdEncoding.EncodeToString([]byte(u.User.Username()+":"+password)))
	}
	for name, value := range e.headers {
		if name != headerContentType {
			secrets = append(secrets, value, value[strings.LastIndexAny(value, " =")+1:])
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // the first match wins
	var pairs []string
	for _, secret := range secrets {
		if len(secret) >= minSecretBytes {
			pairs = append(pairs, secret, spec.Mask)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
