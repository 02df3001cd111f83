package cli

import (
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"leat/codecs"
	"leat/internal/usertext"
	"leat/queries/spec"
)

// sizeFlag is a pflag.Value for a size in bytes. It accepts units, as in 256MiB.
type sizeFlag[T int | int64] struct{ bytes *T }

// SizeVar defines a flag for a size in bytes. It is like FlagSet.IntVar, but also accepts units, as in 256MiB.
func SizeVar[T int | int64](flags *pflag.FlagSet, bytes *T, name string, value T, usage string) {
	*bytes = value
	flags.Var(sizeFlag[T]{bytes}, name, usage)
}

func (f sizeFlag[T]) String() string { return strconv.FormatInt(int64(*f.bytes), 10) }

func (f sizeFlag[T]) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 64) // base 0 accepts 1_000_000, as other integer flags do
	if err != nil {
		n, err = usertext.ParseSize(text)
	}
	if err == nil {
		*f.bytes = T(n)
	}
	return err
}

func (sizeFlag[T]) Type() string { return "size" }

// durationFlag is a pflag.Value for a duration. It accepts both the syntax of query specs (7d, 1h30m) and Go's (100us).
type durationFlag struct{ d *time.Duration }

// DurationVar is like FlagSet.DurationVar, but also accepts the durations of query specs, such as 7d.
func DurationVar(flags *pflag.FlagSet, d *time.Duration, name string, value time.Duration, usage string) {
	*d = value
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

// ZoneFlag adds --zoneinfo, which names the directory of the time zone database.
func ZoneFlag(flags *pflag.FlagSet, dir *string) {
	flags.StringVar(dir, "zoneinfo", "",
		"directory with the rules of time zones, like /usr/share/zoneinfo (default: those of this version)")
	Configurable(flags, "zoneinfo", "LEAT_ZONEINFO")
}

// AllowLossFlag adds --allow-loss.
func AllowLossFlag(flags *pflag.FlagSet, value *bool) {
	flags.BoolVar(value, "allow-loss", false, "make the change even if it loses data or breaks a dependent")
}

// FromNowFlag adds --from-now.
func FromNowFlag(flags *pflag.FlagSet, value *bool) {
	flags.BoolVar(value, "from-now", false, "apply changed queries to new records only, if their state fits")
}

// ParseTime parses text, the value of the named flag, as a time. It returns the zero time for "".
func ParseTime(flag, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	ms, err := codecs.Moment(codecs.StringValue(text))
	if err != nil {
		return time.Time{}, Usagef("%s has to be a time such as 2026-12-19T00:00:00Z or seconds since 1970: %v", flag, err)
	}
	return time.UnixMilli(ms), nil
}
