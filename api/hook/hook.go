// Package hook authenticates the webhooks that other systems send to a topic. One mechanism serves all senders: the
// topic's setting says where a request has its signature, time and ID, and what is signed.
//
// Callers are anonymous. Errors about a request name only what its sender knows: never a secret, a variable or the
// expected signature.
package hook

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
)

// BodyBytes limits the body of a request, both as it is sent and decompressed.
const BodyBytes = 1 << 20

// The setting for Standard Webhooks, which is the default.
const (
	standardHeader = "webhook-signature"
	standardSigned = "{id}.{time}.{body}"
	standardTime   = "webhook-timestamp"
	standardID     = "webhook-id"
)

// maxListed limits the secrets and the headers of a setting. Each secret costs an anonymous request up to two HMACs.
const maxListed = 16

// Hook is a valid setting with its keys. It is immutable.
type Hook struct {
	signature, time, id place
	signed              []string // literal texts and placeholders; empty if the header has the secret itself
	headers             []string
	secrets             []string // values of the secret_env variables that are set on this node, in order
}

var signedParts = regexp.MustCompile(`\{\w*\}|[^{]+|\{`)

// Check returns an error if a topic may not get a setting: Invalid "invalid_member".
func (s Secrets) Check(setting *bus.Webhook) error {
	if _, err := s.Open(setting); err != nil {
		return err
	}
	for _, name := range setting.SecretEnv {
		switch value, listed := s[name]; {
		case !listed && variableName.MatchString(name) && name == strings.ToUpper(name):
			return invalid("secret_env", "may not use the environment variable %.80s: add it to --hook-env", name)
		case !listed: // it may be the secret itself
			return invalid("secret_env", "has to list names of environment variables that are in --hook-env")
		case value == "":
			return invalid("secret_env", "names the environment variable %s, which is not set on this node", name)
		}
	}
	return nil
}

// Open returns the hook of a setting. It leaves out the secrets that this node lacks.
func (s Secrets) Open(setting *bus.Webhook) (*Hook, error) {
	w := *setting
	if w.Signature == "" {
		w.Signature, w.Signed = standardHeader+" v1,", cmp.Or(w.Signed, standardSigned)
		w.Time, w.ID = cmp.Or(w.Time, standardTime), cmp.Or(w.ID, standardID)
	}
	h := &Hook{signed: signedParts.FindAllString(w.Signed, -1), headers: w.Headers}
	for _, member := range []struct {
		name, text string
		into       *place
	}{{"signature", w.Signature, &h.signature}, {"time", w.Time, &h.time}, {"id", w.ID, &h.id}} {
		var err error
		if *member.into, err = parsePlace(member.text); err != nil {
			return nil, invalid(member.name, "%v", err)
		}
	}
	if len(w.SecretEnv) == 0 || len(w.SecretEnv) > maxListed {
		return nil, invalid("secret_env", "has to list 1 to %d environment variables that are in --hook-env", maxListed)
	}
	for _, name := range w.SecretEnv {
		if s[name] != "" {
			h.secrets = append(h.secrets, s[name])
		}
	}
	return h, cmp.Or(h.checkSigned(), h.checkHeaders())
}

// checkSigned returns an error unless the signature covers the body and the time.
func (h *Hook) checkSigned() error {
	has := func(part string) bool { return slices.Contains(h.signed, part) }
	for i, part := range h.signed {
		switch {
		case part[0] != '{' || part == "{":
		case part != "{id}" && part != "{time}" && part != "{body}":
			return invalid("signed", "has %.80s, and may have {id}, {time} and {body}", part)
		case slices.Contains(h.signed[:i], part):
			return invalid("signed", "has %s twice", part)
		}
	}
	switch {
	case h.signature.field != nil:
		return invalid("signature", "has to name a header")
	case len(h.signed) == 0:
		return nil
	case !has("{body}"):
		return invalid("signed", "has to have {body}, or anybody could change the body of a request")
	case h.time.header != "" && !has("{time}"):
		return invalid("signed", "has to have {time}, or anybody could change the time of a request")
	case has("{time}") && !h.time.isSet():
		return invalid("time", `is needed, because "signed" has {time}`)
	case has("{id}") && !h.id.isSet():
		return invalid("id", `is needed, because "signed" has {id}`)
	}
	return nil
}

func (h *Hook) checkHeaders() error {
	if len(h.headers) > maxListed {
		return invalid("headers", "may list at most %d headers", maxListed)
	}
	for _, name := range h.headers {
		switch {
		case !headerName.MatchString(name):
			return invalid("headers", "has %.80q, which is not the name of a header", name)
		case strings.EqualFold(name, h.signature.header):
			return invalid("headers", "may not keep %s: readers of the topic could send requests with it", name)
		}
	}
	return nil
}

// Headers returns the names of the request headers that become record headers.
func (h *Hook) Headers() []string { return h.headers }

// ID returns the ID of a delivery, "" if it has none. payload is its JSON.
func (h *Hook) ID(headers Headers, payload []byte) string { return h.id.value(headers, payload) }

func invalid(member, format string, args ...any) error {
	return fault.New(fault.Invalid, "invalid_member", `%q of "webhook" %s`, member, fmt.Sprintf(format, args...)).
		With("pointer", "/webhook/"+member)
}
