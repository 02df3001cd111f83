package arch

import (
	"regexp"
	"strings"
	"testing"
)

// TestIndexListsEveryPage: docs/README.md links to every page of the manual, and docs/internals/README.md to every page
// in its folder.
func TestIndexListsEveryPage(t *testing.T) {
	t.Parallel()
	pages := texts(t, ".md")
	for page := range pages {
		if !strings.HasPrefix(page, "docs/") || page == "docs/README.md" {
			continue
		}
		folder := "docs/"
		if strings.HasPrefix(page, "docs/internals/") && page != "docs/internals/README.md" {
			folder = "docs/internals/"
		}
		if !strings.Contains(pages[folder+"README.md"], "]("+strings.TrimPrefix(page, folder)+")") {
			t.Errorf("%sREADME.md does not list %s", folder, page)
		}
	}
}

// TestFaultsHaveTests: each fault in docs/internals/fault-tests.md has at least one test, and all named tests exist.
func TestFaultsHaveTests(t *testing.T) {
	t.Parallel()
	const testsPage = "docs/internals/fault-tests.md"
	exists := map[string]bool{}
	for _, text := range texts(t, "_test.go") {
		for _, rest := range strings.Split(text, "\nfunc Test")[1:] {
			name, _, _ := strings.Cut(rest, "(")
			exists["Test"+name] = true
		}
	}
	entry := regexp.MustCompile(`(?m)^- .*(\n  Tests: .*)?`)
	tested := entry.FindAllStringSubmatch(texts(t, ".md")[testsPage], -1)
	if len(tested) < 15 {
		t.Fatalf("%s has only %d faults", testsPage, len(tested))
	}
	testName := regexp.MustCompile("`(Test\\w+)`")
	for _, m := range tested {
		names := testName.FindAllStringSubmatch(m[1], -1)
		if len(names) == 0 {
			t.Errorf("%s: no test: %s", testsPage, m[0])
		}
		for _, name := range names {
			if !exists[name[1]] {
				t.Errorf("%s: there is no test %s", testsPage, name[1])
			}
		}
	}
}

// TestReleasedLinks: the pages and sections to which released programs and their files in deploy send users still
// exist. If such a section moves, its heading stays behind with a link to the new place.
func TestReleasedLinks(t *testing.T) {
	t.Parallel()
	for link, namedBy := range map[string]string{
		"operations.md#a-majority-is-lost": "leat doctor",
		"operations.md#disk-and-retention": "leat doctor",
		"configuration.md":                 "leat doctor",
		"queries/state.md#limits":          "a page under /docs/errors",
		"kafka.md":                         "the help of leat topic create",
		"sources.md#watching-a-source":     "deploy/alerts.yml",
		"queries/out.md":                   "deploy/prometheus.yml",
		"http.md":                          "package client",
		"errors.md":                        "package client",
		"queries/running.md":               "package client",
	} {
		if err := follow("docs/README.md", link); err != nil {
			t.Errorf("%s refers to %s: %v", namedBy, link, err)
		}
	}
}

// TestNamedSections: a section that a message names by its page and its title in quotes exists.
func TestNamedSections(t *testing.T) {
	t.Parallel()
	named := regexp.MustCompile(`(docs/[\w/-]+\.md), "([^"\n]+)"` + "`")
	sections := 0
	for file, text := range texts(t, ".go") {
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			sections++
			for anchor := range anchors("# " + m[2]) {
				if err := follow("README.md", m[1]+"#"+anchor); err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
		}
	}
	if sections == 0 {
		t.Error("no message names a section")
	}
}

// TestReleasesOnlyInUpgrading: the other pages of the manual describe the current release.
func TestReleasesOnlyInUpgrading(t *testing.T) {
	t.Parallel()
	release := regexp.MustCompile(`(?i)\b(releases?|nodes?) (of |after |before |up to )?0\.\d|(older|earlier) release`)
	for page, text := range texts(t, ".md") {
		inManual := strings.HasPrefix(page, "docs/") || page == "README.md"
		if found := release.FindString(text); found != "" && inManual && page != "docs/upgrading.md" {
			t.Errorf("%s mentions %q, which belongs in CHANGELOG.md or docs/upgrading.md", page, found)
		}
	}
}
