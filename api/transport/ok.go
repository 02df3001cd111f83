package transport

import "slices"

// OK is the field "ok" of an answer, which is always true.
type OK struct{}

// MarshalJSON implements json.Marshaler.
func (OK) MarshalJSON() ([]byte, error) { return []byte("true"), nil }

// UnmarshalJSON implements json.Unmarshaler. An answer without success is an error of the client.
func (*OK) UnmarshalJSON([]byte) error { return nil }

// JSONSchema returns its schema.
func (OK) JSONSchema() map[string]any { return map[string]any{"type": "boolean", "const": true} }

// NotNil returns an empty list for nil, which would become null in JSON.
func NotNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// OrNull returns nil for an empty text, which becomes null in JSON.
func OrNull(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// PageOf sorts names, removes duplicates and returns the first most of them. next is the last name of the page if more
// follow, else "".
func PageOf(names []string, most int) (page []string, next string) {
	slices.Sort(names)
	if page = slices.Compact(names); len(page) > most {
		page = page[:most]
		next = page[most-1]
	}
	return page, next
}
