package files

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"leat/codecs/recordfile"
	"leat/log"
)

// A file is named QUERY-RUN-OFFSET, where OFFSET is that of its first row. Each version of a query has its own run, and
// gets another one after a restore, because its offsets may then stand for other rows than before. So no file replaces
// one with other rows. The sink never deletes a file, which may be the only copy of its rows. If the folder has files
// of other runs, the status says so.

// filesRun is the part of progress that tells its files from others.
type filesRun struct {
	Run string `json:"run"`
	// Restored means that the data was restored from a backup, and that Run ends with the current batch.
	Restored bool `json:"restored,omitempty"`
	// Before has the runs that restores have ended, with the offsets up to which the backups knew their files.
	Before map[string]log.Offset `json:"before,omitempty"`
	// Continued has the earlier runs whose files can be read together with those of this one: they have the same columns,
	// and this run replaces or deletes each of their rows. If Adds is set, it leaves out the rows that they have instead,
	// and may have further columns.
	Continued []string   `json:"continued,omitempty"`
	Adds      bool       `json:"adds,omitempty"`
	Others    otherFiles `json:"others,omitzero"`
}

// otherFiles describes the files in the folder that have rows of another run.
type otherFiles struct {
	Count   int    `json:"count"`
	Example string `json:"example"` // within the place; of this query, if there is one
	Own     bool   `json:"own,omitempty"`
}

func fileOffset(offset log.Offset) string { return fmt.Sprintf("%012d", offset) }

// fileName returns the path of a file within the place. recordfile.ParseSinkName reads it.
func (t *writer) fileName(f *fileRows) string {
	return t.folder + f.folder + t.FirstName + "-" + t.saved.Run + "-" + fileOffset(f.first) + t.extension()
}

// checkRun is called between batches. It begins a run if one is needed, and brings Others up to date. look says that
// the folder has to be listed.
func (t *writer) checkRun(ctx context.Context, look bool) (err error) {
	before := t.saved.filesRun
	if before.Run == "" || before.Restored {
		if before.Run != "" {
			if t.saved.Before == nil {
				t.saved.Before = map[string]log.Offset{}
			}
			t.saved.Before[before.Run] = t.saved.Base + t.saved.From
		}
		t.saved.Run = t.Clock.Now().UTC().Format("20060102T150405_") + strings.ToLower(rand.Text()[:8])
		t.saved.Restored, t.saved.Sweep, look = false, nil, true
	}
	if !look && before.Others.Count > 0 {
		file, err := t.store.Open(ctx, before.Others.Example)
		look = errors.Is(err, fs.ErrNotExist)
		if err == nil {
			_ = file.Close()
		}
	}
	if look {
		var above log.Offset
		if t.saved.Others, above, err = t.findOthers(ctx); err != nil {
			return errStore(err)
		}
		if t.Sink.Changes && t.saved.Run != before.Run {
			t.saved.Base = max(t.saved.Base, above-t.saved.From)
		}
	}
	if t.saved.Run == before.Run && t.saved.Others == before.Others {
		return nil
	}
	return t.record(ctx)
}

// offsetStep is more than the distance between the first and the last offset in a file.
const offsetStep = 1_000_000_000

// findOthers lists the folder. above is greater than every offset in the files of runs whose progress is not known.
func (t *writer) findOthers(ctx context.Context) (others otherFiles, above log.Offset, err error) {
	all, err := t.store.ListAll(ctx, t.folder)
	if err != nil {
		return others, 0, err
	}
	var least log.Offset
	var continued []string
	hasRestored := false // a file from before a restore
	for _, file := range all {
		name, ok := recordfile.ParseSinkName(file.Name)
		if !ok || name.Altered {
			continue
		}
		run, offset, own := name.Run, log.Offset(name.First), name.Query == t.FirstName
		if run == t.saved.Run || offset < t.saved.Before[run] {
			hasRestored = hasRestored || run != t.saved.Run
			continue
		}
		if slices.Contains(t.saved.Continued, run) {
			if !slices.Contains(continued, run) {
				continued = append(continued, run)
			}
			continue
		}
		if !slices.Contains(t.followed, run) {
			above = max(above, (offset/offsetStep+2)*offsetStep)
		}
		if others.Count++; others.Count == 1 || own && (!others.Own || offset < least) {
			others.Example, others.Own, least = file.Name, own, offset
		}
	}
	t.saved.Continued = continued
	if continued == nil && !hasRestored {
		t.saved.Inherited = nil
	}
	return others, above, nil
}
