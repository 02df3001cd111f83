package sink

import (
	"fmt"
)

// read returns the type in which Postgres reads the column from JSON, and the expression for the value to write.
func (c *tableColumn) read() (typeName, value string) {
	name := quoted(c.name)
	switch {
	case c.isTime: // numbers are milliseconds since 1970
		return "json", fmt.Sprintf("case json_typeof(%s) when 'number' "+
			"then to_timestamp((%[1]s #>> '{}')::numeric / 1000)::%s else (%[1]s #>> '{}')::%[2]s end", name, c.typeName)
	case c.typeName == "bytea":
		return "text", "decode(" + name + ", 'base64')"
	}
	return c.typeName, name
}
