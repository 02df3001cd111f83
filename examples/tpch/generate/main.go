// Command generate writes the tables of the TPC-H questions to a folder: for each its rows, TABLE.ndjson, and their
// schema, TABLE.avsc.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"leat/examples/tpch"
)

func main() {
	scale := flag.Int("scale", 1, "size of the tables; 1 is about 4,000 lines of orders")
	seed := flag.Uint64("seed", 1, "the same seed gives the same rows")
	flag.Parse()
	if flag.NArg() != 1 || *scale < 1 {
		fmt.Fprintln(os.Stderr, "usage: generate [-scale N] [-seed N] FOLDER; the scale is at least 1")
		os.Exit(2)
	}
	if err := write(flag.Arg(0), tpch.NewGenerator(*seed, *scale)); err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func write(folder string, g *tpch.Generator) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	var declarations []byte
	for _, t := range tpch.Tables() {
		declarations = append(declarations, t.Declaration()...)
		var lines []byte
		for _, c := range g.Load(t) {
			lines = append(append(lines, t.JSON(c.Row)...), '\n')
		}
		name := filepath.Join(folder, t.Name)
		err := errors.Join(os.WriteFile(name+".ndjson", lines, 0o644), os.WriteFile(name+".avsc", []byte(t.Schema()), 0o644))
		if err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(folder, "tables.sql"), declarations, 0o644)
}
