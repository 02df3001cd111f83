// Package access checks tokens and the scopes that they grant. A server without tokens accepts requests from this
// machine only, and none from web pages of other origins.
package access

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"slices"
	"strings"
	"unicode"

	"leat/internal/fault"
)

// Scope is a set of rights. Admin includes the others.
type Scope uint8

// The scopes of a token.
const (
	Admin Scope = 1 << iota
	Produce
	Consume
	KV
	Query
	Metrics
	View // only reads the views of queries
	Read // like View, and also selects from tables and views with SQL

	Any = Admin | Produce | Consume | KV | Query | Metrics | View | Read

	// Public is the scope of a route that needs no token.
	Public Scope = 0
)

// String returns the names of the scopes, joined by " or ".
func (s Scope) String() string {
	var names []string
	for i, name := range scopeNames() {
		if s&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " or ")
}

// scopeNames returns the names of the scopes, in the order of their bits.
func scopeNames() []string {
	return []string{"admin", "produce", "consume", "kv", "query", "metrics", "view", "read"}
}

// Digest is the hash of a token. Only tokens with a user name are also kept themselves, for SCRAM.
type Digest = [sha256.Size]byte

// Tokens are the tokens that a server accepts. The zero Tokens accepts none. It is
// immutable.
type Tokens struct {
	list  []token
	users Users
}

type token struct {
	digest Digest
	grants Grants
	user   string // "" = none
}

// Parse parses tokens in the form token1@scope+scope=prefix:token2:… The scopes admin, produce, consume, kv, query,
// view and read apply to all topics or to those with the prefix; metrics has no prefix. A token without @ has all
// scopes. An entry that is probably a mistake is an error, because it would grant more than was meant, or to anybody.
// Errors name a token by its position only.
//
// The word user=NAME among the scopes gives a token a user name. The name and the token are then percent-encoded.
func Parse(text string) (tokens Tokens, err error) {
	if text == "" {
		return Tokens{}, nil
	}
	seen := make(map[Digest]bool)
	parts := strings.Split(text, ":")
	for i, part := range parts {
		if i > 0 && strings.Contains(parts[i-1], "@") && isScopeList(part) {
			return Tokens{}, invalid("token %d is the name of a scope: join the scopes of a token with +, not a colon", i+1)
		}
		t, secret, err := parseToken(part, i+1)
		if err != nil {
			return Tokens{}, err
		}
		if seen[t.digest] {
			return Tokens{}, invalid("token %d is the same as one before it", i+1)
		}
		seen[t.digest] = true
		if t.user != "" {
			if err := tokens.users.add(t, secret); err != nil {
				return Tokens{}, invalid("token %d cannot be used for SCRAM: %v", i+1, err)
			}
		}
		tokens.list = append(tokens.list, t)
	}
	return tokens, nil
}

// parseToken parses one entry of the list. secret is what clients send.
func parseToken(text string, position int) (t token, secret string, err error) {
	secret, words, limited := strings.Cut(text, "@")
	if secret == "" {
		return token{}, "", invalid("token %d is empty", position)
	}
	if strings.ContainsFunc(text, unicode.IsControl) { // not allowed in an HTTP header
		return token{}, "", invalid(
			"token %d has a line end or another control character in it; there is a colon between tokens", position)
	}
	if err := checkSecret(secret, position); err != nil {
		return token{}, "", err
	}
	if slices.ContainsFunc(strings.FieldsFunc(words, isWordEnd), unexpanded.MatchString) {
		return token{}, "", invalid("token %d has a variable that was not expanded after its @: write its value", position)
	}
	t.grants = All()
	if limited {
		var scopes []string
		if t.user, scopes, err = cutUser(strings.Split(words, "+"), position); err != nil {
			return token{}, "", err
		}
		if t.grants, err = parseGrants(scopes, position); err != nil {
			return token{}, "", err
		}
	}
	if t.user != "" {
		if secret, err = unescape(secret, position); err != nil {
			return token{}, "", err
		}
	}
	t.digest = sha256.Sum256([]byte(secret))
	return t, secret, nil
}

func isWordEnd(r rune) bool { return r == '+' || r == '=' }

// isScopeList reports whether an entry without @ begins with a scope, as in consume or consume=shop.+kv.
func isScopeList(entry string) bool {
	words := strings.FieldsFunc(entry, isWordEnd)
	return !strings.Contains(entry, "@") && len(words) > 0 && slices.Contains(scopeNames(), words[0])
}

// checkSecret returns an error if the text before the @ of a token cannot be meant as a secret.
func checkSecret(secret string, position int) error {
	switch {
	case isPlaceholder(secret):
		return invalid("token %d is a variable that was not expanded, or another placeholder: replace it by a secret, "+
			`such as the output of "openssl rand -hex 32"`, position)
	case strings.Contains(secret, ","):
		return invalid("token %d contains a comma: separate tokens with a colon, or choose a secret without a comma", position)
	case strings.HasPrefix(strings.ToLower(secret), "bearer "):
		return invalid(`token %d begins with "Bearer", which belongs only in the Authorization header: remove it`, position)
	}
	return nil
}

func parseGrants(scopes []string, position int) (Grants, error) {
	var grants Grants
	for _, part := range scopes {
		if strings.Contains(part, ",") { // what follows may be a secret
			return nil, invalid("token %d has a comma among its scopes: a colon separates tokens, a plus sign scopes", position)
		}
		word, prefix, limited := strings.Cut(part, "=")
		if limited && word == "metrics" {
			return nil, invalid("token %d has a prefix for the scope metrics, which is for all topics", position)
		}
		i := slices.Index(scopeNames(), word)
		if i < 0 { // the word may be a misplaced secret
			return nil, invalid("token %d has an unknown scope; the scopes are %s", position, strings.Join(scopeNames(), ", "))
		}
		if limited && strings.Trim(prefix, ` "'`) == "" {
			return nil, invalid(`token %d has an empty prefix: write the prefix, or remove the "=" to cover all topics`, position)
		}
		scope := Scope(1) << i
		if scope == Admin {
			scope = Any
		}
		grants = append(grants, grant{scope: scope, prefix: prefix})
	}
	return grants, nil
}

func invalid(format string, args ...any) error {
	return fault.New(fault.Invalid, "invalid_tokens", format, args...)
}

// Empty reports whether no token is accepted.
func (t Tokens) Empty() bool { return len(t.list) == 0 }

// With returns the tokens and one more, which has all scopes.
func (t Tokens) With(secret string) Tokens {
	all := token{digest: sha256.Sum256([]byte(secret)), grants: Grants{{scope: Any}}}
	return Tokens{list: append(slices.Clone(t.list), all), users: t.users}
}

// Users returns the user names of the tokens.
func (t Tokens) Users() Users { return t.users }

// Nameless reports whether a token without a user name has one of the scopes.
func (t Tokens) Nameless(scopes Scope) bool {
	return slices.ContainsFunc(t.list, func(one token) bool { return one.user == "" && one.grants.Have(scopes) })
}

// Find returns the grants of a token. It runs in constant time: the duration does not depend on whether the token is
// found, or where.
func (t Tokens) Find(digest Digest) (Grants, bool) {
	position := t.Position(digest)
	if position == 0 {
		return nil, false
	}
	return t.list[position-1].grants, true
}

// Position returns the position of a token in the list, from 1, or 0 if the token is not accepted. Logs identify a
// token by its position.
func (t Tokens) Position(digest Digest) int {
	found := 0
	for i := range t.list {
		found = subtle.ConstantTimeSelect(subtle.ConstantTimeCompare(digest[:], t.list[i].digest[:]), i+1, found)
	}
	return found
}

// UserOf returns the user name of a token, or "" if it has none or is not accepted.
func (t Tokens) UserOf(digest Digest) string {
	if position := t.Position(digest); position > 0 {
		return t.list[position-1].user
	}
	return ""
}

// Sent returns the digest of the token in an Authorization header. The token follows "Bearer", or is the password after
// "Basic", for clients that log in with a name and a password.
//
// No response asks for Basic, so browsers do not store the password and do not send it for pages of other origins.
func Sent(header []byte) Digest {
	scheme, secret, _ := bytes.Cut(header, []byte{' '})
	secret = bytes.Trim(secret, " \t\r\n")
	switch {
	case bytes.EqualFold(scheme, []byte("bearer")):
		return sha256.Sum256(secret)
	case bytes.EqualFold(scheme, []byte("basic")):
		login, err := base64.StdEncoding.AppendDecode(nil, secret)
		if _, password, found := bytes.Cut(login, []byte{':'}); err == nil && found {
			return sha256.Sum256(password)
		}
	}
	return sha256.Sum256(nil)
}
