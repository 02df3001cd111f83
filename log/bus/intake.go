package bus

import (
	"bytes"
	"encoding/json"
)

// Intake has the settings of a topic that say which records it accepts, and how. The JSON is stored and is in answers.
type Intake struct {
	// EnforceSchema makes the topic refuse values that do not fit the subject "{topic}-value".
	EnforceSchema bool `json:"enforce_schema,omitzero"`
	// KeyField is the path of the field that gives records from HTTP their key, unless they have one.
	KeyField string `json:"key_field,omitzero"`
	// Webhook opens POST /hooks/{topic}. It is replaced as a whole, never modified.
	Webhook *Webhook `json:"webhook,omitzero"`
}

// Equal reports whether both have the same settings.
func (i Intake) Equal(other Intake) bool {
	a, _ := json.Marshal(i) // strings can always be encoded
	b, _ := json.Marshal(other)
	return bytes.Equal(a, b)
}

// Webhook describes how a sender signs its requests.
type Webhook struct {
	SecretEnv []string `json:"secret_env"`         // the variables of the nodes' environment that hold the secrets
	Signature string   `json:"signature,omitzero"` // the name of a header, and optionally a prefix
	Signed    string   `json:"signed,omitzero"`    // the template of the signed text
	Time      string   `json:"time,omitzero"`      // where the request has its time
	ID        string   `json:"id,omitzero"`        // where it has its idempotency key
	Headers   []string `json:"headers,omitempty"`  // of the request, which become record headers
}
