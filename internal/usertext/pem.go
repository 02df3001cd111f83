package usertext

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// pemBreaks matches the lines that begin and end a block of PEM, and line ends, also when they are escaped as in JSON.
var pemBreaks = regexp.MustCompile(`(-----(?:BEGIN|END) [A-Z0-9 ]+-----)|\\[rn]|\r`)

// ReadPEM reads a file with certificates or keys, and returns it in the strict form that encoding/pem needs. That
// package silently skips a block that is indented, follows a byte-order mark, or shares a line with another block, as
// happens when files are joined or pasted.
func ReadPEM(name string) ([]byte, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(text, []byte{0x30, 0x82}) {
		return nil, fmt.Errorf("%s is binary (DER or PKCS #12) and not PEM; convert a certificate with "+
			`"openssl x509 -inform DER -in FILE -out NEW.pem"`, name)
	}
	// PEM is ASCII, so this removes byte-order marks and converts UTF-16, also where only a part of the file has it.
	text = slices.DeleteFunc(text, func(c byte) bool { return c == 0 || c >= 0x80 })
	var strict []byte
	for line := range bytes.Lines(pemBreaks.ReplaceAll(text, []byte("\n$1\n"))) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			strict = append(append(strict, line...), '\n')
		}
	}
	return strict, nil
}

// ParseKeyPair is tls.X509KeyPair with a comprehensible error for an encrypted key. The certificate of the key may
// also follow its intermediate certificates.
func ParseKeyPair(certificate, key []byte) (tls.Certificate, error) {
	for block, rest := pem.Decode(key); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return tls.Certificate{}, errors.New("the key is encrypted with a password, which a node cannot enter: " +
				"write it without one, with \"openssl pkey -in KEY -out NEW\"")
		}
	}
	pair, err := tls.X509KeyPair(certificate, key)
	var before []byte // the blocks before the current one, the last first
	for block, rest := pem.Decode(certificate); block != nil && err != nil; block, rest = pem.Decode(rest) {
		before = append(pem.EncodeToMemory(block), before...)
		if reordered, failed := tls.X509KeyPair(slices.Concat(before, rest), key); failed == nil {
			return reordered, nil
		}
	}
	return pair, err
}
