package arch

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```[^\n]*$")
	inlineCode  = regexp.MustCompile("`[^`\n]*`")
	markdown    = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	heading     = regexp.MustCompile(`(?m)^#{1,6} +(.+?) *#*$`)
	headingLink = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	namedFile   = regexp.MustCompile("(?:`([\\w.]+)`\\s+in\\s+)?`([a-z]+/[\\w./-]+)`")
	namedPage   = regexp.MustCompile(`\b(?:docs|deploy|examples)/[\w./-]*\w\.md\b`)
)

// TestLinks: every relative link in a Markdown file leads to a file, and its anchor to a
// heading there.
func TestLinks(t *testing.T) {
	t.Parallel()
	links := 0
	for path, text := range texts(t, ".md") {
		text = inlineCode.ReplaceAllString(fencedBlock.ReplaceAllString(text, ""), "``")
		for _, m := range markdown.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") || strings.HasPrefix(m[1], "mailto:") {
				continue
			}
			links++
			if err := follow(path, m[1]); err != nil {
				t.Errorf("%s: %s: %v", path, m[1], err)
			}
		}
	}
	if links < 30 {
		t.Errorf("only %d links found", links)
	}
}

// TestNamedPages: a page that the source names, in a message or in a comment, exists.
func TestNamedPages(t *testing.T) {
	t.Parallel()
	for path, text := range texts(t, ".go") {
		for _, page := range namedPage.FindAllString(text, -1) {
			if _, err := os.Stat(filepath.Join(root, page)); err != nil {
				t.Errorf("%s: there is no %s", path, page)
			}
		}
	}
}

// TestNamedFiles: the files and folders that the pages for developers name exist, and a file has the
// function that is said to be in it.
func TestNamedFiles(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"ARCHITECTURE.md", "CONTRIBUTING.md"} {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range namedFile.FindAllStringSubmatch(string(text), -1) {
			function, path := m[1][strings.LastIndex(m[1], ".")+1:], m[2]
			if _, err := os.Stat(filepath.Join(root, path)); err != nil {
				t.Errorf("%s: there is no %s", page, path)
			} else if source, _ := os.ReadFile(filepath.Join(root, path)); function != "" &&
				!strings.Contains(string(source), " "+function+"(") {
				t.Errorf("%s: %s has no %s", page, path, function)
			}
		}
	}
}

// follow resolves a link as a page at path has it.
func follow(path, link string) error {
	file, anchor, _ := strings.Cut(link, "#")
	if file == "" {
		file = path
	} else {
		file = filepath.Join(filepath.Dir(path), file)
	}
	text, err := os.ReadFile(filepath.Join(root, file))
	if anchor == "" {
		_, err = os.Stat(filepath.Join(root, file))
		return err
	}
	if err != nil {
		return err
	}
	if !anchors(string(text))[anchor] {
		return fmt.Errorf("no heading of %s has the anchor #%s", file, anchor)
	}
	return nil
}

// anchors lists the anchors that GitHub gives the headings of a page.
func anchors(text string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
		anchor := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, headingLink.ReplaceAllString(m[1], "$1"))
		unique := anchor
		for i := 1; all[unique]; i++ {
			unique = fmt.Sprintf("%s-%d", anchor, i)
		}
		all[unique] = true
	}
	return all
}

func TestAnchors(t *testing.T) {
	t.Parallel()
	got := anchors("# `GET /a_b`, and [more](x.md)\n```sh\n# no heading\n```\n## Twice\n## Twice\n")
	for _, want := range []string{"get-a_b-and-more", "twice", "twice-1"} {
		if !got[want] {
			t.Errorf("no %s in %v", want, got)
		}
	}
	if len(got) != 3 {
		t.Errorf("%d anchors: %v", len(got), got)
	}
}

// texts reads the files of the module whose name ends in ext, by their path from the root.
func texts(t *testing.T, ext string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "node_modules" || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ext) {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		all[filepath.ToSlash(rel)] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
