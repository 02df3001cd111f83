package hook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/internal/fault"
)

// tolerance is how far the time of a request may be from that of the node.
const tolerance = 5 * time.Minute

// Screen returns an error for a request that cannot be authentic, whatever its body.
func (h *Hook) Screen(headers Headers) error {
	if len(h.signature.values(headers)) == 0 {
		return refuse("The signature is missing: the request lacks %s", h.signature)
	}
	if len(h.secrets) == 0 {
		return fault.New(fault.Unavailable, "not_ready", "This node has no secret of the hook: start it with the "+
			"variables of the topic's setting in its environment and in --hook-env")
	}
	return nil
}

// Verify returns nil if a request is authentic and recent, and otherwise Unauthorized "invalid_signature". body is as
// it was sent.
func (h *Hook) Verify(headers Headers, body []byte, now time.Time) error {
	sent := h.time.value(headers, body)
	if sent == "" && h.time.isSet() {
		return refuse("The time of the signature is missing: the request lacks %s", h.time)
	}
	var message [][]byte
	for _, part := range h.signed {
		switch part {
		case "{body}":
			message = append(message, body)
			continue
		case "{time}":
			part = sent
		case "{id}":
			if part = h.id.value(headers, body); part == "" {
				return refuse("The ID that is signed is missing: the request lacks %s", h.id)
			}
		}
		message = append(message, []byte(part))
	}
	if !h.matches(headers, message) {
		return refuse("The signature is wrong: the sender has another secret, or the request was changed on its way")
	}
	if !h.time.isSet() {
		return nil
	}
	seconds, err := strconv.ParseUint(sent, 10, 62)
	if err != nil {
		return refuse("The time of the signature is wrong: %s is not a number of seconds since 1970", h.time)
	}
	switch age, limit := now.Unix()-int64(seconds), int64(tolerance/time.Second); {
	case age > limit:
		return refuse("The signature is too old: it was made %d seconds ago, and the limit is %d", age, limit)
	case age < -limit:
		return refuse("The time of the signature is %d seconds in the future, and the limit is %d", -age, limit)
	}
	return nil
}

// matches reports whether the request has the HMAC of a message under one of the keys, or without a message, a secret.
func (h *Hook) matches(headers Headers, message [][]byte) bool {
	values := h.signature.values(headers)
	offered, expected := decodeSignature, func(key []byte) []byte { return authenticate(key, message...) }
	if message == nil {
		whole := strings.TrimPrefix(headers(h.signature.header), h.signature.prefix) // a secret may have separators
		values = append(values, strings.TrimSpace(whole))
		offered, expected = digest, func(key []byte) []byte { return digest(string(key)) }
	}
	for _, secret := range h.secrets {
		for _, key := range keysOf(secret) {
			want := expected(key)
			if slices.ContainsFunc(values, func(value string) bool { return hmac.Equal(offered(value), want) }) {
				return true
			}
		}
	}
	return false
}

// digest gives secrets one length, so that the time of a comparison does not reveal theirs.
func digest(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

func authenticate(key []byte, message ...[]byte) []byte {
	mac := hmac.New(sha256.New, key)
	for _, part := range message {
		_, _ = mac.Write(part) // it never fails
	}
	return mac.Sum(nil)
}

// decodeSignature decodes hexadecimal, or base64 in either alphabet. It returns nil for other text.
func decodeSignature(text string) []byte {
	decode := base64.RawStdEncoding.DecodeString
	switch {
	case len(text) == 2*sha256.Size:
		decode = hex.DecodeString
	case strings.ContainsAny(text, "-_"):
		decode = base64.RawURLEncoding.DecodeString
	}
	signature, err := decode(strings.TrimRight(text, "="))
	if err != nil {
		return nil
	}
	return signature
}

func refuse(format string, args ...any) error {
	return fault.New(fault.Unauthorized, "invalid_signature", format, args...)
}
