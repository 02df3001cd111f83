package input

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"leat/cmd/internal/cli"
	"leat/internal/howto"
	"leat/queries/spec"
)

// ReadSpec reads a spec from a file, or from the standard input for "-".
func ReadSpec(s *cli.Session, name string) ([]byte, error) {
	if name == "" {
		return nil, cli.Usagef("-f SPEC.json is missing; - reads the standard input")
	}
	in, _, err := Open(s, name)
	if err != nil {
		return nil, cmp.Or(RefuseSQL(name), err)
	}
	defer in.Close()
	return readSpecFrom(name, in)
}

// readSpecFrom reads a spec from the reader. The name identifies the input in error messages.
func readSpecFrom(name string, reader io.Reader) ([]byte, error) {
	// The limit only bounds memory use; the server is responsible for refusing specs that are too long.
	spec, err := io.ReadAll(io.LimitReader(reader, 4<<20))
	if err != nil {
		return nil, fmt.Errorf("read the spec: %w", err)
	}
	return DecodeText(name, spec)
}

// RefuseSQL returns a usage error that explains how to run SQL, if one of args is an SQL statement.
func RefuseSQL(args ...string) error {
	if slices.ContainsFunc(args, spec.IsSQL) {
		return cli.Usagef("%s", howto.Commands(spec.SQLAdvice))
	}
	return nil
}
