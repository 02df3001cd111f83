package hook

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
)

// Secrets has the values of the environment variables that hooks may use, by name. That of an unset one is "".
type Secrets map[string]string

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// ParseSecrets reads --hook-env, a list of names separated by commas. An error does not quote the list, in which a
// shell may have put a value in place of a name.
func ParseSecrets(list string, getenv func(string) string) (Secrets, error) {
	secrets := Secrets{}
	for i, name := range strings.Split(list, ",") {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		if !variableName.MatchString(name) {
			return nil, fmt.Errorf("entry %d is not a name: write the name of the variable, without $ or its value", i+1)
		}
		secrets[name] = strings.TrimSpace(getenv(name))
	}
	return secrets, nil
}

// keysOf returns the keys that a secret stands for, none of which is empty. Standard Webhooks signs with the bytes that
// are encoded after the prefix "whsec_", and those come first. Stripe has the same prefix, and signs with the text.
func keysOf(secret string) (keys [][]byte) {
	if encoded, found := strings.CutPrefix(secret, "whsec_"); found {
		if key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "=")); err == nil && len(key) > 0 {
			keys = append(keys, key)
		}
	}
	if secret != "" {
		keys = append(keys, []byte(secret))
	}
	return keys
}
