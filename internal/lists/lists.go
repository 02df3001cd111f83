// Package lists writes lists as text, for messages and statements.
package lists

import (
	"fmt"
	"strings"
)

// Join is strings.Join over the texts of the elements.
func Join[T any](list []T, separator string, text func(T) string) string {
	texts := make([]string, len(list))
	for i, element := range list {
		texts[i] = text(element)
	}
	return strings.Join(texts, separator)
}

// Brief returns the first names and the number of the others, as in "a, b and 3 more".
func Brief(names []string, most int) string {
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
