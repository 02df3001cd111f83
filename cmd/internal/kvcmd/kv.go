// Package kvcmd has the command leat kv, which sets, reads, lists and watches keys.
package kvcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/input"
	"leat/cmd/internal/output"
)

// Command returns the command leat kv.
func Command(s *cli.Session) *cobra.Command {
	commands := []*cobra.Command{newKVPut(s), newKVGet(s), newKVMeta(s), newKVList(s), newKVWatch(s), newKVDelete(s)}
	s.ClientFlags(commands...)
	return cli.Group("kv", "Set, read, list and watch keys and values", commands...)
}

// casFlag adds --cas. The value 0 is different from leaving out the flag: it means that the key must not exist.
func casFlag(c *cobra.Command, what string) {
	c.Flags().Uint64("cas", 0, what)
}

// condition returns the write options for --cas.
func condition(c *cobra.Command) (o client.WriteOptions) {
	if cas, err := c.Flags().GetUint64("cas"); err == nil && c.Flags().Changed("cas") {
		o.Revision = &cas
	}
	return o
}

func newKVPut(s *cli.Session) *cobra.Command {
	var file string
	var ttl time.Duration
	c := &cobra.Command{
		Use:   "put NAMESPACE KEY [VALUE]",
		Short: "Set a key to a value, or to the bytes of a file",
		Long: `Set a key to VALUE, or to the contents of the file in -f. The key expires only if you set --ttl.
Every change gives the key a new version number, called cas (for compare-and-swap).`,
		Example: `  leat kv put app theme dark
  leat kv put app session/41 active --ttl 30m
  leat kv put app report -f flights.ndjson`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
			fromFile := cmd.Flags().Changed("file")
			if fromFile == (len(args) == 3) {
				return cli.Usagef("%q takes NAMESPACE KEY and either VALUE or -f FILE", cmd.CommandPath())
			}
			o := condition(cmd)
			if cmd.Flags().Changed("ttl") {
				if ttl < time.Millisecond {
					return cli.Usagef("--ttl has to be 1ms or more")
				}
				o.TTL = ttl
			}
			var value []byte
			if !fromFile {
				value = []byte(args[2])
			} else if value, err = readValue(s, file); err != nil {
				return err
			}
			done, err := c.KV(args[0]).Put(cmd.Context(), args[1], value, o)
			return s.PrintResponse(done.JSON(), err, output.Line("%s has cas %d", output.Printable(args[1]), done.Revision))
		}),
	}
	c.Flags().StringVarP(&file, "file", "f", "", "file with the value, - for the standard input")
	cli.SingleValued(c.Flags(), "file")
	cli.DurationVar(c.Flags(), &ttl, "ttl", 0, "time after which the key expires, like 30m")
	casFlag(c, "write only if the key has this version; 0 means that it must not exist")
	return c
}

// readValue reads a file whose contents are one value.
func readValue(s *cli.Session, name string) ([]byte, error) {
	in, _, err := input.Open(s, name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	value, err := io.ReadAll(io.LimitReader(in, input.MaxBytes+1))
	if err == nil && len(value) > input.MaxBytes {
		return nil, cli.Usagef("%s is over %d bytes", name, input.MaxBytes)
	}
	if err != nil {
		return nil, fmt.Errorf("read the value: %w", err)
	}
	return value, nil
}

func newKVDelete(s *cli.Session) *cobra.Command {
	c := &cobra.Command{
		Use:     "delete NAMESPACE KEY",
		Short:   "Delete a key if it exists",
		Example: "  leat kv delete app theme",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			done, err := c.KV(args[0]).Delete(cmd.Context(), args[1], condition(cmd))
			outcome := "was not there"
			if done.Deleted {
				outcome = "is deleted"
			}
			return s.PrintResponse(done.JSON(), err, output.Line("%s %s", output.Printable(args[1]), outcome))
		}),
	}
	casFlag(c, "delete the key only if it has this version")
	return c
}

// staleFlag adds --stale to a command that reads.
func staleFlag(c *cobra.Command) {
	c.Flags().Bool("stale", false, "read this node's copy, which may be behind")
}

// readable returns a client for reading the namespace. It allows stale reads if --stale is given.
func readable(cmd *cobra.Command, c *client.Client, namespace string) client.KV {
	kv := c.KV(namespace)
	kv.Stale, _ = cmd.Flags().GetBool("stale") // cannot fail: the flag exists
	return kv
}

func newKVGet(s *cli.Session) *cobra.Command {
	var raw bool
	c := &cobra.Command{
		Use:   "get NAMESPACE KEY",
		Short: "Print the value of a key",
		Long: `Print the value of a key, followed by a newline. With -o json or -o yaml, the output has the value
in base64, and the key's version number (cas).`,
		Example: `  leat kv get app theme
  leat kv get app theme --stale -o json
  leat kv get app theme --raw > theme.txt`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if raw && s.Format != output.FormatTable {
				return cli.Usagef("--raw and -o %s exclude each other", s.Format)
			}
			got, err := readable(cmd, c, args[0]).Get(cmd.Context(), args[1])
			return s.PrintResponse(got.JSON(), err, func(io.Writer) error {
				switch {
				case !raw && output.IsTerminal(s.Out):
					got.Value = append([]byte(output.Printable(string(got.Value))), '\n')
				case !raw:
					got.Value = append(got.Value, '\n')
				}
				_, err := s.Out.Write(got.Value)
				return err
			})
		}),
	}
	c.Flags().BoolVar(&raw, "raw", false, "print only the bytes of the value")
	staleFlag(c)
	return c
}

// keyGrid returns a table of keys.
func keyGrid(keys ...client.Key) *output.Table {
	g := &output.Table{Header: []string{"KEY", "CAS", "BYTES", "EXPIRES IN", "CREATED", "UPDATED"}}
	for _, k := range keys {
		expires := "-"
		if k.TTLMs != nil {
			expires = (time.Duration(*k.TTLMs) * time.Millisecond).Round(time.Second).String()
		}
		g.Add(k.Key, int64(k.Revision), k.Size, expires, output.Time(k.CreatedMs), output.Time(k.UpdatedMs))
	}
	return g
}

func newKVMeta(s *cli.Session) *cobra.Command {
	c := &cobra.Command{
		Use:     "meta NAMESPACE KEY",
		Short:   "Show the cas, size, times and time to live of a key",
		Example: "  leat kv meta app theme",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			found, err := readable(cmd, c, args[0]).Stat(cmd.Context(), args[1])
			return s.PrintResponse(found.JSON(), err, keyGrid(found.Key).Write)
		}),
	}
	staleFlag(c)
	return c
}

func newKVList(s *cli.Session) *cobra.Command {
	var r client.KeyRange
	c := &cobra.Command{
		Use:     "list NAMESPACE",
		Short:   "List the keys of a namespace",
		Example: "  leat kv list app\n  leat kv list app --prefix session/ --limit 0 -o json",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if r.Limit < 0 {
				return cli.Usagef("--limit has to be 0 or above")
			}
			list, err := readable(cmd, c, args[0]).List(cmd.Context(), r)
			if err != nil {
				return err
			}
			if s.Format == output.FormatTable && list.Next != nil && !cmd.Flags().Changed("limit") {
				defer output.NoteLimit(s.Err, "key", r.Limit)
			}
			return s.Print(struct {
				OK      bool         `json:"ok"`
				Keys    []client.Key `json:"keys"`
				Count   int          `json:"count"`
				Next    *string      `json:"next_after"`
				Version uint64       `json:"version"`
			}{true, list.Keys, len(list.Keys), list.Next, list.Version}, keyGrid(list.Keys...).Write)
		}),
	}
	c.Flags().StringVar(&r.Prefix, "prefix", "", "only keys that begin with this")
	c.Flags().StringVar(&r.After, "after", "", "only keys after this one")
	c.Flags().IntVar(&r.Limit, "limit", 100, "most keys to list, 0 for all there are")
	staleFlag(c)
	return c
}

func newKVWatch(s *cli.Session) *cobra.Command {
	var o client.WatchOptions
	var after, limit int64
	c := &cobra.Command{
		Use:   "watch NAMESPACE",
		Short: "Print changes of keys as they happen, until interrupted",
		Long: `Print each change in a namespace as it happens, until you press Ctrl-C. If the connection breaks,
the command reconnects and continues. With -o json, each change is one line of JSON.`,
		Example: "  leat kv watch app\n  leat kv watch app --prefix session/",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			s.Endless = true
			if after < -1 || limit < 0 {
				return cli.Usagef("--after and --limit have to be 0 or above")
			}
			if after >= 0 {
				o.After = new(uint64(after))
			}
			w, err := c.KV(args[0]).Watch(cmd.Context(), o)
			if err != nil {
				return err
			}
			defer w.Close()
			return printChanges(cmd.Context(), s, w, limit)
		}),
	}
	c.Flags().StringVar(&o.Prefix, "prefix", "", "only keys that begin with this")
	c.Flags().Int64Var(&after, "after", -1,
		"begin after this version, taken from a list of keys or from a change (default: now)")
	c.Flags().Int64Var(&limit, "limit", 0, "exit after this many changes, 0 for no limit")
	return c
}

// printChanges prints the key changes that w receives. It stops after limit changes; 0 means no limit.
func printChanges(ctx context.Context, s *cli.Session, w *client.Watcher, limit int64) error {
	if s.Format == output.FormatTable {
		if _, err := fmt.Fprintf(s.Out, "%-24s  %-8s  %s\n", "KEY", "CAS", "VALUE"); err != nil {
			return err
		}
	}
	var outage cli.Outage
	for printed := int64(0); limit == 0 || printed < limit; {
		change, err := w.Next()
		if outage.Retry(ctx, err) {
			continue
		}
		if err != nil {
			return err
		}
		printed++
		if s.Format != output.FormatTable {
			err = output.WriteItem(s.Out, s.Format, change.JSON())
		} else {
			value := output.Printable(string(change.Value))
			switch {
			case change.Expired:
				value = "(expired)"
			case change.Deleted:
				value = "(deleted)"
			}
			_, err = fmt.Fprintf(s.Out, "%-24s  %-8d  %s\n", output.Printable(change.Key), change.Revision, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
