package doctor

import (
	"strings"
	"testing"

	"leat/api"
)

func TestDoctorOfBackups(t *testing.T) {
	t.Parallel()
	const hour = int64(3_600_000)
	fresh := &api.BackupState{AgeMs: new(hour), EveryMs: hour}
	for _, c := range []struct {
		a, b            *api.BackupState
		status, message string
	}{
		{fresh, nil, StatusOK, "1h0m0s old"},
		{fresh, &api.BackupState{EveryMs: hour}, StatusOK, "1h0m0s old"},
		{nil, &api.BackupState{EveryMs: hour}, StatusOK, "not complete yet"},
		{fresh, &api.BackupState{EveryMs: hour, Error: "denied"}, statusWarn, "node b fail, and no backup is known: denied"},
		{&api.BackupState{AgeMs: new(4 * hour), EveryMs: hour}, nil, statusWarn, "node a makes a backup every 1h0m0s, but"},
	} {
		found := checkBackups([]string{"node a", "node b"}, []visit{{backups: c.a}, {backups: c.b}})
		if len(found) != 1 || found[0].Status != c.status || !strings.Contains(found[0].Message, c.message) {
			t.Errorf("got %+v, want %s with %q", found, c.status, c.message)
		}
	}
}
