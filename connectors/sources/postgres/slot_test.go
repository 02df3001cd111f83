package postgres

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/publications"
	"leat/connectors/sources/postgres/replication"
	"leat/connectors/sources/postgres/slots"
	"leat/internal/testenv"
	"leat/queries/source"
	"leat/queries/source/store"
)

func slotTests() []sharedTest {
	return append(publicationTests(), []sharedTest{
		{name: "the slot and the clock advance while the tables are idle", run: testIdle},
		{name: "only stored positions are confirmed", run: testConfirmation},
		{name: "a slot that is ahead or gone causes a copy", run: testSlotGaps},
		{name: "a slot with a change that cannot be sent is replaced", run: testUnsendableChange},
		{name: "an old connection is ended", run: testOldConnection},
		{name: "a restored cluster leaves the original alone", run: testRestoredCluster},
		{name: "errors have only the cause, and no password", run: testNoPassword},
		{name: "the transaction that blocks a new slot is named", alone: true, run: testBlockedSlot},
		{name: "the standby that holds back the stream is named", alone: true, run: testMissingStandby},
		{name: "crashes, restores and failovers of the database", run: testOtherHistories},
		{name: "the slot that a switchover leaves on the old primary is reported", run: testSwitchover},
	}...)
}

func (s *fixture) measure() source.Health {
	s.Helper()
	h, err := New(s.config).Measure(s.Context(), s.source, s.storedPosition())
	s.check(err)
	return h
}

func (s *fixture) wantWarning(text string) string {
	s.Helper()
	got := strings.Join(s.measure().Warnings, "\n")
	if !strings.Contains(got, text) || text == "" && got != "" {
		s.Fatalf("the warnings are %q, want %q", got, text)
	}
	return got
}

func testIdle(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders+customers, "orders").follow()
	s.sql("INSERT INTO customers VALUES ('bob')")
	s.awaitSlot("confirmed_flush_lsn >= '" + s.sql("SELECT pg_current_wal_flush_lsn()") + "'")
	h := s.measure()
	s.awaitTrue("the clock advances", func() bool { return s.cut().ClockMs > h.ClockMs })
	if h.Slot != slots.Name(s.source) || h.LeftBytes != nil || h.Warnings != nil {
		t.Fatalf("the health is %+v", h)
	}
	if introspect.MajorVersion(s.conn) >= replication.FailoverVersion && s.slot("failover") != "t" {
		t.Fatal("standbys would not get the slot")
	}
	s.check(New(s.config).Drop(t.Context(), s.source))
	s.failure()
	s.check(New(s.config).Drop(t.Context(), s.source))
	if s.slot("1")+s.sql("SELECT 1 FROM pg_publication WHERE pubname = '"+h.Slot+"'") != "" {
		t.Fatal("the slot or the publication is left")
	}
}

func testConfirmation(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders, "orders").follow()
	wait, _ := s.holdRecords()
	inside := s.sql("UPDATE orders SET total = 0 WHERE id = 1 RETURNING pg_current_wal_insert_lsn()")
	wait()
	now := s.sql("SELECT now() + '50 ms'")
	s.awaitSlot("(SELECT reply_time > '" + now + "' FROM pg_stat_replication WHERE pid = active_pid)")
	s.stop()
	s.gate.hold.Store(nil)
	s.follow().wantOperations("orders", "copy 1, copy 2, update 1")
	s.awaitSlot("confirmed_flush_lsn > '" + inside + "'")
}

// pause stops the source, and waits until Postgres has noticed.
func (s *fixture) pause() {
	s.stop()
	s.awaitSlot("NOT active")
}

func testSlotGaps(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders, "orders").follow()
	s.pause()
	s.sql("DELETE FROM orders WHERE id = 1")
	s.slot("pg_replication_slot_advance(slot_name, pg_current_wal_flush_lsn())")
	s.follow().wantReason("orders", "slot is ahead")

	s.pause()
	missed := s.table("orders").MissedMs
	s.slot("pg_drop_replication_slot(slot_name)")
	s.sql("UPDATE orders SET id = 3")
	s.wantWarning("does not exist")
	s.follow().wantReason("orders", "slot has been dropped")
	if again := s.table("orders").MissedMs; missed == 0 || again <= missed {
		t.Errorf("the table has missed changes at %d and at %d", missed, again)
	}

	s.sql("DROP PUBLICATION " + slots.Name(s.source) + "; UPDATE orders SET id = 4")
	s.failure()
	s.follow().wantReason("orders", "publication")
}

// In both cases, the cause is gone by the time that Postgres decodes the change.
func testUnsendableChange(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders, "orders").follow()
	s.pause()
	s.sql(strings.ReplaceAll("ALTER PUBLICATION $ RENAME TO $_; UPDATE orders SET total = 0; "+
		"ALTER PUBLICATION $_ RENAME TO $", "$", slots.Name(s.source)))
	if introspect.MajorVersion(s.conn) < publications.GeneratedVersion { // later versions skip the change
		s.start()
		s.failure()
	}
	s.follow().wantReason("orders", "publication")

	// The byte 0x81 stands for no character in this encoding.
	s.sql("CREATE DATABASE " + s.schema + " TEMPLATE template0 ENCODING 'WIN1252' LOCALE 'C'")
	other := &testenv.Postgres{Address: server.Address + "&dbname=" + s.schema}
	s = newFixture(t, other, orders+customers, "orders", "customers").follow()
	s.sql(`INSERT INTO customers VALUES (convert_from('\x81', 'WIN1252')); UPDATE orders SET total = 0`)
	s.failure()
	s.start()
	s.awaitState("customers", store.Stopped, "0x81")
	s.awaitRows("orders", "TABLE orders")
	s.wantReason("orders", "cannot send")
}

func testOldConnection(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders, "orders").follow()
	s.pause()
	old, err := replication.Open(t.Context(), New(s.config).dialer, "db")
	s.check(err)
	defer old.Close()
	s.check(old.Start(t.Context(), slots.Name(s.source), []string{slots.Name(s.source)}, 0))
	s.sql("DELETE FROM orders WHERE id = 1")
	s.follow().wantOperations("orders", "copy 1, copy 2, delete 1")
}

func testRestoredCluster(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders, "orders").follow()
	restored := newFixture(t, server, "")
	backup, err := s.bus.Restored()
	s.check(err)
	restored.source, restored.bus, restored.gate.Documents = s.source, backup, backup
	restored.source.Restored = 1<<64 - 1
	s.sql("DELETE FROM orders WHERE id = 1")
	restored.follow().wantReason("orders", "restored from a backup")
	restored.wantWarning("")
	s.sql("UPDATE orders SET total = 0")
	restored.awaitEqual()
	s.awaitEqual()
	s.wantOperations("orders", "copy 1, copy 2, delete 1, update 2")

	s.pause()
	warning := restored.wantWarning("unused slot " + slots.Name(s.source) + " ")
	s.sql(warning[strings.Index(warning, "SELECT"):])
	restored.wantWarning("")
	restored.awaitEqual()
}

func testNoPassword(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders, "orders")
	s.address = strings.Replace(s.address, "leat@", "nobody:swordfish@", 1)
	s.address = strings.Replace(s.address, "sslmode=disable", "sslmode=prefer", 1) // two attempts
	s.start()
	_, err := New(s.config).Measure(t.Context(), s.source, nil)
	if got := fmt.Sprint(s.failure(), err, New(s.config).Drop(t.Context(), s.source)); strings.Contains(got, "swordfish") ||
		strings.Count(got, `role "nobody"`) != 3 || strings.Contains(got, "TLS") {
		t.Fatal(got)
	}
}

func testBlockedSlot(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders+customers, "orders")
	s.sql("BEGIN; INSERT INTO customers VALUES ('bob'); PREPARE TRANSACTION 'forgotten'")
	s.start()
	report := s.awaitReport("ROLLBACK PREPARED 'forgotten'")
	s.stop()
	writer := s.session()
	s.sql(report[strings.Index(report, "ROLLBACK"):])
	s.in(writer, "BEGIN; INSERT INTO customers VALUES ('eve')")
	s.start()
	report = s.awaitReport(fmt.Sprint("process ", writer.PID()))
	s.sql(report[strings.Index(report, "SELECT"):])
	s.awaitEqual()
}

func testMissingStandby(t *testing.T, server *testenv.Postgres) {
	s := newFixture(t, server, orders, "orders")
	if introspect.MajorVersion(s.conn) < replication.FailoverVersion {
		t.Skip("SKIPPED, synchronized standbys need Postgres 17 or later: name its programs in LEAT_TEST_POSTGRES")
	}
	s.follow()
	s.sql("SELECT pg_create_physical_replication_slot('standby')")
	s.sql(`ALTER SYSTEM SET synchronized_standby_slots = ' Standby '`)
	s.sql("SELECT pg_reload_conf()")
	s.awaitTrue("there is a warning", func() bool { return s.measure().Warnings != nil })
	s.sql("DELETE FROM orders WHERE id = 1")
	warning := s.wantWarning("slot standby,")
	for sql := range strings.SplitSeq(warning[strings.Index(warning, "ALTER"):], "; ") {
		s.sql(sql)
	}
	s.awaitEqual()
	s.wantWarning("")
	s.sql("SELECT pg_drop_replication_slot('standby')")
}

// crash crashes the server, calls meanwhile with its data directory, and starts the server again.
func (s *fixture) crash(meanwhile func(directory string)) {
	directory := s.sql("SHOW data_directory")
	s.server.Crash(s.T)
	s.stop()
	meanwhile(directory)
	s.server.Start(s.T)
	s.conn = s.session()
}

// shell runs a script with the arguments $1, $2 and so on.
func (s *fixture) shell(script string, args ...string) {
	if text, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput(); err != nil {
		s.Fatalf("%s: %v\n%s", script, err, text)
	}
}

// promote gives the server a new timeline, as a standby gets one. The standby has the slot.
func (s *fixture) promote(before func(directory string)) {
	s.crash(func(directory string) {
		before(directory)
		s.check(os.WriteFile(filepath.Join(directory, "standby.signal"), nil, 0o644))
	})
	s.sql("SELECT pg_promote(false)")
	s.awaitTrue("the server is a primary", func() bool { return s.sql("SELECT pg_is_in_recovery()") == "f" })
}

func testOtherHistories(t *testing.T, another *testenv.Postgres) {
	s := newFixture(t, startServer(t, "max_slot_wal_keep_size=32MB"), orders+notes, "orders").follow()
	saved := filepath.Join(t.TempDir(), "saved")
	save := func(directory string) { s.shell(`rm -rf "$2"; cp -a "$1" "$2"`, directory, saved) }

	restore := func(directory string) { s.shell(`rm -rf "$1"; cp -a "$2" "$1"`, directory, saved) }
	// The restored database writes more WAL than it has lost, so the end of its WAL does not reveal the restore.
	const more = "INSERT INTO notes SELECT i, i FROM generate_series(1, 3000) i; TRUNCATE notes"

	s.sql("INSERT INTO orders VALUES (3, 30)")
	s.catchUp()
	s.crash(save)
	s.sql("INSERT INTO orders VALUES (4, 40)")
	s.follow().wantOperations("orders", "copy 1, copy 2, insert 3, insert 4")

	s.crash(restore) // the same timeline, and a slot that is behind
	s.sql("INSERT INTO orders VALUES (5, 50);" + more)
	s.start()
	if got := s.failure(); !strings.Contains(got, otherHistory) || s.cutOf("orders").Whole {
		t.Fatalf("%s; the cut is %v", got, s.cut())
	}
	s.follow().wantReason("orders", otherHistory)

	s.crash(save)
	s.sql("DELETE FROM orders WHERE id = 1")
	s.follow().promote(restore) // a standby that was behind
	s.sql(more)
	s.follow().wantReason("orders", otherHistory)

	before := len(s.records("orders"))
	s.promote(func(string) {}) // one that has everything
	s.sql("INSERT INTO orders VALUES (6, 60)")
	s.follow()
	if len(s.records("orders")) != before+1 {
		t.Fatalf("the table has been copied again: %s", s.table("orders").Reason)
	}

	s.promote(func(directory string) { s.shell(`rm -r "$1"/pg_replslot/*`, directory) }) // one without the slot
	s.sql("DELETE FROM orders WHERE id = 6")
	s.follow().wantReason("orders", "does not have the slot")

	s.loseSlot()

	s.pause()
	s.server, s.address = another, another.Address
	s.conn = s.session()
	s.sql("CREATE SCHEMA " + s.schema + ";" + orders)
	s.follow().wantReason("orders", "another database system")
}

// loseSlot lets a paused source fall behind by more than max_slot_wal_keep_size.
func (s *fixture) loseSlot() {
	s.pause()
	const reminders = 1 // of the last failover
	if warnings := s.measure().Warnings; len(warnings) != reminders {
		s.Fatalf("the warnings are %q", warnings)
	}
	s.config.WarnWALBytes = 1
	s.wantWarning("resume the source")
	if s.measure().LeftBytes == nil {
		s.Fatal("the room that is left is unknown")
	}
	s.config.WarnWALBytes = 0
	for len(s.measure().Warnings) == reminders {
		s.sql("UPDATE orders SET total = total + 1; SELECT pg_switch_wal()")
	}
	s.wantWarning("soon invalidate it")
	if s.measure().LagBytes < 16<<20 {
		s.Fatalf("the health is %+v", s.measure())
	}
	s.sql("UPDATE orders SET total = total + 1; SELECT pg_switch_wal()")
	s.sql("CHECKPOINT")
	s.wantWarning("invalidated")
	s.start()
	s.awaitState("orders", store.Following, "invalidated")
	s.awaitEqual()
}
