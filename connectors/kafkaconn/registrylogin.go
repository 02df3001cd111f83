package kafkaconn

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// headerOptions begins the options that add a header to each request to a registry.
const headerOptions = "header."

var validHeader = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// setLogin applies the options for OAuth and for headers. shared has the tokens of the brokers, or is nil.
func (c *registryClient) setLogin(a *address, shared *tokenSource, dial Dialer) (err error) {
	c.headers = a.optionsBelow(headerOptions)
	for name, value := range c.headers {
		if !validHeader.MatchString(name) || !printable.MatchString(value) || strings.EqualFold(name, "Authorization") {
			return errors.New(`a header needs a valid name other than "Authorization", and a printable value`)
		}
	}
	own := a.user + a.password
	for option := range strings.FieldsSeq(tokenOptions) {
		own += a.options[option]
	}
	switch {
	case a.sasl() == "":
		return a.checkOAuthOptions()
	case a.sasl() != saslOAuth:
		return fmt.Errorf("the option sasl of a registry can only be %s; without it, the user and password are sent by "+
			"basic authentication", saslOAuth)
	case own == "" && shared != nil:
		c.tokens = shared
	default:
		if c.tokens, err = newTokenSource(a, dial); err != nil {
			return err
		}
	}
	c.user = c.tokens.config.ClientID
	return nil
}

// registryRedactor replaces the password of an address and the values of its headers, which may be API keys. Longer
// ones come first, because one may begin with another.
func registryRedactor(a *address) *strings.Replacer {
	secrets := slices.Collect(maps.Values(a.optionsBelow(headerOptions)))
	if a.password != "" {
		secrets = append(secrets, a.password, base64.StdEncoding.EncodeToString([]byte(a.user+":"+a.password)))
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, secret := range secrets {
		pairs = append(pairs, secret, redacted)
	}
	return strings.NewReplacer(pairs...)
}

// bearerKey is the key of a request's token in its context.
type bearerKey struct{}

// addHeaders completes a request of package sr. A RoundTripper would add the headers after a redirect to another host.
func (c *registryClient) addHeaders(request *http.Request) error {
	for name, value := range c.headers {
		request.Header.Set(name, value)
	}
	if token, _ := request.Context().Value(bearerKey{}).(string); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	return nil
}
