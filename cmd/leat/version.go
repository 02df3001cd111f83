package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

// version is set by the linker if the build has no access to the repository, as in a container.
var version string

// comingRelease is the version of the next release. Builds of untagged git commits are numbered as its pre-releases.
const comingRelease = "v0.9.0"

// unversioned is the version of a build whose git commit is unknown.
const unversioned = comingRelease + "-dev"

// moduleVersion converts the module version that Go reports to Leat's version. A tag is kept. A pseudo-version such as
// v0.0.0-20260102030405-abcdef123456 becomes a pre-release of comingRelease.
func moduleVersion(reported string) string {
	if commit, untagged := strings.CutPrefix(reported, "v0.0.0-"); untagged {
		return comingRelease + "-0." + commit
	}
	if !strings.HasPrefix(reported, "v") {
		return unversioned
	}
	return reported
}

// buildInfo has the version information of the binary.
type buildInfo struct {
	Version  string `json:"version"`
	Revision string `json:"revision"`
	Time     string `json:"time"`
	Modified bool   `json:"modified"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func readBuild() buildInfo {
	b := buildInfo{Version: cmp.Or(version, unversioned), Go: runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	b.Version = cmp.Or(version, moduleVersion(info.Main.Version))
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.Time = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

// String returns the version information as one line of text.
func (b buildInfo) String() string {
	source := ""
	switch {
	case b.Modified:
		source = "(" + b.Revision + ", modified) "
	case b.Revision != "":
		source = "(" + b.Revision + ") "
	}
	return fmt.Sprintf("leat %s %s%s %s", b.Version, source, b.Go, b.Platform)
}

// addVersionFlag adds --version to the root command, in addition to leat version.
func addVersionFlag(root *cobra.Command) {
	root.Version = readBuild().String()
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().Bool("version", false, "print what this binary was built from")
}

func newVersion(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this binary",
		Example: "  leat version\n  leat version -o json",
		RunE: func(*cobra.Command, []string) error {
			b := readBuild()
			return s.Print(b, output.Line("%s", b))
		},
	}
}
