package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestRecipes runs the commands of all recipes on one node, and checks that the spec and the SQL show the same rows.
func TestRecipes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	pages, err := filepath.Glob(filepath.Join(manualPages, "recipes", "[a-z]*.md"))
	if err != nil || len(pages) < 7 {
		t.Fatalf("the recipes are %v, %v", pages, err)
	}
	w := newWorkplace(t)
	for _, path := range pages {
		t.Run(filepath.Base(path), func(t *testing.T) {
			page := readPage(t, filepath.Join("recipes", filepath.Base(path)))
			w.follow(t, page, func(b block) { t.Errorf("nothing checks this block:\n%s", b.text) })
			_, rest, _ := strings.Cut(page, "\n## Spec\n")
			spec, sql, _ := strings.Cut(rest, "\n## SQL\n")
			if rows := firstTable(spec); rows == "" || rows != firstTable(sql) {
				t.Errorf("the spec shows %q, and the SQL %q", rows, firstTable(sql))
			}
		})
	}
	w.needsNoHand(t)
}

var (
	inputOrRule = regexp.MustCompile(`(?s)<<'END'.*?\nEND|─+\n`)
	tableLines  = regexp.MustCompile(`(.*  .*\n)+`) // two spaces separate the columns
)

// firstTable returns the cells of the first table in the output of commands, without their alignment.
func firstTable(text string) string {
	return strings.Join(strings.Fields(tableLines.FindString(inputOrRule.ReplaceAllString(text, ""))), " ")
}
