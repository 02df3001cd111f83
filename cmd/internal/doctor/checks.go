package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"leat/client"
	"leat/cluster/disk"
	"leat/cmd/config"
	"leat/cmd/server"
	"leat/internal/usertext"
)

const (
	// wantedFiles suffices for the 16384 connections of a server and the files of its log; with
	// less than neededFiles only a few clients can connect.
	wantedFiles = 20_000
	neededFiles = 512
	// slowSync and stuckSync are thresholds for the median duration of a sync: every acknowledged
	// write waits for one.
	slowSync  = 10 * time.Millisecond
	stuckSync = 500 * time.Millisecond
	syncs     = 32
)

// checkSettings checks and completes the settings of the node.
func (d *Doctor) checkSettings() Finding {
	warnings, err := d.Settings.Check(d.Getenv)
	if d.Joining != nil {
		err = d.Joining
	}
	switch {
	case err != nil:
		return Finding{"settings", StatusFail, err.Error(), `correct it: "leat serve" would not start`}
	case len(warnings) > 0:
		return Finding{"settings", statusWarn, strings.Join(warnings, "; "), `"leat serve --help" explains every setting`}
	}
	return healthy("settings", "a node would listen on %s", d.Settings.Address())
}

// checkDirectoryInTime is like checkDirectory, but gives up on a disk that hangs. It then leaves a goroutine behind,
// because the system call cannot be interrupted.
func (d *Doctor) checkDirectoryInTime() []Finding {
	const limit = 2 * syncs * stuckSync
	done := make(chan []Finding, 1)
	go func() { done <- d.checkDirectory() }() // ends when the disk responds
	select {
	case found := <-done:
		return found
	case <-time.After(limit):
		message := fmt.Sprintf("%d syncs in %s have not completed in %s", syncs, d.Settings.DataDir, limit)
		return []Finding{{"sync", StatusFail, message, repairDisk}}
	}
}

// checkDirectory checks the data directory, or the directory in which it would be made.
func (d *Doctor) checkDirectory() []Finding {
	dir, err := existing(d.Settings.DataDir)
	if err != nil {
		return []Finding{{"directory", StatusFail, err.Error(), "name another place with --data-dir"}}
	}
	took, err := d.machine.syncs(dir, syncs)
	if err != nil {
		return []Finding{{"directory", StatusFail, fmt.Sprintf("cannot write in %s: %v", dir, err),
			"give the user that runs leat the right to write there, or name another place with --data-dir"}}
	}
	directory := healthy("directory", "%s can be written", d.Settings.DataDir)
	if whole, err := filepath.Abs(d.Settings.DataDir); err != nil || dir != whole {
		directory = healthy("directory", "%s will be made in %s", d.Settings.DataDir, dir)
	}
	return []Finding{directory, d.checkSpace(dir), d.checkSync(dir, took)}
}

// existing returns dir, or its nearest parent that exists.
func existing(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	for {
		info, err := os.Stat(dir)
		switch {
		case err == nil && info.IsDir():
			return dir, nil
		case err == nil:
			return "", fmt.Errorf("%s is not a directory", dir)
		case !errors.Is(err, os.ErrNotExist) || filepath.Dir(dir) == dir:
			return "", err
		}
		dir = filepath.Dir(dir)
	}
}

func (d *Doctor) checkSpace(dir string) Finding {
	free, total, err := d.machine.space(dir)
	if err != nil {
		return Finding{"space", statusWarn, err.Error(), "watch the room on the disk yourself"}
	}
	keep := disk.Reserve(total)
	message := fmt.Sprintf("%s MiB free of %s MiB; a node keeps %s MiB for itself", usertext.Thousands(free>>20),
		usertext.Thousands(total>>20), usertext.Thousands(keep>>20))
	switch {
	case free < keep:
		return Finding{"space", StatusFail, message, "free some room: writes are refused with disk_full"}
	case free < 4*keep:
		return Finding{"space", statusWarn, message, "free some room, or set a retention"}
	}
	return healthy("space", "%s", message)
}

func (d *Doctor) checkSync(dir string, took []time.Duration) Finding {
	slices.Sort(took)
	median, worst := took[len(took)/2], took[len(took)-1]
	message := fmt.Sprintf("a sync takes %.2fms, at worst %.2fms", millis(median), millis(worst))
	switch {
	case d.machine.volatile(dir):
		return Finding{"sync", statusWarn, message + ", on a file system in memory",
			"name a place on a disk with --data-dir: a restart of the machine loses what is here"}
	case median >= stuckSync:
		return Finding{"sync", StatusFail, message, "name a place on a faster disk with --data-dir: every write waits for a sync"}
	case median >= slowSync:
		return Finding{"sync", statusWarn, message, "a faster disk, or one with a protected write cache, makes every write faster"}
	}
	return healthy("sync", "%s", message)
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func (d *Doctor) checkFiles() Finding {
	limit, err := d.machine.openFiles()
	if err != nil {
		return Finding{"files", statusWarn, err.Error(), ""}
	}
	message := fmt.Sprintf("%s open files are allowed, for %s connections of clients at a time",
		usertext.Thousands(int64(min(limit, 1<<62))), usertext.Thousands(int64(server.DivideFiles(limit).Connections)))
	switch {
	case limit < neededFiles:
		return Finding{"files", StatusFail, message, fmt.Sprintf(`raise the limit to %d: "ulimit -n", LimitNOFILE of systemd`,
			wantedFiles)}
	case limit < wantedFiles:
		return Finding{"files", statusWarn, message, fmt.Sprintf(
			`for many clients raise it to %d: "ulimit -n", LimitNOFILE of systemd`, wantedFiles)}
	}
	return healthy("files", "%s", message)
}

// checkPort tries to listen. If the port is in use it checks whether a Leat node answers there.
func (d *Doctor) checkPort(ctx context.Context) Finding {
	address := d.Settings.Address()
	listener, err := server.Listen(*d.Settings)
	if err == nil {
		if err = listener.Close(); err == nil {
			return healthy("port", "%s is free", address)
		}
	}
	var inUse *config.Error
	if !errors.As(err, &inUse) {
		fix := "choose an address of this machine with --host"
		if errors.Is(err, syscall.EACCES) {
			fix = "choose a --port above 1023, or give the right to use this one"
		}
		return Finding{"port", StatusFail, err.Error(), fix}
	}
	if d.askOwn(ctx) != nil {
		return Finding{"port", StatusFail, address + " is in use, and not by leat",
			"choose another --port, or stop what uses it"}
	}
	return healthy("port", "%s is answered by a leat that runs", address)
}

// askOwn returns nil if a Leat node answers on the port.
func (d *Doctor) askOwn(ctx context.Context) error {
	server, secure := d.Settings.Reachable()
	own, err := client.New(client.Options{Servers: []string{server}, TLS: secure, Retry: -1})
	if err != nil {
		return err
	}
	defer own.Close()
	return askNode(ctx, own, "/health", "ok")
}

// askNode returns nil if the answer to a path has the member name, and it is true. Other servers also answer with 200.
func askNode(ctx context.Context, c *client.Client, path, name string) error {
	body, err := get(ctx, c, path)
	if err != nil {
		return err
	}
	var answer map[string]any
	if json.Unmarshal(body, &answer) != nil || answer[name] != true {
		return errors.New("the server that answers is not leat")
	}
	return nil
}

func (d *Doctor) checkClock() Finding {
	now := d.machine.now()
	if now.Year() < 2025 {
		return Finding{"clock", StatusFail, "the clock shows " + now.UTC().Format(time.RFC3339),
			"set the clock: times of records and retention follow it"}
	}
	if !d.machine.clockSynced() {
		return Finding{"clock", statusWarn, "the kernel does not know the clock to be synchronised",
			"run an NTP client; where one runs that does not tell the kernel, all is well"}
	}
	return healthy("clock", "%s, synchronised", now.UTC().Format(time.RFC3339))
}

// checkServer asks the node whether it is ready.
func (d *Doctor) checkServer(ctx context.Context) Finding {
	err := askNode(ctx, d.Client, "/ready", "ready")
	if err == nil {
		return healthy("server", "%s is ready", d.url())
	}
	switch {
	case !notThere(err):
		return Finding{"server", StatusFail, fmt.Sprintf("%s: %v", d.url(), err), "the log of the server says more"}
	case d.Named:
		return Finding{"server", StatusFail, fmt.Sprintf("nothing answers at %s", d.url()),
			`start it with "leat serve", or name another with --server`}
	}
	return healthy("server", "nothing runs at %s yet", d.url())
}
