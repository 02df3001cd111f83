package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/queries/querytest"
)

const (
	hourMs = 3_600_000
	// historySpec and historySQL have TIMES in place of further options of the source.
	historySpec = `{"name":"q","source":{"topic":"in","event_time":"t","max_delay":"5s"TIMES},` + countByMinute + `}`
	historySQL  = `{"name":"q","sql":"SELECT count(*) AS n, window_start FROM tumble(\"in\", t, '1m') ` +
		`GROUP BY window_start","tables":{"in":{"columns":{"t":"bigint"},"event_time":"t","max_delay":"5s"TIMES}}}`
)

// liveFrom returns a spec whose records are live from ms after logStart on.
func liveFrom(spec string, ms int64) string {
	return strings.Replace(spec, "TIMES", fmt.Sprintf(`,"live_from":%d`, logStart+ms), 1)
}

func (s quietTopics) wantLate(rows int64) {
	s.t.Helper()
	if got := s.status("q").Rows.Late; got != rows {
		s.t.Errorf("%d rows are late, want %d", got, rows)
	}
}

// TestLiveFrom: no record is late before "live_from", for the query and for its readers. From then on "max_delay"
// applies, and windows close without a further record. A later run finds the same rows late.
func TestLiveFrom(t *testing.T) {
	t.Parallel()
	writer := strings.NewReplacer(`"q"`, `"w"`, ","+countByMinute, "").Replace(historySpec)
	for name, specs := range map[string][]string{
		"spec":   {historySpec},
		"SQL":    {historySQL},
		"reader": {writer, named("q", `"source":{"query":"w"},`+countByMinute)},
	} {
		t.Run(name, func(t *testing.T) {
			withQuietTopics(t, func(s quietTopics) {
				for _, spec := range specs {
					s.create(liveFrom(spec, 10_000))
				}
				s.send("in", -hourMs)
				s.send("in", -3*hourMs)
				s.wantAt(9999, 0)
				s.send("in", -2*hourMs)
				s.send("in", -3*hourMs)
				s.wantAt(9999, 0)
				s.wantAt(10_000, 3)
				s.send("in", -4*hourMs)
				s.send("in", 10_000)
				s.wantAt(64_999, 3)
				s.wantAt(65_000, 4)
				s.wantLate(1)
				if _, err := s.rebuild(liveFrom(specs[len(specs)-1], 10_000)); err != nil {
					s.t.Fatal(err)
				}
				s.wantAt(66_000, 4+4)
				s.wantLate(1)
			})
		})
	}
}

// TestEditOfLiveFrom: an earlier time closes windows at once, and a later one holds the watermark where it is.
func TestEditOfLiveFrom(t *testing.T) {
	t.Parallel()
	for _, spec := range []string{historySpec, historySQL} {
		withQuietTopics(t, func(s quietTopics) {
			s.create(liveFrom(spec, hourMs))
			s.send("in", -hourMs)
			s.wantAt(10_000, 0)
			if why := s.Status.WhyNoRows(s.t.Context(), "q"); !strings.Contains(why.Message, "live_from") {
				s.t.Errorf("the missing rows are explained by %+v", why)
			}
			s.mustEdit(liveFrom(spec, 5000))
			s.wantAt(10_000, 1)
			s.mustEdit(liveFrom(spec, hourMs))
			s.send("in", -hourMs)
			s.wantAt(hourMs/2, 1)
			s.send("in", 10_000)
			s.wantAt(hourMs-1, 1)
			s.wantAt(hourMs, 2)
			s.wantLate(1)
		})
	}
}

func TestAdviceForLateHistory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		now, b := time.Now().UnixMilli(), querytest.Bus(t, nil)
		b.SetTime(now)
		querytest.Append(t, b, 0, recordsAt(now-hourMs)...)
		s := startManager(t, b, "one")
		defer s.stop()
		without := strings.Replace(historySpec, "TIMES", "", 1)
		for spec, want := range map[string]bool{without: true, liveFrom(historySpec, 1): false} {
			warnings, err := s.Changes.Validate(s.t.Context(), []byte(spec))
			if err != nil || strings.Contains(fmt.Sprint(warnings), `set "live_from"`) != want {
				s.t.Errorf("%s gets %q, %v", spec, warnings, err)
			}
		}
		s.create(without)
		settle()
		if why := s.Status.WhyNoRows(s.t.Context(), "q"); !strings.Contains(why.Advice, `set "live_from"`) {
			s.t.Errorf("the late rows get %+v", why)
		}
	})
}

func TestLiveFromIsRefused(t *testing.T) {
	t.Parallel()
	withQuietTopics(t, func(s quietTopics) {
		for options, want := range map[string]string{
			`"live_from":"2024-03-05T14:07:00Z"`:  `"live_from" needs "max_delay"`,
			`"max_delay":"5s","live_from":"soon"`: `"live_from" must be an append time`,
			`"max_delay":"5s","live_from":true`:   `"live_from" must be an append time`,
		} {
			spec := named("q", `"source":{"topic":"in","event_time":"t",`+options+`}`)
			if _, err := s.Changes.Validate(s.t.Context(), []byte(spec)); !strings.Contains(fmt.Sprint(err), want) {
				s.t.Errorf("%s: %v, want %s", options, err, want)
			}
		}
		for _, spec := range []string{historySpec, historySQL} {
			_, _, _, created := s.Changes.Create(s.t.Context(), []byte(liveFrom(spec, 1)))
			s.create(strings.Replace(spec, "TIMES", "", 1))
			_, edited := s.edit(liveFrom(spec, 1))
			_, rebuilt := s.rebuild(liveFrom(spec, 1))
			for _, err := range []error{created, edited, rebuilt} {
				if fault.CodeOf(err) != "not_ready" || !strings.Contains(err.Error(), "live_from") {
					s.t.Errorf("before the upgrade: %v, want not_ready", err)
				}
			}
			s.must(s.Changes.Delete)
		}
	}, beforeTheUpgrade)
}
