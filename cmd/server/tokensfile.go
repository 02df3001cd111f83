package server

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"unicode"

	"leat/api/access"
	"leat/cmd/config"
	"leat/internal/usertext"
)

// readTokensFile returns the text of --tokens-file in UTF-8.
func readTokensFile(name string) ([]byte, error) {
	text, err := os.ReadFile(name)
	if err == nil {
		text, err = usertext.Decode(text)
	}
	if err != nil {
		return nil, config.Errorf("--tokens-file: %v", err)
	}
	return text, nil
}

// parseTokensFile parses the text of --tokens-file, in which line ends separate tokens as colons do. There has to be at
// least one token.
//
// Any word without scopes is a token with all scopes: also a key of YAML, a label, or a line that was cut off. So such
// a token has to look generated. The exception is a file that has one plain word, like "dev", at the start of the node.
// inUse is the text that the node runs with, or starts with.
func parseTokensFile(name string, text, inUse []byte) (tokens access.Tokens, warnings []string, err error) {
	entries := splitTokensFile(text)
	var list []string
	for _, e := range entries {
		if e.hasComment() {
			return tokens, nil, e.errorIn(name, "a comment after a token; move it to a line of its own")
		}
		list = append(list, e.text)
	}
	if len(list) == 0 {
		return tokens, nil, config.Errorf("--tokens-file: %s has no tokens", name)
	}
	if tokens, err = parseTokens(strings.Join(list, ":"), name); err != nil {
		return tokens, nil, err
	}
	for _, e := range entries {
		isOnlyWord := len(entries) == 1 && bytes.Equal(text, inUse) && plainToken.MatchString(usertext.Setting(e.text))
		if !e.hasScopes() && !e.looksGenerated() && !isOnlyWord {
			return access.Tokens{}, nil, e.errorIn(name, "text that would be a token with all scopes, but does not look "+
				"like a generated secret; if that is intended, add @admin")
		}
	}
	if info, err := os.Stat(name); err == nil && info.Mode().Perm()&0o004 != 0 {
		warnings = append(warnings, exposedTokens(name))
	}
	return tokens, warnings, nil
}

// tokenEntry is a token with its scopes, as it is written in --tokens-file.
type tokenEntry struct {
	line int // from 1
	text string
}

// splitTokensFile returns the entries in the text of --tokens-file. Lines that begin with # are skipped.
func splitTokensFile(text []byte) (entries []tokenEntry) {
	for i, line := range strings.Split(string(text), "\n") {
		list := strings.Trim(usertext.Setting(line), ":")
		if list == "" || strings.HasPrefix(list, "#") {
			continue
		}
		for entry := range strings.SplitSeq(list, ":") {
			entries = append(entries, tokenEntry{line: i + 1, text: entry})
		}
	}
	return entries
}

// hasComment reports whether a comment begins in the entry. The words after a colon in it would become a token.
func (e tokenEntry) hasComment() bool {
	return strings.Contains(e.text, " #") || strings.Contains(e.text, "\t#")
}

func (e tokenEntry) errorIn(file, problem string) error {
	return config.Errorf("--tokens-file: in %s, line %d has %s", file, e.line, problem)
}

func (e tokenEntry) hasScopes() bool { return strings.Contains(e.text, "@") }

var (
	generatedToken = regexp.MustCompile(`^[\w.~+/-]{16,}=*$`) // hexadecimal or base64
	plainToken     = regexp.MustCompile(`^\w[\w.-]*$`)
)

func (e tokenEntry) looksGenerated() bool {
	secret := usertext.Setting(e.text)
	isAlphanumeric := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	return generatedToken.MatchString(secret) && strings.ContainsFunc(secret, isAlphanumeric)
}
