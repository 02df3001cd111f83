package arch

import (
	"slices"
	"strings"
	"testing"
)

const kafkaClients = " connectors/kafkaconn connectors/sinks/kafka connectors/sources/kafka tests/kafkatest"

// doors has the only packages that may import a dependency, separated by spaces, by the prefix of its path.
var doors = map[string]string{
	"github.com/gogo/protobuf":          "(tests)",
	"github.com/hamba/avro":             "codecs/avrocodec",
	"github.com/klauspost/compress":     "codecs/compression cluster/tier/object",
	"golang.org/x/oauth2":               "connectors/kafkaconn",
	"golang.org/x/text":                 "internal/usertext",
	"github.com/twmb/avro":              "(tests)",
	"github.com/twmb/franz-go/pkg/kmsg": "api/kafka codecs/recordbatch tests/bench tests/torture tests/sim" + kafkaClients,
	"github.com/twmb/franz-go/pkg/kerr": "api/kafka tests/bench tests/torture tests/sim" + kafkaClients,
	"github.com/twmb/franz-go/pkg/kbin": "api/kafka codecs/recordbatch",
	"github.com/twmb/franz-go/pkg/kgo":  "(tests) tests/bench tests/sim" + kafkaClients,
	"github.com/twmb/franz-go/pkg/sr":   "(tests) connectors/kafkaconn tests/kafkatest",
	"github.com/pierrec/lz4":            "codecs/compression",
	"github.com/bufbuild/protocompile":  "codecs/protocodec",
	"github.com/jhump/protoreflect":     "codecs/protocodec",
	"google.golang.org/protobuf":        "codecs/protocodec codecs/otlp tests/bench",
	"go.opentelemetry.io":               "codecs/otlp tests/bench",
	"github.com/santhosh-tekuri":        "codecs/registry",
	"github.com/expr-lang/expr":         "queries/expr",
	"github.com/sqlc-dev/oliphant":      "queries/sql",
	"github.com/cockroachdb/pebble":     "queries/node/localstore",
	"github.com/jackc/pgx":              "api/postgres connectors/sinks/postgres connectors/sources/postgres tests/torture tests/sim tests/bench tests/sql",
	"github.com/jackc/pglogrepl":        "connectors/sources/postgres",
	"github.com/parquet-go":             "codecs/parquetfile",
	"github.com/minio":                  "internal/objectstore",
	"gopkg.in/ini":                      "internal/objectstore",
	"github.com/xdg-go":                 "api/access",
	"github.com/lni/dragonboat":         "cluster",
	"github.com/lni/vfs":                "cluster/host",
	"github.com/gofiber/fiber":          "api",
	"github.com/valyala/fasthttp":       "api",
	"github.com/prometheus":             "api",
	"github.com/getkin/kin-openapi":     "(tests)",
	"github.com/spf13/cobra":            "cmd/leat cmd/internal",
	"github.com/jedib0t/go-pretty":      "cmd/internal/output",
	"github.com/pelletier/go-toml":      "cmd/config",
	"github.com/HdrHistogram":           "cmd/internal/topiccmd",
	"github.com/ncruces/go-sqlite3":     "(tests)",
	"github.com/anishathalye/porcupine": "(tests) tests/history tests/sim",
	"github.com/rogpeppe/go-internal":   "queries/definitions",
}

// Any package may use a hash function, and ask what instructions the processor has.
const (
	hash = "github.com/cespare/xxhash/v2"
	cpu  = "golang.org/x/sys/cpu"
)

// benchDoor is the one package besides the door that may import what the node
// serves HTTP with: its ceiling is a handler of the same library.
const benchDoor = "tests/bench"

// standardOnly packages import nothing from outside the module and the standard
// library.
var standardOnly = []string{"client", "log", "codecs", "codecs/decimal", "codecs/jsoncodec", "codecs/registry", "codecs/formats", "codecs/inline", "dataflow", "operators", "operators/windows", "operators/sessions", "operators/internal/grouping", "operators/aggregates", "operators/joins", "internal/fault", "log/bus"}

func TestImportersOfDependencies(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		for _, path := range s.imports() {
			first, _, _ := strings.Cut(path, "/")
			outside := strings.Contains(first, ".") && path != hash && path != cpu
			if outside && slices.Contains(standardOnly, s.pkg) && !s.test {
				t.Errorf("%s: %s uses the standard library only, not %s", s.path, s.pkg, path)
			}
			for prefix, door := range doors {
				if !strings.HasPrefix(path, prefix) {
					continue
				}
				inside := func(door string) bool { return s.pkg == door || strings.HasPrefix(s.pkg, door+"/") }
				through := slices.ContainsFunc(strings.Fields(door), inside) || s.test && strings.Contains(door, "(tests)") ||
					s.test && within(s.pkg, "tests/commands tests/protocols") || // these tests are clients
					s.pkg == benchDoor && prefix == "github.com/gofiber/fiber"
				if !through {
					t.Errorf("%s: %s is imported by %s only", s.path, prefix, door)
				}
			}
		}
	}
}
