package access

import (
	"regexp"
	"slices"
	"strings"
)

// unexpanded matches what a shell or a template leaves behind if it does not replace a variable. A password may have
// any character, so a single $, % or brace counts only if the text has the whole form of a variable.
var unexpanded = regexp.MustCompile(strings.Join([]string{
	`\$[{(\[]`,                  // ${X}, $(X) and $[X]: shells, make, Kubernetes, Azure Pipelines
	`^\$+([A-Za-z_][\w.]*|\d)$`, // $X, $1, and the part of PowerShell's $env:X before the colon
	`\$[A-Z][A-Z_]{3,}\d*$`,     // app-$TOKEN
	`^%[A-Za-z_][\w.-]*%$|%[A-Z]+(_[A-Z]+)+%|^![A-Za-z_]\w*!$`, // cmd.exe
	`\{\{|\{%|<%|[#%]\{\w|%\(\w+\)s|^%[sv]$`,                   // Helm, Jinja, ERB, Octopus, Puppet, format strings
	"^(<.*>|\\{.*\\}|\\[.*\\]|\\(\\(.*\\)\\)|`.*`|__\\w+__)$",  // <token>, {token}, ((token)), __TOKEN__
}, "|"))

// variableName matches names like ADMIN_TOKEN: a variable without its $, or the stand-in of an example.
var variableName = regexp.MustCompile(`^([A-Z]+\d?_)*(TOKEN|SECRET|PASSWORD|KEY)S?\d?(_[A-Z]+\d?|_\d)*$`)

// isPlaceholder reports whether a secret stands for one that has not been filled in. That includes what programs print
// for a missing value.
func isPlaceholder(secret string) bool {
	return unexpanded.MatchString(secret) || variableName.MatchString(secret) ||
		slices.Contains([]string{"null", "nil", "none", "undefined", "~"}, strings.ToLower(secret))
}
