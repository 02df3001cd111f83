package membership

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"

	"leat/internal/fault"
	"leat/log"
)

// The JSON files of a data directory end with the checksum of all bytes before it, as a member of the JSON object.
// These are the texts before the checksum.
const (
	sumKey      = ",\n  \"sum\": "
	peersSumKey = ",\n  \"/sum\": " // no node's name begins with a slash
)

func checksumOf(body []byte) string {
	return fmt.Sprintf("\"%08x\"\n}\n", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

// withChecksum encodes a JSON object that is not empty, with its checksum.
func withChecksum(object any, key string) ([]byte, error) {
	data, err := json.MarshalIndent(object, "", "  ")
	if err != nil {
		return nil, err
	}
	body := bytes.TrimSuffix(data, []byte("\n}"))
	return append(append(slices.Clip(body), key...), checksumOf(body)...), nil
}

// verifyChecksum refuses a damaged file. A file without a checksum is from an older version and is accepted.
func verifyChecksum(name string, data []byte, key string) error {
	if body, sum, ok := bytes.Cut(data, []byte(key)); ok && string(sum) != checksumOf(body) {
		return fault.New(fault.Corrupt, "corrupt", "%s: the checksum does not match", name).With("file", name)
	}
	return nil
}

// reader is durable.ReadTwice or durable.Mend.
type reader[T any] func(files log.FS, name string, decode func([]byte) (T, error)) (T, error)

// readChecked reads a JSON file and verifies its checksum.
func readChecked[T any](files log.FS, name, key string, read reader[T]) (T, error) {
	return read(files, name, func(data []byte) (value T, err error) {
		if err := verifyChecksum(name, data, key); err != nil {
			return value, err
		}
		if err := json.Unmarshal(data, &value); err != nil {
			return value, fault.New(fault.Corrupt, "corrupt", "%s: %w", name, err).With("file", name)
		}
		return value, nil
	})
}
