package access

import (
	"crypto/sha256"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/xdg-go/scram"
	"github.com/xdg-go/stringprep"
)

// Iterations is the number of rounds of PBKDF2 in SCRAM. It is the default of both Kafka and Postgres.
const Iterations = 4096

// Mechanism is a variant of SCRAM, by its name in SASL.
type Mechanism string

// The mechanisms with which a user can log in.
const (
	ScramSHA256 Mechanism = "SCRAM-SHA-256"
	ScramSHA512 Mechanism = "SCRAM-SHA-512"
)

func (m Mechanism) hash() scram.HashGeneratorFcn {
	if m == ScramSHA512 {
		return scram.SHA512
	}
	return scram.SHA256
}

// Users are the user names of tokens, with the keys that SCRAM needs. Several tokens may have the same name, so that a
// password can be rotated. The zero Users has none. It is safe for concurrent use once Parse has returned.
type Users struct {
	passwords map[string][]password // by user name
	most      int                   // the length of the longest list in passwords
	derived   *keyCache             // nil if there are no passwords
}

// password is one spelling of a token.
type password struct {
	token   Digest
	grants  Grants
	clients map[Mechanism]*scram.Client // derive its keys once the salt is known
}

// keyCache has the keys of all passwords for one seed, so that a login costs no PBKDF2.
type keyCache struct {
	mu   sync.Mutex
	seed string
	keys map[*scram.Client]scram.StoredCredentials // replaced, never changed
}

// keys returns the keys of all passwords for a seed. They are derived together, so that the duration of a login does
// not reveal whether its user exists.
func (u Users) keys(seed string) (map[*scram.Client]scram.StoredCredentials, error) {
	if u.Empty() {
		return nil, nil
	}
	cache := u.derived
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.keys != nil && cache.seed == seed {
		return cache.keys, nil
	}
	keys := make(map[*scram.Client]scram.StoredCredentials)
	for user, list := range u.passwords {
		for _, p := range list {
			for _, client := range p.clients {
				var err error
				if keys[client], err = client.GetStoredCredentialsWithError(factors(seed, user)); err != nil {
					return nil, err
				}
			}
		}
	}
	cache.seed, cache.keys = seed, keys
	return keys, nil
}

// Empty reports whether no token has a user name.
func (u Users) Empty() bool { return len(u.passwords) == 0 }

// Names returns the user names, sorted.
func (u Users) Names() []string { return slices.Sorted(maps.Keys(u.passwords)) }

// Have reports whether a token with the user name has one of the scopes.
func (u Users) Have(name string, scopes Scope) bool {
	return slices.ContainsFunc(u.passwords[name], func(p password) bool { return p.grants.Have(scopes) })
}

// add adds a token as a password. The clients of Postgres normalize a password with SASLprep if that is possible, and
// most clients of Kafka do not, so both spellings are accepted.
func (u *Users) add(t token, secret string) error {
	spellings := []string{secret}
	if prepared, err := stringprep.SASLprep.Prepare(secret); err == nil && prepared != secret && prepared != "" {
		spellings = append(spellings, prepared)
	}
	if u.passwords == nil {
		u.passwords, u.derived = make(map[string][]password), new(keyCache)
	}
	for _, spelling := range spellings {
		p := password{token: t.digest, grants: t.grants, clients: make(map[Mechanism]*scram.Client)}
		for _, m := range []Mechanism{ScramSHA256, ScramSHA512} {
			client, err := m.hash().NewClientUnprepped(t.user, spelling, "")
			if err != nil {
				return err
			}
			p.clients[m] = client
		}
		u.passwords[t.user] = append(u.passwords[t.user], p)
	}
	u.most = max(u.most, len(u.passwords[t.user]))
	return nil
}

// factors returns the salt and the iterations for a user name. Anybody can ask for the salt, so it depends only on the
// name and on Terms.Seed. It then reveals nothing about the token or whether the user exists, and is the same on all
// nodes and for all tokens of the user.
func factors(seed, user string) scram.KeyFactors {
	salt := sha256.Sum256([]byte("leat scram salt" + seed + "\x00" + user))
	return scram.KeyFactors{Salt: string(salt[:16]), Iters: Iterations}
}

// cutUser removes user=NAME from the words after the @ of a token. user is "" if there is no such word.
func cutUser(words []string, position int) (user string, scopes []string, err error) {
	for _, word := range words {
		key, name, _ := strings.Cut(word, "=")
		switch {
		case key != "user" || strings.Contains(word, ","): // parseGrants refuses the comma
			scopes = append(scopes, word)
		case user != "":
			return "", nil, invalid("token %d has two user names", position)
		case name == "":
			return "", nil, invalid("token %d has an empty user name: write user=NAME", position)
		default:
			if user, err = unescape(name, position); err != nil {
				return "", nil, err
			}
		}
	}
	if len(scopes) == 0 {
		return "", nil, invalid("token %d has a user name but no scope: write user=NAME+admin for all scopes", position)
	}
	return user, scopes, nil
}

// unescape decodes the user name or the secret of a token that has a name. Both may come from another system, and so
// may contain the characters that separate tokens and scopes.
func unescape(text string, position int) (string, error) {
	decoded, err := url.PathUnescape(text)
	if err != nil { // its message quotes a part of the secret
		return "", invalid("token %d has a user name, so it is percent-encoded: write %% as %%25", position)
	}
	if strings.ContainsFunc(decoded, unicode.IsControl) {
		return "", invalid("token %d has a percent-encoded control character in it", position)
	}
	return decoded, nil
}
