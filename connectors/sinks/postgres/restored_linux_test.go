package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/output"
	. "leat/queries/sink"
)

var restoreTests = map[string]func(*testing.T, *schema){
	"restore":                func(t *testing.T, s *schema) { testRestore(t, s, "") },
	"restore without rounds": func(t *testing.T, s *schema) { testRestore(t, s, "no rounds") },
	"restore after a trim":   func(t *testing.T, s *schema) { testRestore(t, s, "trimmed") },
	"restore of another run": func(t *testing.T, s *schema) { testRestore(t, s, "another run") },
	"a restore is under way": testRestoreUnderWay, "drop the database": testDropDatabase,
}

// fasterClock is a clock whose timers are shorter by a factor.
type fasterClock time.Duration

func (fasterClock) Now() time.Time { return time.Now() }

func (c fasterClock) After(d time.Duration) <-chan time.Time { return time.After(d / time.Duration(c)) }

// trimmedSweep is the Sweeper of a query whose results begin at an offset, and have all live rows after it.
type trimmedSweep struct {
	*oneSweep
	first log.Offset
}

func (s trimmedSweep) Versions(ctx context.Context) (Version, []Version, error) {
	v, _, err := s.oneSweep.Versions(ctx)
	v.Results.From = s.first
	return v, nil, err
}

// testRestore: a sink that has nothing to write corrects its table after a dump has been restored.
func testRestore(t *testing.T, s *schema, variant string) {
	r := newRoundRig(t, s, keyed("id", "v"))
	c := r.config()
	c.Sweeper, c.Owner = trimmedSweep{&oneSweep{roundRig: r, done: make(chan int64, 8)}, 4}, "q"
	c.Clock = fasterClock(100)
	if variant == "no rounds" {
		c.Rounds = nil
	}
	r.run(c)
	r.add(t, plainRows(3))
	r.await(r.endRound())
	restore := ""
	for _, table := range []string{"out", "leat_sinks", "leat_keys"} {
		s.Query(t, fmt.Sprintf("create table dump_%s as table %[1]s", table))
		restore += fmt.Sprintf("delete from %s; insert into %[1]s table dump_%[1]s;", table)
	}
	r.add(t, []string{`-{"id":0}`, `{"id":1,"v":10}`, `{"id":2,"v":20}`, `{"id":3,"v":30}`})
	r.await(r.endRound())
	switch variant {
	case "trimmed":
		if err := r.Trim(output.Results.Topic("q1"), 0, 4); err != nil {
			t.Fatal(err)
		}
	case "another run":
		s.Query(t, "update dump_leat_sinks set sink = 'q/q0'; update dump_leat_keys set run = 'q0'")
	}
	s.Query(t, restore)
	testenv.Eventually(t, "the table is corrected", func() bool {
		return s.Query(t, "select * from out order by 1") == "1|10\n2|20\n3|30"
	})
}

// testRestoreUnderWay: a sink that has nothing to write neither creates nor fills the tables of a restore.
func testRestoreUnderWay(t *testing.T, s *schema) {
	r := newRoundRig(t, s, keyed("id", "v"))
	c := r.config()
	c.Sweeper, c.Owner = &oneSweep{roundRig: r}, "q"
	r.writer = c.NewWriter()
	if err := r.writer.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	write(plainRows(3)...)(t, r.rig)
	for _, step := range []struct {
		sql    string
		notice bool
	}{
		{"select", false},
		{"alter table leat_sinks rename to dump", false},
		{"create table leat_sinks (like dump)", false},
		{"insert into leat_sinks select sink, 1, refused from dump", true},
	} {
		s.Query(t, step.sql)
		if err := r.writer.(Verifier).Verify(t.Context()); (err != nil) != step.notice {
			t.Errorf("after %s: %v", step.sql, err)
		}
	}
}

// testDropDatabase: the connections of a sink have a name, and are closed while it has nothing to write.
func testDropDatabase(t *testing.T, s *schema) {
	s.Query(t, "create database SCHEMA")
	s.connect(t, strings.Replace(s.address, "search_path=", "dbname=", 1))
	r := newRoundRig(t, s, keyed("id", "v"))
	r.run(r.config())
	r.add(t, plainRows(1))
	r.await(r.endRound())
	testenv.Eventually(t, "the sink's connection has a name", func() bool {
		return s.Query(t, "select distinct application_name from pg_stat_activity where datname = 'SCHEMA'") == "leat"
	})
	s.Query(t, "drop database SCHEMA")
}
