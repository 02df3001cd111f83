package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"leat/cmd/server"
	"leat/internal/usertext"
	"leat/queries/spec"
)

// An option has up to three names: a flag, environment variables, and a key of the configuration file. The order of
// precedence is: flag, environment, file, default.

// envAnnotation is the annotation of flags that can also be set by environment variables, and in the configuration file
// under the flag's name with underscores. Its value are the names of the variables.
const envAnnotation = "leat-env"

// configFlag is the flag with the name of the configuration file. It is the only option that the file cannot set.
const configFlag = "config"

// haPrefix is the prefix of variables that are only used if RF_HA_ENABLED is on.
const haPrefix = "RF_HA_"

// configurable allows environment variables and the configuration file to set a flag that is not given on the command
// line.
func configurable(flags *pflag.FlagSet, name string, variables ...string) {
	flag := flags.Lookup(name)
	flag.Usage += " [" + strings.Join(variables, ", ") + "]"
	annotate(flag, envAnnotation, variables...)
}

// zoneFlag adds the flag for the rules of time zones.
func zoneFlag(flags *pflag.FlagSet, dir *string) {
	flags.StringVar(dir, "zoneinfo", "",
		"directory with the rules of time zones, like /usr/share/zoneinfo (default: those of this version)")
	configurable(flags, "zoneinfo", "LEAT_ZONEINFO")
}

// configKey returns the key of a flag in the configuration file.
func configKey(flag string) string { return strings.ReplaceAll(flag, "-", "_") }

// configKeys returns all keys that a configuration file can have for any command, sorted.
func configKeys(root *cobra.Command) []string {
	keys := []string{server.TokensKey}
	visitOptions(root, func(_ *cobra.Command, f *pflag.Flag) {
		if f.Name != configFlag {
			keys = append(keys, configKey(f.Name))
		}
	})
	slices.Sort(keys)
	return slices.Compact(keys)
}

// visitOptions calls visit for every configurable flag of every command.
func visitOptions(c *cobra.Command, visit func(*cobra.Command, *pflag.Flag)) {
	each := func(f *pflag.Flag) {
		if len(f.Annotations[envAnnotation]) > 0 {
			visit(c, f)
		}
	}
	if c.HasParent() {
		c.LocalNonPersistentFlags().VisitAll(each)
	} else {
		c.PersistentFlags().VisitAll(each)
	}
	for _, inner := range c.Commands() {
		visitOptions(inner, visit)
	}
}

// configure sets the flags of a command that were not given, from the environment
// and the configuration file.
func (s *session) configure(c *cobra.Command) error {
	flags := c.Flags()
	named := flags.Lookup(configFlag)
	if err := setFromEnvironment(s, named); err != nil {
		return err
	}
	if name := s.path(usertext.Setting(named.Value.String())); name != "" {
		file, err := server.ReadConfig(name, configKeys(c.Root()))
		if err != nil {
			return err
		}
		s.file = file
	}
	var failed error
	flags.VisitAll(func(f *pflag.Flag) {
		if failed != nil || len(f.Annotations[envAnnotation]) == 0 {
			return
		}
		defer func() {
			if failed == nil {
				failed = tidyFlag(s, f)
			}
		}()
		if f.Changed {
			return
		}
		// Set the value from the file first, so that an environment variable overrides it.
		if set, known := s.file.Find(configKey(f.Name)); known {
			if err := setText(f, set.Value); err != nil {
				failed = usage("%s: %q is no value for %q, which is of type %s", s.file.Position(set), set.Value, set.Key,
					f.Value.Type())
				return
			}
			s.setBy(f.Name, s.file.Place(set), f.Value)
		}
		failed = setFromEnvironment(s, f)
	})
	return failed
}

// fileFlags are the flags whose values are names of files.
var fileFlags = []string{"tls-cert", "tls-key", "raft-tls-ca", "raft-tls-cert", "raft-tls-key", "ca", "zoneinfo",
	"restore", "backup-to"}

// tidyFlag removes quotes and white space that a shell or an env file has left around the value of a flag, and expands
// ~ to the home directory.
func tidyFlag(s *session, f *pflag.Flag) error {
	before := f.Value.String()
	value := usertext.Setting(before)
	switch {
	case f.Value.Type() != "string":
		return nil
	case slices.Contains(fileFlags, f.Name):
		value = s.path(value)
	case f.Name == "data-dir":
		value = dataDirOf(s, before, s.path(value))
	case annotation(f, separatorAnnotation) == ",":
		value = tidyList(value)
	case strings.ContainsAny(value, "\r\n"):
		return usage("--%s has a line end inside its value", f.Name)
	}
	if value == before {
		return nil
	}
	return f.Value.Set(value)
}

// dataDirOf returns the data directory meant, unless a directory with the literal name exists and has data. Older
// versions did not expand ~ or remove quotes, so such a directory may have ~ or quotes in its name.
func dataDirOf(s *session, name, meant string) string {
	if name == meant {
		return name
	}
	if _, err := os.Stat(filepath.Join(name, "identity.json")); err != nil {
		return meant
	}
	fmt.Fprintf(s.err, "leat: the data is in a directory that is called %q; to have it in %s, stop the node and move it there\n", name, meant)
	return name
}

// setFromEnvironment sets a flag that was not given from its environment variables. If two of them are set and differ,
// that is an error.
func setFromEnvironment(s *session, f *pflag.Flag) error {
	if f.Changed {
		return nil
	}
	var from, value string
	for _, variable := range f.Annotations[envAnnotation] {
		text := s.getenv(variable)
		if text == "" || strings.HasPrefix(variable, haPrefix) && !server.SwitchedOn(s.getenv(server.HAEnabled)) {
			continue
		}
		if from != "" && text != value {
			return usage("%s and %s are both set and differ; unset one", from, variable)
		}
		from, value = variable, text
	}
	if from == "" {
		return nil
	}
	if err := setText(f, value); err != nil {
		return usage("environment variable %s: %q is no value of type %s", from, value, f.Value.Type())
	}
	s.setBy(f.Name, from, f.Value)
	return nil
}

// setText sets a flag to a value from the configuration file or an environment variable. Boolean flags also accept yes,
// no, on and off.
func setText(f *pflag.Flag, value string) error {
	if f.Value.Type() == "bool" {
		switch strings.ToLower(value) {
		case "yes", "on":
			value = "true"
		case "no", "off":
			value = "false"
		}
	}
	return f.Value.Set(value)
}

// durationFlag is a flag value with a duration, either as in query specs, such as 7d or 1h30m, or as in Go, such as
// 100us.
type durationFlag struct{ d *time.Duration }

func addDuration(flags *pflag.FlagSet, d *time.Duration, name string, absent time.Duration, usage string) {
	*d = absent
	flags.Var(durationFlag{d}, name, usage)
}

func (f durationFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err != nil {
		var ms int64
		if ms, err = spec.ParseDuration(text); err != nil {
			return err
		}
		if ms > int64(math.MaxInt64/time.Millisecond) {
			return errors.New("a duration of more than 292 years")
		}
		d = time.Duration(ms) * time.Millisecond
	}
	*f.d = d
	return nil
}

// String returns "" for 0, so that the help does not show 0 as the default.
func (f durationFlag) String() string {
	if f.d == nil || *f.d == 0 {
		return ""
	}
	return f.d.String()
}

func (f durationFlag) Type() string { return "duration" }

// path expands ~ in the name of a file to the home directory. Shells do not expand it after a = or in quotes.
func (s *session) path(name string) string { return usertext.Path(name, s.getenv("HOME")) }

// settingsOf wraps getenv. It removes the quotes and line ends that env files and shells leave around the values of
// Leat's variables.
func settingsOf(getenv func(string) string) func(string) string {
	return func(name string) string {
		value := getenv(name)
		if strings.HasPrefix(name, "LEAT_") || strings.HasPrefix(name, "RF_") {
			value = usertext.Setting(value)
		}
		return value
	}
}
