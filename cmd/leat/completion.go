package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
)

// completionTimeout is how long a completion waits for the server.
const completionTimeout = 2 * time.Second

func newCompletion(s *cli.Session) *cobra.Command {
	shells := []string{"bash", "zsh", "fish", "powershell"}
	return &cobra.Command{
		Use:   "completion SHELL",
		Short: "Print the script that completes commands in a shell",
		Long: `Print a completion script for SHELL, which is bash, zsh, fish or powershell. To load it in the
current bash session:

  source <(leat completion bash)

For every session:

  leat completion bash > ~/.local/share/bash-completion/completions/leat
  leat completion zsh > "${fpath[1]}/_leat"
  leat completion fish > ~/.config/fish/completions/leat.fish
  leat completion powershell >> $PROFILE`,
		Example:           "  leat completion bash > leat.bash",
		ValidArgs:         shells,
		ValidArgsFunction: cobra.FixedCompletions(shells, cobra.ShellCompDirectiveNoFileComp),
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(s.Out, true)
			case "zsh":
				return root.GenZshCompletion(s.Out)
			case "fish":
				return root.GenFishCompletion(s.Out, true)
			case "powershell":
				return root.GenPowerShellCompletionWithDesc(s.Out)
			}
			return cli.Usagef("%q knows bash, zsh, fish and powershell, not %q", cmd.CommandPath(), args[0])
		},
	}
}

// nameLister requests the possible values of an argument from a server. args are the arguments before it, and begin is
// the text typed so far.
type nameLister func(ctx context.Context, c *client.Client, args []string, begin string) ([]string, error)

// setArgumentRules makes every command check its number of arguments. It also adds shell completion to the commands
// that do not define any.
func setArgumentRules(s *cli.Session, root *cobra.Command) {
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		c.Args = checkArguments
		if !c.HasSubCommands() && c.ValidArgsFunction == nil {
			c.ValidArgsFunction = complete(s, argumentListers(c))
		}
		for _, inner := range c.Commands() {
			visit(inner)
		}
	}
	visit(root)
	forms := cobra.FixedCompletions([]string{output.FormatTable, output.FormatJSON, output.FormatYAML},
		cobra.ShellCompDirectiveNoFileComp)
	// This only fails if the flag does not exist or already has a completion.
	_ = root.RegisterFlagCompletionFunc("output", forms)
}

// argumentListers returns a nameLister for each argument in the usage line of a command. The entry is nil for an
// argument that cannot be completed.
func argumentListers(c *cobra.Command) (arguments []nameLister) {
	kinds := map[string]nameLister{"TOPIC": topicNames, "SUBJECT": subjectNames, "PREFIX": subjectNames, "KEY": keyNames}
	if c.Parent().Name() == "query" {
		kinds["NAME"] = queryNames
	}
	if c.Parent().Name() == "source" {
		kinds["NAME"], kinds["CONNECTION"] = sourceNames, connectionNames
	}
	if c.Name() == "create" {
		return nil
	}
	for _, name := range argumentsOf(c) {
		arguments = append(arguments, kinds[strings.Trim(name, "[]")])
	}
	return arguments
}

// complete returns a completion function that requests names from the server and keeps those that begin with the typed
// text. On an error it completes nothing, because the shell has no place for a message.
func complete(s *cli.Session, arguments []nameLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begin string) ([]string, cobra.ShellCompDirective) {
		if len(args) >= len(arguments) || arguments[len(args)] == nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if s.Configure(cmd) != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		c, err := s.Client()
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		defer c.Close()
		ctx := cmd.Context()
		if ctx == nil {
			ctx = context.Background()
		}
		ctx, cancel := context.WithTimeout(ctx, completionTimeout)
		defer cancel()
		found, err := arguments[len(args)](ctx, c, args, begin)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		return slices.DeleteFunc(found, func(name string) bool { return !strings.HasPrefix(name, begin) }),
			cobra.ShellCompDirectiveNoFileComp
	}
}

func topicNames(ctx context.Context, c *client.Client, _ []string, _ string) (found []string, err error) {
	list, err := c.Topics(ctx)
	for _, t := range list.Topics {
		found = append(found, t.Topic)
	}
	return found, err
}

func subjectNames(ctx context.Context, c *client.Client, _ []string, _ string) ([]string, error) {
	return c.Schemas().Subjects(ctx)
}

func queryNames(ctx context.Context, c *client.Client, _ []string, _ string) (found []string, err error) {
	list, err := c.Queries().List(ctx)
	for i := range list.Queries {
		found = append(found, list.Queries[i].Name)
	}
	return found, err
}

func keyNames(ctx context.Context, c *client.Client, args []string, begin string) (found []string, err error) {
	kv := c.KV(args[0])
	kv.Stale = true
	list, err := kv.List(ctx, client.KeyRange{Prefix: begin, Limit: 100})
	for _, key := range list.Keys {
		found = append(found, key.Key)
	}
	return found, err
}

func sourceNames(ctx context.Context, c *client.Client, _ []string, _ string) (found []string, err error) {
	list, err := c.Sources().List(ctx)
	for i := range list.Sources {
		found = append(found, list.Sources[i].Name)
	}
	return found, err
}

func connectionNames(ctx context.Context, c *client.Client, _ []string, _ string) (found []string, err error) {
	list, err := c.Sources().Connections(ctx)
	for _, connection := range list.Connections {
		found = append(found, connection.Name)
	}
	return found, err
}
