package hook

import (
	"bytes"
	"encoding/base64"
	"encoding/json/v2"
	"strings"
)

// AnswersAnybody reports whether ChallengeResponse may be sent without a valid signature, as Standard Webhooks asks.
// The response lets its reader test guesses of the secret offline, which is harmless only for generated secrets.
func (h *Hook) AnswersAnybody() bool {
	return len(h.secrets) > 0 &&
		(strings.EqualFold(h.signature.header, standardHeader) || strings.HasPrefix(h.secrets[0], "whsec_"))
}

// ChallengeResponse returns the response to the endpoint verification of Standard Webhooks, made with the first secret.
// Its key is derived from the secret, so a response is never the signature of a delivery. The hook needs a secret.
func (h *Hook) ChallengeResponse(challenge string) string {
	key := authenticate(keysOf(h.secrets[0])[0], []byte("wev-v1"))
	return "v1," + base64.StdEncoding.EncodeToString(authenticate(key, []byte(challenge)))
}

// URLVerification returns the challenge of a payload with which Slack checks an address, and "" for any other.
func URLVerification(payload []byte) string {
	const kind = "url_verification"
	var event struct {
		Type      string `json:"type"`
		Challenge string `json:"challenge"`
	}
	if !bytes.Contains(payload, []byte(kind)) || json.Unmarshal(payload, &event) != nil || event.Type != kind {
		return ""
	}
	return event.Challenge
}
