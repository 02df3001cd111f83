package commands

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"leat/internal/testenv"
)

// timeScale is how many times shorter the durations of the rules are in the test. None is shorter than a second.
const timeScale = 600

// scaledLimits replaces the limits in the expressions of rules that a test cannot reach quickly.
var scaledLimits = map[string][2]string{
	"LeatResultIsStale":        {"> 300", "> 2"},
	"LeatSourceRetainsWAL":     {"> 1024 * 1024 * 1024", "> 8 * 1024 * 1024"},
	"LeatSourceNotMeasured":    {"> 300", "> 12"},
	"LeatSourceFallsBehind":    {"> 100000", "> 10"},
	"LeatManyAbortedRanges":    {"> 16777216 / 2", "> 2"},
	"LeatTransactionStaysOpen": {"> 300", "> 2"},
	"LeatQueryFallsBehind":     {"> 300", "> 6"},
	"LeatQueryRowsAreOverdue":  {"> 60", "> 2"},
	"LeatGroupFallsBehind":     {"> 100000", "> 10"},
	"LeatDiskFillsUp":          {"4 * 3600", fmt.Sprint("4 * 3600 / ", timeScale)},
	"LeatReplicaFallsBehind":   {"> 10000", "> 10"},
	"LeatNodeKeepsRestarting":  {"> 3", "> 0"},
}

// ruleFile is the content of deploy/alerts.yml.
type ruleFile struct {
	Groups []struct {
		Name  string
		Rules []*alertRule
	}
}

type alertRule struct {
	Alert, Expr         string
	For                 string `yaml:",omitempty"`
	Labels, Annotations map[string]string
}

// shippedRules returns the rules of deploy/alerts.yml, and the file that they are part of.
func shippedRules(t *testing.T) (rules []*alertRule, file *ruleFile) {
	t.Helper()
	readDeployed(t, "alerts.yml", &file)
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	return rules, file
}

// scaledRules returns deploy/alerts.yml with timeScale and scaledLimits applied.
func scaledRules(t *testing.T) string {
	t.Helper()
	units := map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour}
	scale := func(text string) string {
		return regexp.MustCompile(`\b\d+[smhd]\b`).ReplaceAllStringFunc(text, func(duration string) string {
			var n time.Duration
			var unit string
			if _, err := fmt.Sscanf(duration, "%d%s", &n, &unit); err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(max(n*units[unit]/timeScale, time.Second).Milliseconds(), "ms")
		})
	}
	rules, file := shippedRules(t)
	for _, r := range rules {
		limit := scaledLimits[r.Alert]
		if !strings.Contains(r.Expr, limit[0]) {
			t.Fatalf("%s has no limit %q", r.Alert, limit[0])
		}
		r.Expr, r.For = scale(strings.Replace(r.Expr, limit[0], limit[1], 1)), scale(r.For)
	}
	text, err := yaml.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// alertStage is a Prometheus with the shipped configuration and the scaled rules.
type alertStage struct {
	*testing.T
	dir, address string
	process      *testenv.Process
	fired        []string // names of the alerts that the scene has waited for
}

// watch starts Prometheus for some nodes. It returns once they have been scraped for a while without any alert being
// pending or firing.
func (s *alertStage) watch(urls ...string) {
	s.Helper()
	s.dir, s.address = s.TempDir(), fmt.Sprint("127.0.0.1:", testenv.Ports(s, 1))
	config := readText(s.T, deploy, "prometheus.yml")
	static := regexp.MustCompile(`static_configs:\n +- targets: \["leat:1109"\]\n +labels: \{cluster: leat\}`)
	if !static.MatchString(config) {
		s.Fatal("prometheus.yml has no target for the node")
	}
	s.write("prometheus.yml", strings.NewReplacer(
		"scrape_interval: 5s", "scrape_interval: 1s\n  evaluation_interval: 1s",
		"/run/secrets/leat_metrics_token", filepath.Join(s.dir, "token"),
	).Replace(static.ReplaceAllLiteralString(config, "file_sd_configs: [{files: [targets.yml], refresh_interval: 1s}]")))
	s.write("token", "") // the nodes need none
	s.write("alerts.yml", scaledRules(s.T))
	s.discover(urls...)
	s.process = testenv.Start(s, exec.Command(testenv.Tool(s, "prometheus"), "--web.listen-address", s.address,
		"--config.file", filepath.Join(s.dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(s.dir, "data")))
	healthy := fmt.Sprintf(`count(count_over_time(leat_ready[4s]) >= 3) == %d unless on () count_over_time(ALERTS[4s])`, len(urls))
	s.until("no alert is active for healthy nodes", func() bool { return s.ask(healthy) != "[]" })
}

func (s *alertStage) write(name, text string) {
	s.Helper()
	path := filepath.Join(s.dir, name)
	err := os.WriteFile(path+".new", []byte(text), 0o600)
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	s.check(err)
}

func (s *alertStage) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// discover sets the nodes that Prometheus finds.
func (s *alertStage) discover(urls ...string) {
	targets := strings.ReplaceAll(strings.Join(urls, ", "), "http://", "")
	s.write("targets.yml", "- labels: {cluster: leat}\n  targets: ["+targets+"]\n")
}

// ask returns the series of an expression, and "[]" if there are none or Prometheus does not answer.
func (s *alertStage) ask(expr string) string {
	series, err := askPrometheus(s.address, expr)
	if err != nil {
		return "[]"
	}
	return series
}

// until is testenv.Eventually with the active alerts in its message. It polls slowly, because scenes run side by side.
func (s *alertStage) until(what any, holds func() bool) {
	s.Helper()
	for deadline := time.Now().Add(testenv.Patience); !holds(); time.Sleep(300 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.Fatalf("not so: %v\nthe alerts are %s\n%s", what, s.ask("ALERTS"), s.process.Logs)
		}
	}
}

// fires waits until each alert has fired. An alert is a name with label matchers, like `LeatQueryFailed{query="q"}`.
// meanwhile, which may be nil, is called repeatedly to keep up the cause.
func (s *alertStage) fires(meanwhile func(), alerts ...string) {
	s.Helper()
	missing := make(map[string]string)
	for _, alert := range alerts {
		name, matchers, _ := strings.Cut(strings.TrimSuffix(alert, "}"), "{")
		missing[name] = fmt.Sprintf(`ALERTS{alertstate="firing",cluster="leat",alertname=%q,%s}`, name, matchers)
		s.fired = append(s.fired, name)
	}
	s.until(missing, func() bool {
		if meanwhile != nil {
			meanwhile()
		}
		firing := s.ask(strings.Join(slices.Collect(maps.Values(missing)), " or "))
		maps.DeleteFunc(missing, func(name, _ string) bool { return strings.Contains(firing, "alertname:"+name+" ") })
		return len(missing) == 0
	})
}

// alertScene causes the conditions of some alerts.
type alertScene struct {
	name   string
	play   func(*alertStage)
	alerts []string
}

// TestEveryAlertHasAScene fails for a rule that TestAlertsFire does not try.
func TestEveryAlertHasAScene(t *testing.T) {
	t.Parallel()
	rules, _ := shippedRules(t)
	for _, r := range rules {
		if !slices.ContainsFunc(alertScenes, func(s alertScene) bool { return slices.Contains(s.alerts, r.Alert) }) {
			t.Errorf("%s has no scene in alertscenes_linux_test.go", r.Alert)
		}
	}
}

// TestAlertsFire causes the condition of each rule in real nodes that Prometheus scrapes. Each scene begins with nodes
// that are in use, and for which no alert is active.
func TestAlertsFire(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Tool(t, "prometheus")
	var scenes sync.WaitGroup // they mostly wait, so -parallel should not limit them
	defer scenes.Wait()
	for _, scene := range alertScenes {
		scenes.Go(func() {
			t.Run(scene.name, func(t *testing.T) {
				s := &alertStage{T: t}
				scene.play(s)
				for _, alert := range scene.alerts {
					if !slices.Contains(s.fired, alert) {
						t.Errorf("the scene has not waited for %s", alert)
					}
				}
			})
		})
	}
}
