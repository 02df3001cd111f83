package settings

import (
	"slices"
	"strings"
)

// PublicSchema is the schema of the names that have no dot.
const PublicSchema = "public"

// SearchPath returns the schemas in which a name without one is looked up, without pg_catalog. It is nil if that is
// only public. The result must not be changed.
func (v *Values) SearchPath() []string { return v.orDefaults().schemas }

// searchPath reads a list of names. "$user" and pg_temp match nothing. With pg_catalog alone, which postgres_fdw sets,
// public is still searched. That only finds names that Postgres would refuse.
func searchPath(next *Values, value string) (string, bool) {
	schemas, hasCatalog := []string{}, false
	for part := range strings.SplitSeq(strings.Clone(value), ",") { // the value may be a part of a long statement
		name := strings.ToLower(strings.TrimSpace(part))
		if strings.Count(name, `"`)%2 != 0 {
			return "", false
		}
		if strings.HasPrefix(name, `"`) && name != `"`+PublicSchema+`"` {
			name = strings.TrimSpace(part)
		}
		switch name = strings.Trim(name, `"`); {
		case name == "pg_catalog":
			hasCatalog = true
		case name != "" && name != "$user" && name != "pg_temp" && !slices.Contains(schemas, name):
			schemas = append(schemas, name)
		}
	}
	next.schemas = schemas
	if len(schemas) == 0 && hasCatalog || slices.Equal(schemas, []string{PublicSchema}) {
		next.schemas = nil
	}
	return value, true
}
