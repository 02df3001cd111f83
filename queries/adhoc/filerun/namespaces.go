package filerun

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"leat/codecs"
	"leat/codecs/recordfile"
	"leat/internal/fault"
)

// Namespace is a file with the content of a key-value namespace: rows {"key": TEXT, "value":
// JSON}, in any format that package recordfile reads. The last row of a key counts. A key may also
// be a number or bool, as lookups write them.
type Namespace struct {
	Name string
	File string // name of the file, "" if it has none
	Open func() (io.ReadCloser, error)
	// Files, if not nil, has the files of a folder or a pattern, which are read instead of Open.
	Files []recordfile.File
}

// held has the values of namespaces by key.
type held map[string]map[string][]byte

// namespaces reads the namespaces that the query uses. Each must be given, and no others.
func (c *Config) namespaces(needed []string) (held, error) {
	read := held{}
	for _, n := range c.Namespaces {
		if !slices.Contains(needed, n.Name) {
			return nil, fault.New(fault.Invalid, CodeInvalidInput,
				"content is given for namespace %q, which the query does not use", n.Name)
		}
		if read[n.Name] != nil {
			return nil, fault.New(fault.Invalid, CodeInvalidInput, "namespace %q has two files", n.Name)
		}
		var err error
		if read[n.Name], err = n.read(); err != nil {
			return nil, fmt.Errorf("read the content of namespace %q: %w", n.Name, err)
		}
	}
	for _, name := range needed {
		if read[name] == nil {
			return nil, fault.New(fault.Invalid, CodeInvalidInput,
				"no content is given for namespace %q, which the query uses", name)
		}
	}
	return read, nil
}

func (n *Namespace) read() (map[string][]byte, error) {
	if n.Files != nil {
		in, err := openAllRecords(n.Files, rows, recordfile.Options{})
		if err != nil {
			return nil, err
		}
		defer in.file.Close()
		return readValues(in)
	}
	file, err := n.Open()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	in, err := openRecords(file, rows, recordfile.Options{Name: n.File})
	if err != nil {
		return nil, err
	}
	return readValues(in)
}

func readValues(in *records) (map[string][]byte, error) {
	values := map[string][]byte{}
	for {
		line, err := in.next()
		if errors.Is(err, io.EOF) {
			return values, nil
		}
		if err != nil {
			return nil, err
		}
		var entry struct {
			Key   json.RawMessage `json:"key"`
			Value json.RawMessage `json:"value"`
		}
		err = json.Unmarshal(line, &entry)
		key, ok := keyText(entry.Key)
		if err != nil || !ok || entry.Value == nil {
			return nil, fault.New(fault.Invalid, CodeInvalidInput,
				`line %d is not like {"key": "JFK", "value": {"name": "Kennedy"}}`, in.file.Line())
		}
		values[key] = entry.Value
	}
}

// keyText returns the key that a lookup with a value has; ok is false if it can have none.
func keyText(value json.RawMessage) (key string, ok bool) {
	if json.Unmarshal(value, &key) == nil && value[0] == '"' {
		return key, true
	}
	if n, isNumber := codecs.ParseNumber(string(value)); isNumber {
		return string(codecs.AppendKeyText(nil, n)), true
	}
	return string(value), string(value) == "true" || string(value) == "false"
}

// Fresh implements engine.Values.
func (h held) Fresh(ctx context.Context, _ string) error { return ctx.Err() }

// Value implements engine.Values.
func (h held) Value(namespace, key string) (value []byte, version uint64, err error) {
	value, known := h[namespace][key]
	if known {
		version = 1
	}
	return value, version, nil
}

// Revision implements engine.Values. The namespaces never change.
func (held) Revision(string) any { return 0 }
