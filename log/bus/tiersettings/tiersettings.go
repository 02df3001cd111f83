// Package tiersettings reconciles the two forms of a topic's settings for the object store.
//
// HTTP sets the fields of bus.Tiering. Kafka's protocol sets entries of bus.NamedSettings. Whoever sets one form of a
// setting removes the other.
package tiersettings

import (
	"cmp"
	"strconv"

	"leat/log/bus"
)

// The names of the settings in Kafka.
const (
	LocalMs    = "local.retention.ms"
	LocalBytes = "local.retention.bytes"
	Tier       = "remote.storage.enable"
	// CopyDisabled has no field. While it is true, it overrides Tier in both forms.
	CopyDisabled = "remote.log.copy.disable"
)

// Of returns what a topic itself sets, in either form.
func Of(s bus.TopicSettings) bus.Tiering {
	named := bus.Tiering{LocalMs: limit(s.Named[LocalMs]), LocalBytes: limit(s.Named[LocalBytes])}
	switch s.Named[Tier] {
	case "true":
		named.Tier = bus.On
	case "false":
		named.Tier = bus.Off
	}
	own := Inherit(s.Tiering, named)
	if s.Named[CopyDisabled] == "true" {
		own.Tier = bus.Off
	}
	return own
}

// limit converts a limit of Kafka. Its default, -2, sets nothing, and neither does an invalid value.
func limit(text string) int64 {
	switch n, err := strconv.ParseInt(text, 10, 64); {
	case err != nil || n < -1:
		return 0
	case n == -1:
		return bus.NoBound
	default:
		return max(n, 1)
	}
}

// Inherit returns own with its unset fields taken from general.
func Inherit(own, general bus.Tiering) bus.Tiering {
	return bus.Tiering{
		LocalMs: cmp.Or(own.LocalMs, general.LocalMs), LocalBytes: cmp.Or(own.LocalBytes, general.LocalBytes),
		Tier: cmp.Or(own.Tier, general.Tier),
	}
}

// Set gives the setting with a name of Kafka the value that it has in from, which may be "not set". It removes the
// setting from s.Named. Other names are only removed.
func Set(s *bus.TopicSettings, name string, from bus.Tiering) {
	delete(s.Named, name)
	switch name {
	case LocalMs:
		s.Tiering.LocalMs = from.LocalMs
	case LocalBytes:
		s.Tiering.LocalBytes = from.LocalBytes
	case Tier:
		s.Tiering.Tier = from.Tier
	}
}

// Text returns a field of t as Kafka writes it. isSet is false for other names too.
func Text(t bus.Tiering, name string) (value string, isSet bool) {
	switch name {
	case LocalMs:
		return strconv.FormatInt(t.LocalMs, 10), t.LocalMs != 0
	case LocalBytes:
		return strconv.FormatInt(t.LocalBytes, 10), t.LocalBytes != 0
	case Tier:
		return strconv.FormatBool(t.Tier == bus.On), t.Tier != 0
	}
	return "", false
}

// ToggleOf returns the toggle that is set to a value.
func ToggleOf(on bool) bus.Toggle {
	if on {
		return bus.On
	}
	return bus.Off
}

// SetNamed stores a setting of any name in s.Named, which is not nil. It unsets the setting's field of s.Tiering.
func SetNamed(s *bus.TopicSettings, name, text string) {
	Set(s, name, bus.Tiering{})
	s.Named[name] = text
}
