package access

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func parse(t testing.TB, text string) Tokens {
	t.Helper()
	tokens, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return tokens
}

// scramClient is the client's side of RFC 5802, without the library, so that a test can choose each part of a message.
type scramClient struct {
	header, name, password string // the header is "n,," if it is ""
	certificate            []byte // the hash for channel binding
	beforeNonce            string // is put in front of the nonce of the final message

	challenge, final string // of the last login
}

const clientNonce = "fyko+d2lbbFgONRv9qkxdawL"

// logIn returns the server's error. It fails the test if the server's signature is wrong.
func (c *scramClient) logIn(t *testing.T, e *Exchange) error {
	t.Helper()
	header, bare, encode := c.header, "n="+c.name+",r="+clientNonce, base64.StdEncoding.EncodeToString
	if header == "" {
		header = "n,,"
	}
	challenge, err := e.Step([]byte(header + bare))
	if err != nil {
		return err
	}
	c.challenge = string(challenge)
	fields, hash := strings.Split(c.challenge, ","), e.terms.Mechanism.hash()
	salt, _ := base64.StdEncoding.DecodeString(fields[1][2:])
	iterations, _ := strconv.Atoi(fields[2][2:])
	salted, _ := pbkdf2.Key(hash, c.password, salt, iterations, hash().Size())
	sign := func(key []byte, text string) []byte {
		mac := hmac.New(hash, key)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	final := "c=" + encode(append([]byte(header), c.certificate...)) + ",r=" + c.beforeNonce + fields[0][2:]
	signed, proof, stored := bare+","+c.challenge+","+final, sign(salted, "Client Key"), hash()
	stored.Write(proof)
	subtle.XORBytes(proof, proof, sign(stored.Sum(nil), signed))
	c.final = final + ",p=" + encode(proof)
	signature, err := e.Step([]byte(c.final))
	if want := "v=" + encode(sign(sign(salted, "Server Key"), signed)); err == nil && string(signature) != want {
		t.Errorf("the server signs with %s, want %s", signature, want)
	}
	return err
}

// outcome returns the position of the token with which the client logs in, or the error.
func (c *scramClient) outcome(t *testing.T, tokens Tokens, terms Terms) string {
	t.Helper()
	e := tokens.Users().Begin(terms)
	err := c.logIn(t, e)
	position := tokens.Position(e.Token())
	if e.Done() != (err == nil) || e.Done() != (position > 0) {
		t.Errorf("after the error %v, done is %t and the token is number %d", err, e.Done(), position)
	}
	if err != nil {
		return err.Error()
	}
	return "token " + strconv.Itoa(position)
}

func TestUserNames(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"s3cret@user=ann": "no scope", "s3cret@user=+admin": "empty user name", "s3cret@user+admin": "empty user name",
		"s3cret@user=a+user=b+admin": "two user names", "s3cret%zz@user=a+admin": "%25", "x@user=%+admin": "%25",
		"s3cret%0A@user=a+admin": "control", "x@user=a,s3cret+admin": "comma", "A:%41@user=a+admin": "same",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	tokens := parse(t, "p%40ss%3A+@consume=a.+user=b%2Bc@d+kv:100%@metrics:x@user=ann+admin").With("dev")
	if names := tokens.Users().Names(); !slices.Equal(names, []string{"ann", "b+c@d"}) {
		t.Errorf("the names are %q", names)
	}
	grants, _ := tokens.Find(Sent([]byte("Bearer p@ss:+")))
	if !slices.Equal(grants, Grants{{Consume, "a."}, {KV, ""}}) || !accepts(tokens, "100%") {
		t.Errorf("the first token has the grants %v, or a token without a name was decoded", grants)
	}
}

func TestScram(t *testing.T) {
	t.Parallel()
	tokens := parse(t, "old@user=ann+admin:new@user=ann+consume:bob@user=b%2Co=b+admin:nameless:"+
		"I\u00adX\u2168@user=prepared+admin:\u00ad@user=vanishing+admin:\U0001F511@user=prohibited+admin")
	wrong := ErrPassword.Error()
	for name, c := range map[string]struct {
		client scramClient
		want   string
	}{
		"the first password":         {scramClient{name: "ann", password: "old"}, "token 1"},
		"the second password":        {scramClient{name: "ann", password: "new"}, "token 2"},
		"a wrong password":           {scramClient{name: "ann", password: "guess"}, wrong},
		"the password of another":    {scramClient{name: "ann", password: "bob"}, wrong},
		"an unknown user":            {scramClient{name: "eve", password: "old"}, wrong},
		"a token without a name":     {scramClient{password: "nameless"}, wrong},
		"an escaped name":            {scramClient{name: "b=2Co=3Db", password: "bob"}, "token 3"},
		"a wrong escape":             {scramClient{name: "b=2Co=b", password: "bob"}, wrong},
		"an unescaped name":          {scramClient{name: "b,o=b", password: "bob"}, "token 3"},
		"unescaped, wrong password":  {scramClient{name: "b,o=b", password: "old"}, wrong},
		"acting for oneself":         {scramClient{header: "n,a=b=2Co=3Db,", name: "b=2Co=3Db", password: "bob"}, "token 3"},
		"acting for another":         {scramClient{header: "n,a=prepared,", name: "ann", password: "old"}, "identity"},
		"without SASLprep":           {scramClient{name: "prepared", password: "I\u00adX\u2168"}, "token 5"},
		"with SASLprep":              {scramClient{name: "prepared", password: "IXIX"}, "token 5"},
		"nothing left by SASLprep":   {scramClient{name: "vanishing"}, wrong},
		"prohibited by SASLprep":     {scramClient{name: "prohibited", password: "\U0001F511"}, "token 7"},
		"librdkafka's nonce":         {scramClient{name: "ann", password: "new", beforeNonce: clientNonce}, "token 2"},
		"librdkafka, wrong password": {scramClient{name: "ann", password: "guess", beforeNonce: clientNonce}, wrong},
		"another nonce":              {scramClient{name: "ann", password: "old", beforeNonce: "x"}, "malformed"},
	} {
		for _, m := range []Mechanism{ScramSHA256, ScramSHA512} {
			if got := c.client.outcome(t, tokens, Terms{Mechanism: m}); !strings.Contains(got, c.want) {
				t.Errorf("%s with %s: %s, want %s", name, m, got, c.want)
			}
		}
	}
	for _, name := range []string{"", "*", "prepared", "CN=svc", "CN=svc,O=shop"} {
		client := scramClient{name: name, password: "old"}
		if got := client.outcome(t, tokens, Terms{Mechanism: ScramSHA256, User: "ann"}); got != "token 1" {
			t.Errorf("the name %q is not ignored: %s", name, got)
		}
	}
}

// TestScramSalt checks that the salt does not depend on the node, the token or the existence of the user.
func TestScramSalt(t *testing.T) {
	t.Parallel()
	salt := func(tokens, name string) string {
		client := scramClient{name: name}
		client.outcome(t, parse(t, tokens), Terms{Mechanism: ScramSHA256})
		_, factors, _ := strings.Cut(client.challenge, ",")
		return factors
	}
	known := salt("a@user=ann+admin", "ann")
	if !strings.HasSuffix(known, ",i=4096") || known == salt("a@user=bob+admin", "bob") {
		t.Errorf("two users get %s", known)
	}
	for _, tokens := range []string{"b@user=ann+admin", "a@user=bob+admin", "a"} {
		if got := salt(tokens, "ann"); got != known {
			t.Errorf("with the tokens %s: %s, want %s", tokens, got, known)
		}
	}
}

func TestScramSeed(t *testing.T) {
	t.Parallel()
	tokens := parse(t, "a@user=ann+admin")
	for name, want := range map[string]string{"ann": "token 1", "eve": ErrPassword.Error()} {
		salts := make(map[string]bool)
		for _, seed := range []string{"", "one", "two", "one"} {
			client := scramClient{name: name, password: "a"}
			if got := client.outcome(t, tokens, Terms{Mechanism: ScramSHA256, Seed: seed}); got != want {
				t.Errorf("%s with the seed %q: %s", name, seed, got)
			}
			salts[strings.Split(client.challenge, ",")[1]] = true
		}
		if len(salts) != 3 {
			t.Errorf("three seeds give %s the salts %v", name, salts)
		}
	}
}

func TestScramReplay(t *testing.T) {
	t.Parallel()
	users, terms := parse(t, "a@user=ann+admin").Users(), Terms{Mechanism: ScramSHA256}
	for _, before := range []string{"", clientNonce} {
		client, finished := scramClient{name: "ann", password: "a", beforeNonce: before}, users.Begin(terms)
		if err := client.logIn(t, finished); err != nil {
			t.Fatal(err)
		}
		again := users.Begin(terms)
		_, _ = again.Step([]byte("n,,n=ann,r=" + clientNonce))
		for _, e := range []*Exchange{again, finished} {
			if _, err := e.Step([]byte(client.final)); err == nil {
				t.Errorf("%s is accepted twice", client.final)
			}
		}
	}
}

func TestChannelBinding(t *testing.T) {
	t.Parallel()
	tokens, hash := parse(t, "a@user=ann+admin"), sha256.Sum256([]byte("ours"))
	ours := BindTo(&x509.Certificate{Raw: []byte("ours"), SignatureAlgorithm: x509.ECDSAWithSHA256})
	none := BindTo(&x509.Certificate{Raw: []byte("ours"), SignatureAlgorithm: x509.PureEd25519})
	const bound = "p=tls-server-end-point,,"
	for name, c := range map[string]struct {
		offered     Binding
		chosen      bool
		header      string
		certificate []byte
		want        string
	}{
		"bound":                    {ours, true, bound, hash[:], "token 1"},
		"another certificate":      {ours, true, bound, make([]byte, len(hash)), "has failed"},
		"another type":             {ours, true, "p=tls-unique,,", hash[:], "the only type"},
		"a client without binding": {ours, false, "n,,", nil, "token 1"},
		"a removed offer":          {ours, false, "y,,", nil, "has failed"},
		"no offer":                 {none, false, "y,,", nil, "token 1"},
		"chosen but not used":      {ours, true, "n,,", nil, "does not fit"},
		"used but not chosen":      {ours, false, bound, hash[:], "does not fit"},
	} {
		client := scramClient{header: c.header, name: "ann", password: "a", certificate: c.certificate}
		got := client.outcome(t, tokens, Terms{Mechanism: ScramSHA256, Binding: c.offered, Bound: c.chosen})
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// FuzzScram checks that no messages log in without a proof, and that a known user and an unknown one get the same error.
func FuzzScram(f *testing.F) {
	proof := ",p=" + base64.StdEncoding.EncodeToString(make([]byte, sha256.Size))
	for _, final := range []string{"", "c=biws,r=NONCE" + proof, "c=biws,r=xNONCE" + proof, "c=biws,r=xNONCE,p=AA==", "s3cret"} {
		f.Add("n,,n=ann,r=x", final)
	}
	for _, first := range []string{"", "\x00ann\x00s3cret", "s3cret,,n=ann,r=x", "n,,m=x,n=ann,r=x", "n,,n=a=,b,r=x", "n,,n=ann,r=,x=y"} {
		f.Add(first, "c=biws,r=NONCE"+proof)
	}
	known, unknown := parse(f, "a@user=ann+admin:b@user=ann+kv").Users(), parse(f, "a@user=bob+admin").Users()
	f.Fuzz(func(t *testing.T, first, final string) {
		var refusals []string
		for _, users := range []Users{known, unknown} {
			e := users.Begin(Terms{Mechanism: ScramSHA256})
			challenge, early := e.Step([]byte(first))
			nonce, _, _ := strings.Cut(strings.TrimPrefix(string(challenge), "r="), ",")
			var late error
			if early == nil {
				_, late = e.Step([]byte(strings.ReplaceAll(final, "NONCE", nonce)))
			}
			err := errors.Join(early, late)
			if err == nil || e.Done() || strings.Contains(err.Error(), "s3cret") {
				t.Fatalf("the exchange ends with %v", err)
			}
			refusals = append(refusals, err.Error())
		}
		if refusals[0] != refusals[1] {
			t.Errorf("the errors differ: %q", refusals)
		}
	})
}
