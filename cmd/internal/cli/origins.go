package cli

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"leat/client"
)

// origins maps the name of a flag to the environment variable or configuration key that has set it. Flags that were
// given on the command line have no entry.
//
// Messages are written in terms of flags, like "--port has to be from 0 to 65535". They pass through reword before they
// are printed, so that they name the variable or key that the user really wrote.
type origins map[string]origin

type origin struct {
	place string      // the environment variable or configuration key that set the flag
	value pflag.Value // nil if the command does not have the flag
}

// flagOrQuoted matches the name of a flag, or quoted text. Quoted text is a value or a command to copy, so reword
// leaves it unchanged.
var flagOrQuoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\B--[a-z][a-z-]*`)

// reword replaces each flag name in message with the environment variable or configuration key that set the flag. If
// message mentions a path or host that was set in this way, but not its flag, reword appends "; VALUE is set by NAME".
func (o origins) reword(message string) string {
	message = flagOrQuoted.ReplaceAllStringFunc(message, func(match string) string {
		if set, known := o[strings.TrimPrefix(match, "--")]; known {
			return set.place
		}
		return match
	})
	for _, flag := range slices.Sorted(maps.Keys(o)) {
		set := o[flag]
		names := slices.Contains(fileFlags, flag) || flag == "data-dir" || flag == "host"
		if !names || set.value == nil || strings.Contains(message, set.place) {
			continue
		}
		value := set.value.String()
		if len(value) > 1 && regexp.MustCompile(`(^|[\s"])`+regexp.QuoteMeta(strings.ToValidUTF8(value, ""))+`($|[\s":,;/])`).
			MatchString(message) {
			message += fmt.Sprintf("; %s is set by %s", value, set.place)
		}
	}
	return message
}

// connectionOrigin returns a suffix such as "; the token is set by LEAT_TOKEN" for text, the error message of a failed
// request. The suffix names the environment variable or configuration key that supplied the rejected token or the
// unreachable address. It is "" for other failures, for values from the command line, and if text already has that
// name.
func (o origins) connectionOrigin(refused *client.Error, text string) string {
	what, place := "address", o["server"].place
	if refused.Status == http.StatusUnauthorized || refused.Status == http.StatusForbidden {
		what, place = "token", o["token"].place
	} else if refused.Status != 0 {
		return ""
	}
	if place == "" || strings.Contains(text, place) {
		return ""
	}
	return fmt.Sprintf("; the %s is set by %s", what, place)
}

// recordOrigin records the variable or configuration key that has set a flag.
func (s *Session) recordOrigin(flag, place string, value pflag.Value) {
	if s.origins == nil {
		s.origins = origins{}
	}
	s.origins[flag] = origin{place, value}
}

// Reword replaces each flag that a message names by the variable or the configuration key that has set it.
func (s *Session) Reword(message string) string { return s.origins.reword(message) }

// Origin returns the variable or the configuration key that has set a flag, or "" if there is none.
func (s *Session) Origin(flag string) string { return s.origins[flag].place }

// SetOrigin makes error messages refer to a flag by another name, such as that of an environment variable. Use it when
// shared code mentions a flag that the running command does not have.
func (s *Session) SetOrigin(flag, place string) { s.recordOrigin(flag, place, nil) }
