package main

import (
	"strconv"

	"github.com/spf13/pflag"

	"leat/internal/usertext"
)

// sizeFlag is the value of a flag with a number of bytes, which may have a unit, as in 256MiB.
type sizeFlag[T int | int64] struct{ bytes *T }

// sizeVar is like FlagSet.IntVar for a size.
func sizeVar[T int | int64](flags *pflag.FlagSet, bytes *T, name string, value T, usage string) {
	*bytes = value
	flags.Var(sizeFlag[T]{bytes}, name, usage)
}

func (f sizeFlag[T]) String() string { return strconv.FormatInt(int64(*f.bytes), 10) }

func (f sizeFlag[T]) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 64) // as other flags with integers, for example 1_000_000
	if err != nil {
		n, err = usertext.ParseSize(text)
	}
	if err == nil {
		*f.bytes = T(n)
	}
	return err
}

func (sizeFlag[T]) Type() string { return "size" }
