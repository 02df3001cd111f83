package server

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"leat/api"
	"leat/cluster/backup"
	"leat/cmd/config"
	"leat/internal/objectstore"
	"leat/queries/spec"
)

// Backups are the settings for backups on a schedule.
type Backups struct {
	To    string // a folder or s3://…, "" = there are none
	Every string // as configured
	Keep  int

	store *objectstore.Store
	every time.Duration
}

// checkBackups checks the settings for restoring a backup and for making them.
func (c *Settings) checkBackups(getenv func(string) string) (err error) {
	c.getenv = getenv
	if c.Restore != "" && c.Join != "" {
		return config.Errorf("--restore makes a new cluster and --join enters another; give one of them")
	}
	b := &c.Backups
	ms, err := spec.ParseDuration(cmp.Or(b.Every, "24h"))
	switch {
	case err != nil:
		return config.Errorf("--backup-every: %v", err)
	case ms < 1000:
		return config.Errorf("--backup-every has to be 1s or more")
	case b.Keep < 0 || b.Keep == 0 && b.To != "":
		return config.Errorf("--backup-keep has to be 1 or more")
	case b.To == "":
		return nil
	}
	b.every = time.Duration(ms) * time.Millisecond
	if b.store, err = objectstore.New(b.To, objectstore.Options{Getenv: getenv, Private: true}); err != nil {
		return config.Errorf("--backup-to: %v", err)
	}
	return nil
}

// wireBackups creates the schedule, and returns api.Config.Backups.
func (e *runningNode) wireBackups(b Backups, logger *slog.Logger) func() api.BackupStatus {
	if b.store == nil {
		return nil
	}
	own := e.node.Forwarding
	e.backups = &backup.Schedule{
		Store: b.store, Every: b.every, Keep: b.Keep, Backup: own.Admin.Backup, Docs: own.Documents, Logger: logger,
		Clock: e.clock.Now,
	}
	return func() api.BackupStatus {
		newest, failure := e.backups.Status()
		return api.BackupStatus{Newest: newest, Every: b.every, Failure: failure}
	}
}

// runBackups makes the scheduled backups once the node is ready.
func (e *runningNode) runBackups(ctx context.Context) error {
	if err := e.awaitReady(ctx); err != nil {
		return err
	}
	return e.backups.Run(ctx)
}
