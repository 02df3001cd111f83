package objectstore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/ini.v1"

	"leat/internal/usertext"
)

// section has the settings of a profile or of a section [services NAME]. A nested setting has a name like
// "s3.endpoint_url".
type section map[string]string

// environment has the variables and files that configure the AWS tools.
type environment struct {
	getenv   func(string) string
	keyFile  string
	sections map[string]section // by "profile NAME" or "services NAME"
	name     string             // of the selected profile
	profile  section
	warnings []string // each names a setting that is not used
}

// readEnvironment reads the files. The credentials file overrides the configuration file, setting by setting.
func readEnvironment(getenv func(string) string) (*environment, error) {
	home := getenv("HOME")
	path := func(variable, name string) string {
		return usertext.Path(cmp.Or(getenv(variable), filepath.Join(home, ".aws", name)), home)
	}
	e := &environment{getenv: getenv, sections: map[string]section{}}
	e.keyFile = path("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	for _, file := range []string{path("AWS_CONFIG_FILE", "config"), e.keyFile} {
		if err := e.readFile(file); err != nil {
			return nil, err
		}
	}
	e.name = cmp.Or(getenv("AWS_PROFILE"), "default")
	if other := getenv("AWS_DEFAULT_PROFILE"); getenv("AWS_PROFILE") == "" && other != "" {
		if e.sections["profile "+other] != nil {
			e.name = other
		} else {
			e.unused("AWS_DEFAULT_PROFILE", "there is no profile %q", other)
		}
	}
	if e.profile = e.sections["profile "+e.name]; e.profile == nil && e.name != "default" {
		e.unused("AWS_PROFILE", "there is no profile %q", e.name)
	}
	return e, nil
}

// readFile adds the sections of a file, which may be missing.
func (e *environment) readFile(file string) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}
	all, err := ini.LoadSources(ini.LoadOptions{
		AllowNestedValues: true, SpaceBeforeInlineComment: true, InsensitiveKeys: true,
		PreserveSurroundedQuote: true, IgnoreContinuation: true,
	}, unindent(text))
	if ini.IsErrDelimiterNotFound(err) || ini.IsErrEmptyKeyName(err) { // the message has the line, which may be secret
		return fmt.Errorf("%s has a line that is neither [profile] nor name = value", file)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}
	for _, prefixed := range []bool{false, true} { // so [profile a] overrides [a]
		for _, s := range all.Sections() {
			kind, name, _ := strings.Cut(strings.TrimSpace(s.Name()), " ")
			hasKind := name != "" && (kind == "profile" || kind == "services")
			if hasKind != prefixed {
				continue
			}
			if !hasKind {
				kind, name = "profile", s.Name()
			}
			title := kind + " " + unquote(name)
			if e.sections[title] == nil {
				e.sections[title] = section{}
			}
			e.sections[title].override(settingsOf(s))
		}
	}
	return nil
}

// unindent removes the indentation of the lines that are not nested. For the AWS tools, a line is nested if it is
// indented further than the setting above it. Package ini takes any indented line after an empty value for nested.
func unindent(text []byte) (out []byte) {
	level := -1 // the indentation of the last setting of the section that is not nested
	for line := range bytes.Lines(usertext.WithLF(text)) {
		rest := bytes.TrimLeft(line, " \t")
		switch indent := len(line) - len(rest); {
		case len(bytes.TrimSpace(rest)) == 0 || rest[0] == '#' || rest[0] == ';':
		case bytes.HasPrefix(bytes.TrimPrefix(rest, []byte("\ufeff")), []byte("[")):
			line, level = rest, -1
		case level < 0 || indent <= level:
			line, level = rest, indent
		}
		out = append(out, line...)
	}
	return out
}

func settingsOf(s *ini.Section) section {
	all := section{}
	for _, key := range s.Keys() {
		all[key.Name()] = key.Value()
		if key.Name() != "credential_process" { // its quotes are part of the command
			all[key.Name()] = unquote(key.Value())
		}
		for _, line := range key.NestedValues() {
			name, value, _ := strings.Cut(line, "=")
			all[key.Name()+"."+strings.TrimSpace(name)] = unquote(value)
		}
	}
	return all
}

// override replaces settings. Credentials are replaced as a whole, so that no token is used with other keys.
func (s section) override(with section) {
	if with["aws_access_key_id"] != "" || with["credential_process"] != "" {
		for _, name := range []string{"aws_access_key_id", "aws_session_token", "aws_security_token", "sso_role_name"} {
			delete(s, name)
		}
	}
	maps.Copy(s, with)
}

func unquote(text string) string {
	text = strings.TrimSpace(text)
	if last := len(text) - 1; last > 0 && (text[0] == '"' || text[0] == '\'') && text[last] == text[0] {
		return text[1:last]
	}
	return text
}

// unused adds the warning that a setting has no effect.
func (e *environment) unused(setting, reason string, args ...any) {
	e.warnings = append(e.warnings, setting+" is not used: "+fmt.Sprintf(reason, args...))
}

// inProfile returns the name of a setting of a profile, for messages.
func inProfile(setting, profile string) string {
	return fmt.Sprintf("%s of the AWS profile %q", setting, profile)
}

// switchedOn returns the name of the variable or of the setting in the profile if it is true, and otherwise "".
func (e *environment) switchedOn(variable, setting string) string {
	value, name := e.getenv(variable), variable
	if value == "" {
		value, name = e.profile[setting], inProfile(setting, e.name)
	}
	if !strings.EqualFold(value, "true") {
		return ""
	}
	return name
}
