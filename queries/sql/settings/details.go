package settings

import (
	"strconv"
	"strings"
)

// Detail is a row of pg_settings. The values of a setting with a Unit are numbers.
type Detail struct {
	Name, Description, Category string
	Value, Initial, Default     string
	Source                      string // of Value: default, client or session
	Type, Unit                  string
	Choices                     []string // of an enum
	Fixed                       bool
}

// Details is like All, with more about each setting.
func (v *Values) Details() []Detail {
	v = v.orDefaults()
	standard, initial := New(v.user, v.database, 0), New(v.user, v.database, 0)
	initial.changed = v.initial
	list := make([]Detail, len(definitions))
	for i, d := range definitions {
		row := Detail{
			Name: d.name, Description: d.description, Category: "Client Connection Defaults", Source: "default",
			Value: d.inUnit(v), Initial: d.inUnit(initial), Default: d.inUnit(standard),
			Type: d.domain.typ, Unit: d.domain.unit, Choices: d.domain.choices, Fixed: d.domain.accept == nil,
		}
		if row.Fixed {
			row.Category = "Preset Options"
		}
		_, atLogin := v.initial[strings.ToLower(d.name)]
		if row.Value != row.Initial {
			row.Source = "session"
		} else if atLogin {
			row.Source = "client"
		}
		list[i] = row
	}
	return list
}

func (d definition) inUnit(v *Values) string {
	value, _ := v.Get(d.name) // it is defined
	if d.domain.unit == "" {
		return value
	}
	var parsed Values
	timeout(&parsed, value)
	return strconv.FormatInt(parsed.timeout.Milliseconds(), 10)
}
