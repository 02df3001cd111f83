package main

import (
	"context"
	"io"
	"strings"
	"time"

	"leat/client"
	"leat/cluster/backup"
	"leat/cmd/server"
	"leat/internal/diskfile"
	"leat/internal/objectstore"
	"leat/internal/usertext"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func newBackup(s *session) *cobra.Command {
	var since string
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save everything that a running node or cluster holds",
		Long: `Save a consistent snapshot of a running node or cluster: topics, group offsets, keys, schemas,
sources, and queries with their state. Needs the scope admin.

FILE is a path, s3://BUCKET/NAME, or - for standard output. S3 is configured by the AWS_* variables.
An existing file is replaced only when the backup is complete.

With --since, the backup is incremental: it has only the records that are newer than an earlier
backup, which may be incremental too. To restore a backup, start a new node with "leat serve
--restore FILE".`,
		Example: `  leat backup monday.backup
  leat backup monday-14.backup --since monday.backup
  leat backup - | zstd >leat.backup.zst`,
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return s.backUp(cmd.Context(), c, args[0], since)
		}),
	}
	cmd.Flags().StringVar(&since, "since", "", "file of an older backup, to save only what is new")
	s.clientFlags(cmd)
	return cmd
}

// backedUp is the output of leat backup.
type backedUp struct {
	OK        bool   `json:"ok"`
	File      string `json:"file"`
	Bytes     int64  `json:"bytes"`
	ElapsedMs int64  `json:"elapsed_ms"`
}

func (s *session) backUp(ctx context.Context, c *client.Client, name, since string) (err error) {
	began := time.Now()
	if since != "" {
		if since, err = backup.Continue(ctx, s.getenv, s.path(since), s.path(name)); err != nil {
			return err
		}
	}
	var bar *progress
	save := func(to io.Writer) (int64, error) {
		defer func() { bar.finish() }()
		return c.Backup(ctx, to, since, func(written, total int64) {
			if bar == nil {
				bar = newProgress(s.err, total, "MiB")
			}
			bar.update(written, written>>20)
		})
	}
	if name == "-" && terminal(s.out) {
		return usage("a backup is no text for a terminal; name a file, or a command after a pipe")
	}
	if name == "-" {
		_, err = save(s.out)
		return err
	}
	size, err := s.replaceFile(ctx, s.path(name), save)
	if err != nil {
		return err
	}
	done := backedUp{OK: true, File: name, Bytes: size, ElapsedMs: time.Since(began).Milliseconds()}
	return s.show(done, line("%s bytes to %s in %s", usertext.Thousands(size), name,
		time.Duration(done.ElapsedMs)*time.Millisecond))
}

// replaceFile writes a private file, which may be on S3, and replaces an older one once write has succeeded.
func (s *session) replaceFile(
	ctx context.Context, address string, write func(io.Writer) (int64, error),
) (size int64, err error) {
	if !objectstore.IsURL(address) {
		return diskfile.Replace(address, write)
	}
	store, name, err := objectstore.Beside(address, s.storeOptions(address))
	if err != nil {
		return 0, usage("%v", err)
	}
	err = store.Put(ctx, name, func(to io.Writer) (err error) {
		size, err = write(to)
		return err
	})
	return size, err
}

// backupFlags adds the flags of a node that concern backups.
func backupFlags(flags *pflag.FlagSet, c *server.Settings) {
	flags.StringVar(&c.Restore, "restore", "",
		"backup to start a new node from, a file or s3://…; an incremental one needs its predecessors in the same "+
			"folder")
	flags.StringVar(&c.Backups.To, "backup-to", "", "folder or s3://BUCKET/PREFIX for backups on a schedule")
	flags.StringVar(&c.Backups.Every, "backup-every", "24h", "time between two backups to --backup-to")
	flags.IntVar(&c.Backups.Keep, "backup-keep", 7, "how many of these backups are kept")
	for _, name := range []string{"restore", "backup-to", "backup-every", "backup-keep"} {
		configurable(flags, name, "LEAT_"+strings.ToUpper(configKey(name)))
	}
}
