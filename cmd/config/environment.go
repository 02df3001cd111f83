package config

import "strings"

// HAEnabled is the environment variable that enables the other variables with the prefix RF_HA_.
const HAEnabled = "RF_HA_ENABLED"

// SwitchedOn reports whether the value of a boolean variable means true.
func SwitchedOn(value string) bool {
	switch strings.ToLower(value) {
	case "", "0", "false", "no", "off":
		return false
	}
	return true
}
