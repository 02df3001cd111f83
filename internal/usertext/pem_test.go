package usertext

import (
	"encoding/pem"
	"strings"
	"testing"
)

// TestEncryptedKey: both formats of encrypted keys are recognized.
func TestEncryptedKey(t *testing.T) {
	t.Parallel()
	for _, block := range []*pem.Block{
		{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{1}},
		{Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED", "DEK-Info": "AES-256-CBC,00"}},
	} {
		if _, err := ParseKeyPair(nil, pem.EncodeToMemory(block)); err == nil || !strings.Contains(err.Error(), "password") {
			t.Errorf("%s: %v", block.Type, err)
		}
	}
}
