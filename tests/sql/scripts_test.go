package sql

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"leat/queries/sql/sqltext"
)

// entry is a statement of a suite.
type entry struct {
	place string // file and line
	text  string
	data  string // for COPY
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// readLogicTest reads a file in the format of sqllogictest, without its expected results and errors.
func readLogicTest(t *testing.T, path string) (entries []entry) {
	lines := strings.Split(readFile(t, path), "\n")
	for i := 0; i < len(lines); i++ {
		words := append(strings.Fields(lines[i]), "", "")
		switch words[0] {
		case "include":
			paths, _ := filepath.Glob(filepath.Join(filepath.Dir(path), words[1]))
			if paths == nil {
				t.Fatalf("%s includes %s, which is missing", path, words[1])
			}
			for _, included := range paths {
				entries = append(entries, readLogicTest(t, included)...)
			}
		case "statement", "query":
			first := i + 1
			for i < len(lines) && strings.TrimSpace(lines[i]) != "" {
				i++
			}
			script, _, _ := strings.Cut(strings.Join(lines[first:i], "\n"), "\n----")
			if words[1] != "error" {
				entries = append(entries, split(script, path, first+1)...)
			}
		}
	}
	return entries
}

func split(script, path string, line int) (entries []entry) {
	for piece := range sqltext.Split(script) {
		place := fmt.Sprint(path, ":", line+strings.Count(script[:piece.Offset], "\n"))
		entries = append(entries, entry{place, piece.Text, piece.Data})
	}
	return entries
}

var (
	copyOfFile  = regexp.MustCompile(`\\set filename :abs_srcdir ('.*')(\nCOPY \w+ FROM ):'filename'`)
	psqlCommand = regexp.MustCompile(`(?m)^\\[a-z].*`)
)

// readRegressionTest reads a script for psql from the folder src/test/regress/sql of Postgres.
func readRegressionTest(t *testing.T, path string) []entry {
	script := psqlCommand.ReplaceAllString(copyOfFile.ReplaceAllString(readFile(t, path), "$2$1"), "")
	entries := split(script, path, 1)
	for i, e := range entries {
		if command, file, found := strings.Cut(e.text, " FROM '/data/"); found {
			entries[i].text = command + " FROM STDIN"
			entries[i].data = readFile(t, filepath.Join(filepath.Dir(path), "../data", strings.TrimSuffix(file, "'")))
		}
	}
	return entries
}

// rewrite replaces the matches of a pattern.
type rewrite struct {
	pattern *regexp.Regexp
	with    string
}

var createTable = regexp.MustCompile(`(?i)^create\s+table`)

var tableRewrites = []rewrite{
	{regexp.MustCompile(`(?is)\)\s*(append\s+only|on\s+conflict).*`), ")"},
	{regexp.MustCompile(`(?i),\s*watermark\s+for[^,()]*`), ""},
	{regexp.MustCompile(`(?i)\bdouble\b(\s+precision)?`), "float8"},
	{regexp.MustCompile(`(?i)\bstring\b`), "text"},
}

var viewRewrites = []rewrite{
	{regexp.MustCompile(`(?i)^(create|drop)\s+materialized\s+view(\s+if\s+not\s+exists)?`), "$1 VIEW"},
	{regexp.MustCompile(`(?i)\btumble\s*\(([^,()]+,[^,()]+),([^,()]+)\)`), "hop($1,$2,$2)"},
	{regexp.MustCompile(`(?i)\bhop\s*\(([^,()]+),([^,()]+),([^,()]+),([^,()]+)\)`),
		"(SELECT *, window_start + $4 AS window_end FROM $1, " +
			"generate_series(date_bin($3, $2 - $4, '1970-01-01') + $3, $2, $3) AS window_start)"},
}

// fromRisingWave rewrites a statement for Postgres. Leat gets the views as they are written.
func fromRisingWave(statement string) string {
	rewrites := viewRewrites
	if createTable.MatchString(statement) {
		rewrites = tableRewrites
	}
	for _, r := range rewrites {
		statement = r.pattern.ReplaceAllString(statement, r.with)
	}
	return statement
}
