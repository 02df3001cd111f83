package commands

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

// lossScene is a change that deletes or overwrites something, on a node that has more to lose than the change names.
type lossScene struct {
	name  string
	setup string // for the shell
	// ways make the change. Each is an HTTP call with its body, a shell command, "SQL " and a statement, or "KAFKA " and a
	// key of kafkaRequests.
	ways []string
	// refusal is a pattern for the answer to each way. It is "" if the change is accepted.
	refusal string
	// final means that allow_loss does not override the refusal.
	final bool
	// want is a pattern for the eventual output of the shell command check. It shows that nothing else was lost.
	check, want string
}

// lossNode is a node with a folder for file sinks, Kafka's protocol, and a connection to itself as the Kafka "self".
type lossNode struct {
	*workspace
	kafka string
}

func newLossNode(t *testing.T) lossNode {
	port, lake := testenv.Ports(t, 1), t.TempDir()
	kafka := fmt.Sprintf("127.0.0.1:%d", port)
	w := workspaceOf(t, start(t, t.TempDir(), "--files", "lake="+lake, "--kafka-port", fmt.Sprint(port),
		"--kafka", "self=kafka://"+kafka, "--webhook-allow", "127.0.0.1:1"))
	w.env = append(w.env, "LAKE="+lake)
	return lossNode{w, kafka}
}

// try makes a change in one of the ways of a lossScene.
func (n lossNode) try(t *testing.T, way string, consent bool) (answer string, ok bool) {
	t.Helper()
	switch kind, rest, _ := strings.Cut(way, " "); kind {
	case "GET", "POST", "PUT", "PATCH", "DELETE":
		path, body, _ := strings.Cut(rest, " ")
		if consent {
			path += map[bool]string{false: "?", true: "&"}[strings.Contains(path, "?")] + "allow_loss=1"
		}
		return httpReader{n.workspace}.send(t, kind+" "+path, body)
	case "KAFKA":
		return n.askKafka(t, kafkaRequests()[rest])
	case "SQL":
		n.file(t, "way.sql", []byte(rest))
		way = "leat sql -f way.sql"
	}
	if consent {
		way += " --allow-loss"
	}
	answer = n.sh(t, way)
	return answer, !strings.Contains(answer, "[exit ")
}

var kafkaErrorCode = regexp.MustCompile(`"ErrorCode":(-?[1-9]\d*)`)

// askKafka sends a request of Kafka's protocol. The answer is the response as JSON, after the name of its first error.
func (n lossNode) askKafka(t *testing.T, request kmsg.Request) (answer string, ok bool) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.kafka))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	response, err := c.Request(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(response)
	if err != nil {
		t.Fatal(err)
	}
	answer = strings.ReplaceAll(string(text), `\"`, `"`)
	var code int16
	if found := kafkaErrorCode.FindSubmatch(text); found != nil {
		_ = json.Unmarshal(found[1], &code)
		answer = kerr.TypedErrorForCode(code).Message + " " + answer
	}
	return answer, code == 0
}

// TestNothingIsLostUnasked: each change either destroys only what it names, or is refused until it has allow_loss.
func TestNothingIsLostUnasked(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, s := range lossScenes {
		for i, way := range s.ways {
			t.Run(fmt.Sprintf("%s/%d", s.name, i), func(t *testing.T) {
				t.Parallel()
				n := newLossNode(t)
				if out := n.sh(t, "set -e; "+shellFunctions+s.setup); strings.Contains(out, "[exit ") {
					t.Fatalf("%s: %s", s.setup, out)
				}
				answer, ok := n.try(t, way, false)
				if ok != (s.refusal == "") || !regexp.MustCompile(s.refusal).MatchString(answer) {
					t.Fatalf("%s: want the refusal %q, got %s", way, s.refusal, answer)
				}
				testenv.Succeeds(t, "nothing else is lost", func() error {
					if out := n.sh(t, shellFunctions+s.check); !regexp.MustCompile(s.want).MatchString(out) {
						return fmt.Errorf("after %s, %s prints %q, want %q", way, s.check, out, s.want)
					}
					return nil
				})
				switch isKafka := strings.HasPrefix(way, "KAFKA "); {
				case isKafka && strings.Contains(answer, "allow_loss"):
					t.Errorf("%s advises what the protocol cannot say: %s", way, answer)
				case !isKafka && s.refusal != "" && !s.final:
					if answer, ok := n.try(t, way, true); !ok {
						t.Errorf("%s with consent: %s", way, answer)
					}
				}
			})
		}
	}
}

// TestLossScenesAreComplete: each route, command and statement is in a lossScene, or is listed as harmless. So is each
// call of Kafka's protocol that deletes or alters something.
func TestLossScenesAreComplete(t *testing.T) {
	t.Parallel()
	n := newLossNode(t)
	ways := slices.Clone(harmless)
	for _, s := range lossScenes {
		ways = append(ways, s.ways...)
	}
	all := slices.Concat(n.writingRoutes(t), n.destructiveKafkaCalls(t),
		namesIn(t, "cli.md", `(?m)^## (leat(?: [a-z][a-z-]*)+)`, ""),
		namesIn(t, "sql/statements.md", "(?m)^\\| `([A-Z]+)\\b.*\\|.*\\|.*\\|$", "SQL "))
	if len(all) < 130 {
		t.Errorf("only %d routes, commands and statements were found: %q", len(all), all)
	}
	placeholder := regexp.MustCompile(`\\\{\w+\\\}`)
	for _, name := range all {
		pattern := placeholder.ReplaceAllString(regexp.QuoteMeta(name), `[^/? ]+`)
		if !slices.ContainsFunc(ways, regexp.MustCompile(`(^|&& )`+pattern+`($|[? ])`).MatchString) {
			t.Errorf("%s is neither in lossScenes nor in harmless", name)
		}
	}
}

func (n lossNode) writingRoutes(t *testing.T) (routes []string) {
	text, _ := httpReader{n.workspace}.sendRaw(t, "GET /openapi.json", "")
	var document struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	for path, methods := range document.Paths {
		for method := range methods {
			if method != "get" {
				routes = append(routes, strings.ToUpper(method)+" "+path)
			}
		}
	}
	return routes
}

func (n lossNode) destructiveKafkaCalls(t *testing.T) (calls []string) {
	answer, _ := n.askKafka(t, kmsg.NewPtrApiVersionsRequest())
	var versions struct{ ApiKeys []struct{ ApiKey int16 } }
	if err := json.Unmarshal([]byte(answer), &versions); err != nil {
		t.Fatal(err)
	}
	for _, k := range versions.ApiKeys {
		if name := kmsg.NameForKey(k.ApiKey); strings.Contains(name, "Delete") || strings.Contains(name, "Alter") {
			calls = append(calls, "KAFKA "+name)
		}
	}
	return calls
}

// namesIn returns the first group of each match of a pattern in a page of the manual, after a prefix.
func namesIn(t *testing.T, page, pattern, prefix string) (names []string) {
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	for _, found := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		names = append(names, prefix+string(found[1]))
	}
	return names
}
