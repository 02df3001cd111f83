package server

import (
	"cmp"
	"fmt"
	"strings"

	"leat/api/access"
	"leat/cmd/config"
	"leat/internal/usertext"
)

// ayderTokens is the name that Ayder has for LEAT_TOKENS.
const ayderTokens = "RF_BEARER_TOKENS"

// readTokens reads the tokens from --tokens-file, or else from the environment, or else from the configuration file.
// Without tokens it returns an error if other machines can reach the node.
func (c *Settings) readTokens(getenv func(string) string) (warnings []string, err error) {
	text, err := tokenText(getenv)
	if err != nil {
		return nil, err
	}
	exposed, place := false, "LEAT_TOKENS"
	if getenv(place) == "" {
		place = ayderTokens
	}
	if set, inFile := c.File.Find(config.TokensKey); inFile && text == "" {
		text, exposed, place = set.Value, c.File.Exposed, c.File.Place(set)
	}
	switch {
	case c.TokensFile == "":
		if place == ayderTokens {
			text, warnings = withoutPlaceholderScopes(text)
		}
		c.tokens, err = parseTokens(text, place)
	case text != "":
		err = twoTokenLists(place)
	default:
		if c.tokensLoaded, err = readTokensFile(c.TokensFile); err == nil {
			c.tokens, warnings, err = parseTokensFile(c.TokensFile, c.tokensLoaded, c.tokensLoaded)
		}
	}
	if err != nil {
		return nil, err
	}
	if exposed {
		warnings = append(warnings, exposedTokens(c.File.Name))
	}
	if err := access.CheckBind(c.Address(), c.tokens, c.Dev); err != nil {
		return nil, config.Errorf("--host: %v", err)
	}
	return warnings, nil
}

// twoTokenLists returns the error for tokens in a place besides --tokens-file. Neither list takes precedence, because
// an operator who revokes a token in the other one would believe that it is gone.
func twoTokenLists(place string) error {
	return config.Errorf("there are tokens both in --tokens-file and in %s; remove one of the two", place)
}

func exposedTokens(file string) string {
	return file + " holds tokens and everybody on this machine can read it; chmod o-r it"
}

// parseTokens parses a list of tokens. Errors begin with place, which says where the list is from.
func parseTokens(text, place string) (access.Tokens, error) {
	tokens, err := access.Parse(tidyTokens(text))
	if err != nil {
		return access.Tokens{}, config.Errorf("%s: %v", place, err)
	}
	return tokens, nil
}

// withoutPlaceholderScopes translates TOKEN@scope, which is in Ayder's example and has all rights there.
func withoutPlaceholderScopes(text string) (_ string, warnings []string) {
	tokens := strings.Split(tidyTokens(text), ":")
	for i := range tokens {
		if secret, found := strings.CutSuffix(tokens[i], "@scope"); found {
			tokens[i] = secret + "@admin"
			warnings = append(warnings,
				fmt.Sprintf(`%s: token %d has the scope "scope", a placeholder: it may do everything`, ayderTokens, i+1))
		}
	}
	return strings.Join(tokens, ":"), warnings
}

// tokenText reads the tokens from the environment, where they have two names.
func tokenText(getenv func(string) string) (string, error) {
	own, known := getenv("LEAT_TOKENS"), getenv(ayderTokens)
	if own != "" && known != "" && own != known {
		return "", config.Errorf("LEAT_TOKENS and RF_BEARER_TOKENS are both set and differ; unset one")
	}
	return cmp.Or(own, known), nil
}

// tidyTokens removes quotes and line ends around each token, which editors and shells leave there.
func tidyTokens(text string) string {
	tokens := strings.Split(text, ":")
	for i := range tokens {
		tokens[i] = usertext.Setting(tokens[i])
	}
	return strings.Join(tokens, ":")
}
