package api

import (
	"math"
	"time"
)

// BackupStatus describes the backups that a node makes on a schedule.
type BackupStatus struct {
	Newest  time.Time // when the newest complete one was begun; zero if none is known
	Every   time.Duration
	Failure error // of the last attempt
}

// BackupState is BackupStatus in the answer of GET /cluster.
type BackupState struct {
	AgeMs   *int64 `json:"age_ms"` // of the newest backup; null if none is known
	EveryMs int64  `json:"every_ms"`
	Error   string `json:"error,omitempty"` // why the last attempt has failed
}

func (s BackupStatus) state() *BackupState {
	state := &BackupState{EveryMs: s.Every.Milliseconds()}
	if !s.Newest.IsZero() {
		state.AgeMs = new(max(0, time.Since(s.Newest).Milliseconds()))
	}
	if s.Failure != nil {
		state.Error = s.Failure.Error()
	}
	return state
}

func backupMetrics() []metric {
	return []metric{
		{"leat_backup_age_seconds", "gauge", nil, "Age of the newest scheduled backup; +Inf if the store has none."},
		{"leat_backup_every_seconds", "gauge", nil, "The setting --backup-every."},
		{"leat_backup_failing", "gauge", nil, "1 if the last attempt at a scheduled backup has failed; the log says why."},
	}
}

// collectBackups collects the metrics of a node that makes backups on a schedule.
func collectBackups(out samples, s BackupStatus) {
	age := math.Inf(1)
	if !s.Newest.IsZero() {
		age = max(0, time.Since(s.Newest).Seconds())
	}
	out.add("leat_backup_age_seconds", age)
	out.add("leat_backup_every_seconds", s.Every.Seconds())
	out.add("leat_backup_failing", float64(oneIf(s.Failure != nil)))
}
