package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"leat/internal/suggest"
	"leat/internal/usertext"
)

// TokensKey is the only option without a flag, because a command line is visible to other users.
const TokensKey = "tokens"

// maxConfigBytes is the maximum size of a configuration file.
const maxConfigBytes = 1 << 20

// ConfigFile holds the settings of a configuration file. The zero ConfigFile has none.
type ConfigFile struct {
	name     string
	settings []setting
	exposed  bool // all users of the machine can read it
}

// setting is one key of a file with its value as text. The elements of a list are joined in the same way as in the
// environment variable.
type setting struct {
	Key, Value string
	line       int // 0 = not known
}

// separators returns the separator of each key that takes a list.
func separators() map[string]string {
	return map[string]string{
		TokensKey: ":", "nodes": ",", "cors_origin": ",", "webhook_allow": ",", "webhook_env": ",", "postgres": ",",
		"files": ",", "kafka": ",", "kafka_registry": ",",
		"server": ",", "join": ",",
	}
}

// Find returns the setting of a key.
func (f *ConfigFile) Find(key string) (setting, bool) {
	for _, s := range f.settings {
		if s.Key == key {
			return s, true
		}
	}
	return setting{}, false
}

// Position returns the file and line of a setting, for messages.
func (f *ConfigFile) Position(s setting) string {
	if s.line == 0 {
		return f.name
	}
	return fmt.Sprintf("%s:%d", f.name, s.line)
}

// Place returns the key of a setting with its position, as the subject of a sentence.
func (f *ConfigFile) Place(s setting) string { return fmt.Sprintf("%q in %s", s.Key, f.Position(s)) }

// ReadConfig reads a file with one level of keys. The extension of its name determines the format. The error for an
// unknown key suggests a similar one.
func ReadConfig(name string, known []string) (ConfigFile, error) {
	file := ConfigFile{name: name}
	in, err := os.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		return file, wrongSetting("--config: %v", err)
	}
	if err != nil {
		return file, fmt.Errorf("--config: %w", err)
	}
	defer in.Close()
	text, err := io.ReadAll(io.LimitReader(in, maxConfigBytes+1))
	if err != nil {
		return file, fmt.Errorf("--config: %w", err)
	}
	if len(text) > maxConfigBytes {
		return file, wrongSetting("%s is over %d bytes", name, maxConfigBytes)
	}
	if text, err = usertext.Decode(text); err != nil {
		return file, wrongSetting("%s: %v", name, err)
	}
	if info, err := in.Stat(); err == nil {
		file.exposed = info.Mode().Perm()&0o004 != 0
	}
	read := map[string]func([]byte) ([]setting, error){
		".yaml": yamlSettings, ".yml": yamlSettings, ".json": jsonSettings, ".toml": tomlSettings,
	}[strings.ToLower(filepath.Ext(name))]
	if read == nil {
		return file, wrongSetting("--config: %s: the name of a configuration file ends with .yaml, .yml, .json or .toml", name)
	}
	if file.settings, err = read(text); err != nil {
		return file, wrongSetting("%s: %v", name, err)
	}
	seen := make(map[string]bool)
	for _, s := range file.settings {
		if !slices.Contains(known, s.Key) {
			return file, wrongSetting("%s: unknown key %q%s", file.Position(s), s.Key, suggest.OneOf(s.Key, known))
		}
		if seen[s.Key] {
			return file, wrongSetting("%s: %q is set twice", file.Position(s), s.Key)
		}
		seen[s.Key] = true
	}
	return file, nil
}

func yamlSettings(text []byte) ([]setting, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, err
	}
	if len(document.Content) == 0 {
		return nil, nil
	}
	root := document.Content[0]
	if root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("line %d: expected keys with values", root.Line)
	}
	var out []setting
	for i := 0; i+1 < len(root.Content); i += 2 {
		key, value := root.Content[i], root.Content[i+1]
		var parts []string
		elements := []*yaml.Node{value}
		if value.Kind == yaml.SequenceNode {
			elements = value.Content
		}
		for _, e := range elements {
			if e.Kind != yaml.ScalarNode || e.Tag == "!!null" {
				return nil, notPlain(key.Value, key.Line)
			}
			parts = append(parts, e.Value)
		}
		s, err := newSetting(key.Value, parts, value.Kind == yaml.SequenceNode, key.Line)
		if err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

// jsonSettings parses JSON as YAML, because that preserves line numbers and duplicate keys.
func jsonSettings(text []byte) ([]setting, error) {
	text = usertext.PlainJSON(text)
	var object map[string]json.RawMessage
	err := json.Unmarshal(text, &object)
	if other := new(json.UnmarshalTypeError); errors.As(err, &other) {
		return nil, errors.New("not a JSON object")
	}
	if err != nil {
		return nil, err
	}
	return yamlSettings(bytes.ReplaceAll(text, []byte{'\t'}, []byte{' '})) // all tabs are between tokens
}

func tomlSettings(text []byte) ([]setting, error) {
	var fields map[string]any
	if err := toml.Unmarshal(text, &fields); err != nil {
		if at, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, column := at.Position()
			return nil, fmt.Errorf("line %d, column %d: %w", line, column, err)
		}
		return nil, err
	}
	var out []setting
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		elements, list := fields[key].([]any)
		if !list {
			elements = []any{fields[key]}
		}
		var parts []string
		for _, e := range elements {
			switch e.(type) {
			case string, int64, bool, float64:
				parts = append(parts, fmt.Sprint(e))
			default:
				return nil, notPlain(key, 0)
			}
		}
		s, err := newSetting(key, parts, list, 0)
		if err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

func newSetting(key string, parts []string, list bool, line int) (setting, error) {
	separator, lists := separators()[key]
	if list && !lists {
		return setting{}, notPlain(key, line)
	}
	for i := range parts {
		parts[i] = usertext.Setting(parts[i])
		if list && key == TokensKey && strings.Contains(parts[i], separator) { // its parts would be tokens, with other scopes
			return setting{}, fmt.Errorf("token %d has a colon in it, which separates tokens: "+
				"write each as an element of the list", i+1)
		}
	}
	return setting{Key: key, Value: strings.Join(parts, separator), line: line}, nil
}

func notPlain(key string, line int) error {
	if line > 0 {
		return fmt.Errorf("line %d: %q has to be a text, a number or a truth value", line, key)
	}
	return fmt.Errorf("%q has to be a text, a number or a truth value", key)
}
