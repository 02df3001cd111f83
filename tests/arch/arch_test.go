// Package arch holds no code. Its tests enforce the structure: who may import whom, one importer
// for each large dependency, no clock where results must be reproducible, the size of files and
// functions, and the links of the documentation.
package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"
)

const (
	root             = "../.."
	maxFileLines     = 700
	maxFunctionLines = 70
	maxColumns       = 120
)

// layers says for every package which packages of the module it may import. A new package is
// added here and, if it is one of the main ones, to ARCHITECTURE.md.
var layers = map[string][]string{
	"internal/fault":             {},
	"internal/headroom":          {},
	"internal/suggest":           {},
	"internal/arrival":           {"internal/tick"},
	"internal/tick":              {},
	"tests/arch":                 {},
	"log":                        {"internal/fault"},
	"log/crashfs":                {"log"},
	"log/compaction":             {"log"},
	"log/bus":                    {"log", "internal/fault"},
	"codecs":                     {"codecs/decimal", "codecs/internal/jsontext", "internal/suggest"},
	"codecs/decimal":             {},
	"codecs/internal/jsontext":   {},
	"codecs/jsoncodec":           {"codecs", "codecs/internal/jsontext"},
	"codecs/temporal":            {"codecs", "codecs/decimal"},
	"codecs/debezium":            {"codecs/temporal", "codecs", "codecs/jsoncodec", "codecs/decimal", "codecs/internal/jsontext"},
	"codecs/recordkey":           {"codecs", "codecs/internal/jsontext"},
	"codecs/avrocodec":           {"codecs", "codecs/decimal", "codecs/internal/asked", "codecs/internal/datum", "codecs/internal/jsontext", "codecs/internal/utf8text", "codecs/internal/varint"},
	"codecs/compression":         {},
	"codecs/avrocodec/container": {"codecs/avrocodec", "codecs/compression", "codecs/internal/varint"},
	"codecs/parquetfile":         {"codecs", "codecs/decimal", "codecs/internal/jsontext"},
	"codecs/recordfile":          {"codecs", "codecs/avrocodec", "codecs/compression", "codecs/debezium", "codecs/parquetfile", "codecs/avrocodec/container", "codecs/internal/datum", "internal/usertext"},
	"internal/usertext":          {},
	"codecs/protocodec":          {"codecs", "codecs/internal/asked", "codecs/internal/datum", "codecs/internal/utf8text", "codecs/internal/varint"},
	"codecs/inline":              {"codecs", "codecs/jsoncodec", "codecs/avrocodec", "codecs/protocodec", "codecs/internal/datum", "internal/fault"},
	"codecs/internal/datum":      {"codecs", "codecs/internal/jsontext"},
	"codecs/internal/asked":      {"codecs"},
	"codecs/internal/utf8text":   {},
	"codecs/internal/varint":     {},
	"codecs/codecstest":          {"codecs"},
	"codecs/formats":             {"codecs", "codecs/jsoncodec", "codecs/avrocodec", "codecs/avrocodec/container", "codecs/protocodec", "codecs/registry", "codecs/internal/datum", "internal/fault"},
	"codecs/formatstest":         {"codecs", "codecs/formats", "codecs/registry", "internal/fault"},
	"codecs/registry/metaschema": {"codecs"},
	"codecs/registry":            {"codecs", "codecs/avrocodec", "codecs/registry/metaschema", "codecs/protocodec", "log/bus", "internal/fault"},
	"dataflow":                   {"dataflow/keyed", "codecs", "log"},
	"dataflow/keyed":             {"dataflow/rows", "codecs"},
	"dataflow/keyed/keyedtest":   {"dataflow/keyed"},
	"queries/statecopy":          {"internal/headroom", "queries/engine", "queries/keyedlog", "queries/localstore", "queries/output", "queries/supervisor", "dataflow/keyed", "log", "log/bus", "internal/fault"},
	"queries/localstore":         {"internal/fault"},
	"queries/keyedlog":           {"dataflow/keyed", "queries/output", "log", "internal/fault"},
	"operators/internal/entry":   {"dataflow", "codecs", "codecs/decimal"},
	"dataflow/crew":              {"internal/headroom", "internal/fault"},
	"dataflow/rows":              {"internal/headroom"},
	"operators/aggregates":       {"internal/headroom", "dataflow/keyed", "operators/internal/entry", "dataflow", "codecs", "codecs/decimal"},
	"operators":                  {"operators/internal/entry", "dataflow/rows", "dataflow", "codecs", "log"},
	"operators/joins":            {"internal/headroom", "operators", "operators/windows", "operators/internal/entry", "dataflow/rows", "dataflow", "codecs", "log", "operators/tables", "codecs/debezium"},
	"operators/internal/journal": {},
	"operators/internal/sorted":  {"dataflow"},
	"operators/held":             {"operators/internal/journal", "operators", "operators/internal/entry", "dataflow", "codecs", "log"},
	"operators/held/heldtest":    {"operators/internal/statetest", "dataflow", "codecs", "log"},
	"operators/stages":           {"operators", "operators/internal/entry", "dataflow/keyed", "dataflow", "codecs"},
	"operators/over":             {"operators", "operators/aggregates", "operators/internal/entry", "dataflow/keyed", "dataflow", "codecs"},
	"operators/lag":              {"operators/held", "operators/internal/entry", "operators/internal/recent", "dataflow", "codecs"},
	"operators/distinct":         {"operators/held", "operators/internal/recent", "dataflow"},
	"operators/lookupcache":      {"operators", "codecs", "codecs/jsoncodec"},
	"operators/tablejoin":        {"operators", "operators/joins", "operators/internal/entry", "dataflow/keyed", "dataflow", "codecs"},
	"operators/hashjoin":         {"operators/joins", "operators/internal/entry", "dataflow/keyed", "dataflow/rows", "dataflow", "codecs"},
	"operators/tablerows":        {"operators", "operators/internal/entry", "dataflow/keyed", "dataflow", "codecs"},
	"operators/consolidation":    {"operators/internal/entry", "dataflow/keyed", "dataflow/rows", "dataflow", "codecs"},
	"operators/tables":           {"operators", "operators/internal/entry", "dataflow/rows", "dataflow/keyed", "dataflow", "codecs", "codecs/debezium", "codecs/recordkey", "log"},
	"operators/timed":            {"operators", "operators/internal/entry", "dataflow/keyed", "dataflow", "codecs"},
	"operators/top":              {"operators", "operators/windows", "operators/internal/sorted", "operators/internal/journal", "operators/internal/entry", "dataflow", "dataflow/keyed", "dataflow/rows", "codecs"},
	"queries/sql":                {"queries/sql/astext", "queries/sql/settings", "queries/sql/copytext", "queries/sql/logical", "queries/sql/staging", "queries/sql/sqltext", "queries/relation", "queries/sql/scalar", "queries/sql/sqlstate", "queries/sql/sqltype", "codecs", "internal/suggest", "queries/sql/pgcatalog"},
	"queries/sql/logical":        {"queries/relation", "queries/sql/scalar", "queries/sql/sqlstate", "queries/sql/sqltype", "codecs", "queries/expr", "dataflow"},
	"queries/sql/astext":         {"queries/sql/logical", "queries/sql/scalar", "queries/sql/sqltype"},
	"queries/sql/staging":        {"queries/sql/logical", "queries/relation", "queries/sql/scalar", "queries/sql/sqlstate", "queries/sql/sqltype", "codecs"},
	"queries/sql/pgcatalog":      {"codecs", "queries/sql/logical", "queries/sql/scalar", "queries/sql/settings", "queries/sql/sqlstate", "queries/sql/sqltype"},
	"queries/sql/sqlstate":       {},
	"queries/sql/copytext":       {"queries/sql/sqlstate"},
	"queries/snapshot":           {"queries/tablechange", "queries/decoded", "codecs", "codecs/debezium", "codecs/jsoncodec", "codecs/recordkey", "internal/fault", "internal/usertext", "log", "log/bus", "operators", "queries/catalogue", "queries/engine", "queries/monitor", "queries/output", "queries/plan", "queries/sink", "queries/source", "queries/source/store", "queries/spec", "queries/sql/sqlstate", "queries/sql/sqltype", "queries/sqltable", "queries/view", "queries/writers"},
	"queries/statements":         {"queries/monitor", "queries/sql/sqltext", "queries/view", "queries/sql/settings", "codecs", "codecs/jsoncodec", "dataflow", "internal/fault", "internal/headroom", "log", "log/bus", "queries", "queries/snapshot", "queries/spec", "queries/sql", "queries/sql/copytext", "queries/sql/scalar", "queries/sql/sqlstate", "queries/sql/sqltype", "queries/sqltable", "queries/sql/pgcatalog"},
	"queries/sql/sqltext":        {"queries/sql/sqlstate"},
	"queries/sql/settings":       {"codecs", "queries/sql/sqlstate", "queries/sql/sqltime", "queries/sql/sqltype"},
	"queries/decoded":            {"log/bus"},
	"queries/sql/sqltime":        {"queries/sql/sqlstate", "codecs", "codecs/temporal"},
	"queries/sql/jsonb":          {"queries/sql/sqlstate", "codecs"},
	"queries/sql/tochar":         {"queries/sql/sqlstate", "queries/sql/sqltime", "codecs", "codecs/decimal", "codecs/temporal"},
	"queries/sql/sqltype":        {"queries/sql/sqlstate", "queries/sql/sqltime", "queries/sql/jsonb", "codecs", "codecs/decimal", "codecs/temporal"},
	"queries/sql/scalar":         {"queries/sql/jsonb", "queries/sql/sqltime", "queries/sql/tochar", "queries/sql/jsonb", "operators/aggregates", "queries/sql/sqlstate", "queries/sql/sqltype", "queries/sql/pgpattern", "queries/expr", "dataflow", "codecs", "codecs/decimal", "codecs/temporal", "codecs/jsoncodec", "internal/suggest"},
	"queries/expr/pattern":       {"dataflow"},
	"queries/expr":               {"codecs/temporal", "queries/expr/functions", "queries/expr/pattern", "operators/aggregates", "dataflow", "codecs", "codecs/debezium", "codecs/jsoncodec", "internal/suggest"},
	"queries/sql/pgpattern":      {"queries/sql/sqlstate", "queries/expr/pattern", "dataflow", "codecs"},
	"queries/expr/timepattern":   {"codecs"},
	"queries/expr/functions":     {"codecs/temporal", "queries/expr/timepattern", "queries/expr/pattern", "dataflow", "codecs", "codecs/jsoncodec", "codecs/decimal"},
	"queries/spec":               {"queries/sql/sqlstate", "queries/sql/sqltype", "queries/relation", "internal/usertext", "queries/expr", "dataflow", "codecs", "codecs/jsoncodec", "log", "log/bus", "internal/fault", "internal/suggest"},
	"queries/relation":           {"queries/expr", "codecs", "codecs/temporal", "internal/suggest"},
	"queries/lower":              {"queries/sql/sqlstate", "queries/sql", "queries/sqltable", "queries/spec", "queries/relation", "queries/expr", "queries/sample", "codecs", "internal/fault", "internal/suggest"},
	"queries/output":             {"operators", "dataflow", "codecs", "log", "log/bus", "internal/fault"},
	"queries/rowformat":          {"queries/expr", "queries/sample", "queries/spec", "codecs", "codecs/jsoncodec", "codecs/temporal", "internal/fault", "internal/suggest"},
	"queries/tablechange":        {"queries/sqltable", "queries/rowformat", "queries/expr", "queries/spec", "codecs", "codecs/temporal"},
	"queries/plan":               {"queries/sql", "queries/sql/sqlstate", "queries/sql/sqltype", "queries/sqltable", "queries/tablechange", "queries/rowformat", "queries/lower", "queries/sample", "codecs/temporal", "queries/relation", "queries/expr", "queries/spec", "queries/output", "queries/sink", "queries/sink/targets", "queries/sink/topic", "operators", "operators/windows", "operators/sessions", "operators/running", "operators/held", "operators/aggregates", "operators/joins", "operators/distinct", "operators/lag", "operators/over", "operators/lookupcache", "operators/consolidation", "operators/stages", "operators/hashjoin", "operators/tablerows", "operators/tablejoin", "operators/tables", "operators/timed", "operators/top", "dataflow", "codecs", "codecs/debezium", "codecs/jsoncodec", "log", "log/bus", "internal/fault", "internal/usertext", "internal/suggest"},
	"queries/sample":             {"queries/expr", "queries/output", "queries/spec", "dataflow", "codecs", "codecs/debezium", "log", "log/bus", "internal/fault"},
	"queries/feeds":              {"queries/plan", "dataflow", "codecs", "log", "internal/fault"},
	"queries/engine":             {"queries/tablechange", "queries/sample", "internal/headroom", "queries/source/store", "queries/keyedlog", "dataflow/crew", "dataflow/keyed", "queries/spec", "queries/plan", "queries/feeds", "queries/output", "operators", "dataflow", "codecs", "log", "log/bus", "internal/fault"},
	"queries/sink":               {"queries/output", "queries/spec", "codecs", "codecs/jsoncodec", "dataflow", "internal/fault", "log", "log/bus"},
	"queries/querytest":          {"queries/plan", "queries/output", "queries/fakebus", "codecs", "codecs/avrocodec", "log", "log/bus"},
	"queries/oneshot":            {"internal/headroom", "queries/expr", "queries/spec", "operators/aggregates", "operators/distinct", "dataflow", "dataflow/keyed", "codecs", "codecs/jsoncodec", "log", "internal/fault"},
	"queries/supervisor":         {"internal/fault"},
	"queries/catalogue":          {"queries/sqltable", "queries/relation", "queries/source/store", "queries/engine", "queries/output", "queries/plan", "queries/sink", "queries/spec", "codecs", "internal/fault", "log", "log/bus"},
	"queries/sqltable":           {"codecs/recordfile", "queries/sql/sqltime", "codecs", "codecs/debezium", "codecs/jsoncodec", "codecs/recordkey", "codecs/temporal", "internal/fault", "operators", "queries/spec", "queries/sql", "queries/sql/sqlstate", "queries/sql/sqltype"},
	"queries/sqlcatalog":         {"queries/sql", "queries/sql/sqltype", "codecs", "internal/fault", "log", "log/bus", "queries/catalogue", "queries/engine", "queries/output", "queries/plan", "queries/sample", "queries/sink", "queries/source/store", "queries/spec", "queries/sql/sqlstate", "queries/sqltable"},
	"queries/results":            {"queries/catalogue", "queries/engine", "queries/output", "queries/sink", "queries/spec", "internal/fault", "log"},
	"queries/view":               {"operators", "queries/sqltable", "queries/decoded", "queries/expr", "codecs/temporal", "queries/relation", "queries/catalogue", "queries/engine", "queries/localstore", "queries/output", "queries/plan", "queries/spec", "queries/supervisor", "codecs", "codecs/jsoncodec", "codecs/recordfile", "dataflow", "internal/fault", "log", "log/bus"},
	"queries/retention":          {"queries/catalogue", "queries/engine", "queries/output", "queries/sink", "queries/supervisor", "queries/view", "internal/fault", "log", "log/bus"},
	"queries/monitor":            {"internal/usertext", "queries/sample", "queries/source", "queries/source/store", "queries/engine", "queries/output", "queries/plan", "queries/sink", "queries/spec", "dataflow", "internal/fault", "log", "log/bus"},
	"queries/sweep":              {"queries/relation", "queries/spec", "queries/catalogue", "queries/engine", "queries/output", "queries/plan", "queries/sink", "queries/supervisor", "queries/view", "dataflow", "internal/fault", "log", "log/bus"},
	"queries/writers":            {"queries/catalogue", "queries/engine", "queries/output", "queries/plan", "queries/results", "queries/sink", "queries/spec", "queries/view", "dataflow", "internal/fault", "log", "log/bus"},
	"queries":                    {"queries/snapshot", "queries/sql", "queries/sql/sqlstate", "queries/sqlcatalog", "queries/sqltable", "queries/tablechange", "queries/sample", "queries/relation", "queries/source", "queries/source/store", "queries/catalogue", "queries/engine", "queries/feeds", "queries/localstore", "queries/monitor", "queries/output", "queries/plan", "queries/results", "queries/retention", "queries/sink", "queries/sink/remote", "queries/sink/targets", "queries/sink/topic", "queries/spec", "queries/supervisor", "queries/sweep", "queries/view", "queries/writers", "codecs", "dataflow", "internal/fault", "internal/usertext", "log", "log/bus"},
	"queries/browse":             {"queries/expr", "queries/output", "queries/spec", "dataflow", "codecs", "codecs/debezium", "codecs/jsoncodec", "log", "log/bus", "internal/fault"},
	"queries/fakebus":            {"log/compaction", "dataflow/keyed", "dataflow/keyed/keyedtest", "queries/keyedlog", "queries/output", "log", "log/crashfs", "log/bus", "internal/fault"},
	"queries/filerun":            {"queries/sqltable", "queries/spec", "queries/plan", "queries/engine", "codecs", "codecs/debezium", "codecs/jsoncodec", "codecs/recordfile", "codecs/formats", "log", "log/bus", "internal/fault", "internal/usertext"},
	"cluster/internal/wire":      {},
	"cluster/internal/durable":   {"internal/fault", "log"},
	"cluster/internal/raftfault": {"log/bus", "internal/fault"},
	"cluster/state":              {"log", "log/bus", "cluster/internal/wire"},
	"cluster/proposal":           {"cluster/internal/wire", "cluster/state", "log", "internal/fault"},
	"cluster/fsm":                {"cluster/internal/durable", "cluster/internal/raftfault", "cluster/internal/wire", "cluster/proposal", "cluster/state", "log", "log/bus", "internal/fault"},
	"cluster/batch":              {"cluster/internal/raftfault", "cluster/proposal", "internal/fault"},
	"cluster/raftlog":            {"log", "internal/fault"},
	"cluster/peer":               {"cluster/raftlog", "internal/fault", "internal/tick"},
	"cluster/repair":             {"cluster/fsm", "cluster/state", "internal/fault", "internal/tick", "log"},
	"cluster/membership":         {"cluster/internal/durable", "cluster/peer", "internal/fault", "log", "log/bus"},
	"cluster/backup":             {"internal/objectstore", "log/bus", "cluster/internal/durable", "cluster/split", "cluster/state", "cluster/fsm", "cluster/membership", "cluster/raftlog", "internal/fault", "internal/tick"},
	"cluster/disk":               {"cluster/fsm", "log/bus", "internal/fault", "log"},
	"cluster/host":               {"cluster/disk", "cluster/internal/raftfault", "cluster/proposal", "cluster/raftlog", "cluster/state", "internal/fault", "log"},
	"cluster/transactions":       {"cluster/internal/wire", "cluster/state", "log/bus", "internal/fault", "internal/tick"},
	"cluster/placement":          {},
	"cluster/control":            {"cluster/internal/raftfault", "internal/tick", "cluster/membership", "cluster/peer", "cluster/placement", "log/bus", "internal/fault"},
	"cluster/reads":              {"cluster/fsm", "cluster/internal/raftfault", "cluster/state", "log/bus", "internal/fault", "internal/tick", "log"},
	"cluster/split":              {"cluster/fsm", "cluster/proposal", "cluster/reads", "cluster/state", "log/bus", "internal/fault", "internal/tick", "log"},
	"cluster":                    {"internal/arrival", "cluster/transactions", "cluster/control", "internal/tick", "cluster/reads", "cluster/split", "cluster/backup", "cluster/disk", "cluster/host", "cluster/repair", "cluster/internal/durable", "cluster/internal/raftfault", "cluster/internal/wire", "cluster/state", "cluster/proposal", "cluster/fsm", "cluster/batch", "cluster/raftlog", "cluster/peer", "cluster/membership", "log", "log/compaction", "log/bus", "internal/fault"},
	"client":                     {}, // what other programs import
	"console":                    {"examples", "operators/aggregates", "queries/expr/functions", "queries/plan", "queries/spec", "queries/sql/scalar"},
	"api/jsonschema":             {},
	"api/groups":                 {"log", "log/bus", "internal/fault", "internal/tick"},
	"api":                        {"internal/arrival", "queries/sqltable", "codecs/recordfile", "api/sources", "queries/source", "queries/source/store", "console", "api/access", "api/gate", "api/groups", "api/jsonschema", "api/httperror", "api/keys", "api/node", "api/queries", "api/records", "api/schemas", "api/transport", "cluster/kv", "queries", "queries/monitor", "queries/engine", "queries/oneshot", "codecs", "codecs/registry", "log", "log/bus", "internal/fault", "internal/usertext"},
	"api/sources":                {"api/access", "api/node", "api/transport", "queries/source", "log/bus", "internal/fault"},
	"api/node":                   {"api/access", "api/httperror", "api/transport", "cluster/kv", "log/bus", "internal/fault", "log"},
	"api/keys":                   {"api/access", "api/httperror", "api/node", "api/transport", "cluster/kv", "codecs", "log/bus", "internal/fault"},
	"api/queries":                {"queries/sqltable", "internal/usertext", "api/gate", "codecs/jsoncodec", "queries/sql/copytext", "queries/sql/scalar", "queries/sql/sqlstate", "queries/sql/sqltext", "queries/sql/sqltype", "queries/statements", "api/access", "api/httperror", "api/node", "api/schemas", "api/transport", "codecs", "codecs/registry", "log/bus", "internal/fault", "log", "queries", "queries/monitor", "queries/results", "queries/view", "queries/browse", "queries/engine", "queries/oneshot", "queries/spec"},
	"cluster/kv":                 {"cluster/state", "log/bus", "internal/fault"},
	"api/access":                 {"internal/fault"},
	"api/gate":                   {"api/access", "internal/fault"},
	"api/kafka":                  {"internal/arrival", "api/access", "api/groups", "api/kafka/coordinator", "api/kafka/recordbatch", "api/gate", "codecs/compression", "log/bus", "internal/fault", "internal/tick", "log"},
	"api/postgres":               {"internal/arrival", "queries/sql", "api/access", "api/gate", "api/httperror", "api/postgres/pgvalue", "api/postgres/session", "api/queries", "codecs", "internal/fault", "queries/sql/copytext", "queries/sql/scalar", "queries/sql/settings", "queries/sql/sqlstate", "queries/sql/sqltype", "queries/statements"},
	"api/postgres/session":       {"api/gate", "codecs", "queries/sql", "queries/sql/copytext", "queries/sql/scalar", "queries/sql/settings", "queries/sql/sqlstate", "queries/sql/sqltype", "queries/statements"},
	"api/postgres/pgvalue":       {"codecs", "codecs/decimal", "codecs/temporal", "queries/sql/copytext", "queries/sql/sqlstate", "queries/sql/sqltime", "queries/sql/sqltype"},
	"api/kafka/coordinator":      {},
	"api/kafka/recordbatch":      {"codecs/compression", "log"},
	"api/records":                {"api/httperror", "api/transport", "codecs", "codecs/jsoncodec", "codecs/recordfile", "log", "internal/fault", "internal/suggest", "internal/usertext"},
	"api/httperror":              {"codecs", "internal/fault"},
	"api/transport":              {"internal/arrival", "api/access", "api/gate", "api/httperror", "codecs", "codecs/compression", "internal/fault", "internal/suggest", "internal/usertext"},
	"api/schemas":                {"api/access", "api/httperror", "api/transport", "codecs", "codecs/registry", "internal/fault", "internal/usertext"},
	"examples":                   {},
	"examples/nexmark":           {},
	"examples/nexmark/generate":  {"examples/nexmark"},
	"examples/tpch":              {},
	"examples/tpch/generate":     {"examples/tpch"},
	"tests/oracle":               {"codecs", "dataflow", "queries", "queries/fakebus", "log", "log/bus", "internal/fault"},
	"cmd/internal/server": {"api/postgres", "queries/statements", "internal/headroom",
		"api", "api/access", "api/kafka", "api/kafka/recordbatch", "api/node", "api/queries", "api/schemas", "api/transport", "cluster", "cluster/backup", "cluster/kv", "cluster/membership", "cluster/peer", "codecs", "codecs/formats",
		"codecs/inline", "codecs/registry", "log/bus", "internal/fault", "internal/objectstore", "internal/suggest", "internal/tick", "internal/usertext", "log", "queries", "queries/retention", "queries/supervisor",
		"queries/source", "queries/source/postgres", "queries/browse", "queries/engine", "queries/localstore", "queries/statecopy", "queries/oneshot", "queries/plan", "queries/sink", "queries/spec",
		"queries/sink/files", "queries/sink/postgres", "queries/sink/targets", "queries/sink/topic", "queries/sink/webhook",
	},
	"cmd/internal/output":  {},
	"cmd/internal/rows":    {"client", "internal/usertext", "codecs/parquetfile", "codecs", "codecs/avrocodec", "codecs/avrocodec/container", "codecs/formats", "codecs/jsoncodec", "codecs/protocodec", "codecs/recordfile"},
	"cmd/internal/doctor":  {"api", "client", "cluster", "cluster/disk", "cluster/state", "log/bus", "cmd/internal/server", "internal/usertext", "log"},
	"tests/bench":          {"client", "codecs/avrocodec", "codecs/parquetfile", "examples/nexmark", "examples/tpch"},
	"internal/testenv":     {},
	"internal/diskfile":    {},
	"internal/objectstore": {"internal/diskfile", "internal/usertext"},
	"tests/sql":            {},
	"tests/torture":        {},
	"cmd/leat":             nil, // wiring: sees everything

	"queries/sink/targets":          {"queries/sink", "queries/sink/files", "queries/sink/kv", "queries/sink/postgres", "queries/sink/topic", "queries/sink/webhook", "queries/spec", "codecs"},
	"queries/sink/topic":            {"queries/output", "queries/sink", "queries/spec", "codecs", "internal/fault", "log", "log/bus"},
	"queries/sink/kv":               {"queries/output", "queries/sink", "queries/spec", "codecs", "log", "log/bus"},
	"queries/sink/webhook":          {"queries/output", "queries/sink", "queries/sink/remote", "queries/spec", "codecs", "internal/fault", "log"},
	"queries/sink/postgres":         {"queries/output", "queries/sink", "queries/sink/internal/rawjson", "queries/sink/remote", "queries/spec", "codecs", "internal/fault", "log"},
	"queries/sink/files":            {"queries/output", "queries/sink", "queries/sink/internal/rawjson", "queries/spec", "codecs", "codecs/compression", "codecs/parquetfile", "codecs/recordfile", "dataflow", "internal/fault", "internal/objectstore", "internal/usertext", "log", "log/bus", "operators"},
	"queries/sink/remote":           {"queries/output", "queries/sink", "internal/fault", "log", "log/bus"},
	"queries/sink/internal/rawjson": {},
	"queries/sink/sinktest":         {"queries/engine", "queries/fakebus", "queries/plan", "queries/querytest", "queries/sink", "internal/fault", "log", "log/bus"},

	"queries/source/sourcetest": {"queries/source", "queries/source/store"},

	"queries/source": {"internal/suggest", "queries/source/store", "queries/localstore", "queries/supervisor", "log", "log/bus", "internal/fault"},

	"queries/source/store": {"queries/localstore", "log", "log/bus", "internal/fault"},

	"queries/source/postgres": {"queries/source", "queries/source/store", "queries/source/postgres/pgcatalog", "queries/source/postgres/pgtext", "log", "log/bus", "internal/fault", "internal/usertext"},

	"queries/source/postgres/pgcatalog": {"queries/source", "queries/source/store", "queries/source/postgres/pgtext", "internal/fault", "internal/suggest"},

	"queries/source/postgres/pgtext": {"queries/source/store", "codecs", "codecs/decimal"},

	"operators/windows":               {"internal/headroom", "operators/internal/journal", "operators", "operators/aggregates", "operators/internal/entry", "operators/internal/grouping", "dataflow", "codecs"},
	"operators/sessions":              {"internal/headroom", "operators", "operators/internal/sorted", "operators/aggregates", "operators/internal/entry", "operators/internal/grouping", "dataflow/rows", "dataflow", "codecs"},
	"operators/running":               {"internal/headroom", "operators", "operators/aggregates", "operators/internal/entry", "operators/internal/grouping", "dataflow/keyed", "dataflow", "codecs"},
	"operators/internal/grouping":     {"operators", "operators/aggregates", "operators/internal/entry", "dataflow", "codecs"},
	"operators/internal/operatortest": {"dataflow", "dataflow/crew", "codecs"},
	"operators/internal/recent":       {"operators/internal/entry", "dataflow", "dataflow/keyed", "dataflow/rows", "codecs"},
	"operators/internal/statetest":    {"dataflow", "dataflow/keyed", "dataflow/keyed/keyedtest", "log"},
}

// doors has the only packages that may import a dependency, separated by spaces, by the prefix of its path.
var doors = map[string]string{
	"github.com/gogo/protobuf":          "(tests)",
	"github.com/hamba/avro":             "codecs/avrocodec",
	"github.com/klauspost/compress":     "codecs/compression",
	"golang.org/x/text":                 "internal/usertext",
	"github.com/twmb/avro":              "(tests)",
	"github.com/twmb/franz-go/pkg/kmsg": "api/kafka tests/bench tests/torture",
	"github.com/twmb/franz-go/pkg/kerr": "api/kafka tests/bench tests/torture",
	"github.com/twmb/franz-go/pkg/kbin": "api/kafka",
	"github.com/twmb/franz-go/pkg/kgo":  "(tests) tests/bench",
	"github.com/twmb/franz-go/pkg/sr":   "(tests)",
	"github.com/pierrec/lz4":            "codecs/compression",
	"github.com/go-json-experiment":     "(tests)",
	"github.com/bufbuild/protocompile":  "codecs/protocodec",
	"github.com/jhump/protoreflect":     "codecs/protocodec",
	"google.golang.org/protobuf":        "codecs/protocodec",
	"github.com/santhosh-tekuri":        "codecs/registry",
	"github.com/expr-lang/expr":         "queries/expr",
	"github.com/sqlc-dev/oliphant":      "queries/sql",
	"github.com/cockroachdb/pebble":     "queries/localstore",
	"github.com/jackc/pgx":              "api/postgres cmd/leat queries/sink/postgres queries/source/postgres tests/torture tests/bench tests/sql",
	"github.com/jackc/pglogrepl":        "queries/source/postgres",
	"github.com/parquet-go":             "codecs/parquetfile",
	"github.com/minio":                  "internal/objectstore",
	"gopkg.in/ini":                      "internal/objectstore",
	"github.com/lni/dragonboat":         "cluster",
	"github.com/gofiber/fiber":          "api",
	"github.com/valyala/fasthttp":       "api",
	"github.com/prometheus":             "api",
	"github.com/getkin/kin-openapi":     "(tests)",
	"github.com/spf13/cobra":            "cmd/leat",
	"github.com/jedib0t/go-pretty":      "cmd/internal/output",
	"github.com/pelletier/go-toml":      "cmd/internal/server",
	"github.com/HdrHistogram":           "cmd/leat",
	"github.com/ncruces/go-sqlite3":     "(tests)",
	"github.com/anishathalye/porcupine": "(tests)",
	"github.com/rogpeppe/go-internal":   "(tests)",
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
var standardOnly = []string{"client", "log", "codecs", "codecs/decimal", "codecs/jsoncodec", "codecs/avrocodec", "codecs/registry", "codecs/formats", "codecs/inline", "dataflow", "operators", "operators/windows", "operators/sessions", "operators/internal/grouping", "operators/aggregates", "operators/joins", "internal/fault", "log/bus"}

// timeless packages see event time and log time only.
var timeless = []string{"log", "codecs", "codecs/jsoncodec", "codecs/avrocodec", "codecs/protocodec", "codecs/registry", "codecs/formats", "codecs/inline", "dataflow", "operators", "operators/windows", "operators/sessions", "operators/internal/grouping", "operators/aggregates", "operators/joins", "queries", "queries/supervisor", "queries/catalogue", "queries/results", "queries/view", "queries/retention", "queries/monitor", "queries/sweep", "queries/writers", "queries/expr", "queries/expr/functions", "queries/spec", "queries/relation", "queries/lower", "queries/sample", "queries/plan", "queries/output", "queries/engine", "queries/sink", "queries/sink/targets", "queries/sink/topic", "queries/sink/kv", "queries/sink/webhook", "queries/sink/postgres", "queries/sink/files", "queries/sink/remote", "queries/oneshot", "cluster/state"}

// stateMachines are timeless too: every replica applies the same entries to the same state.
var stateMachines = []string{"cluster/proposal", "cluster/fsm"}

var clockCalls = []string{"Now", "Since", "Until", "After", "AfterFunc", "Tick", "NewTicker", "NewTimer", "Sleep"}

// source is one Go file of the module.
type source struct {
	pkg   string // directory from the root
	path  string // file from the root
	test  bool
	file  *ast.File
	set   *token.FileSet
	lines int
	text  []string
}

// sources returns the Go files of the module. The tests share them, and must not change them.
func sources(t *testing.T) []source {
	t.Helper()
	all, err := parsedSources()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

var parsedSources = sync.OnceValues(parseSources)

func parseSources() ([]source, error) {
	var all []source
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "node_modules" || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, text, parser.ParseComments)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		all = append(all, source{
			pkg: filepath.ToSlash(filepath.Dir(rel)), path: filepath.ToSlash(rel), file: file, set: set,
			test: strings.HasSuffix(path, "_test.go"), lines: strings.Count(string(text), "\n"),
			text: strings.Split(string(text), "\n"),
		})
		return err
	})
	return all, err
}

func (s *source) imports() []string {
	var paths []string
	for _, spec := range s.file.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

func TestLayers(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		allowed, known := layers[s.pkg]
		if !known {
			t.Errorf("%s: package %s is new; add it to layers", s.path, s.pkg)
			continue
		}
		if s.pkg == "cmd/leat" || s.test {
			continue
		}
		for _, path := range s.imports() {
			inner, ours := strings.CutPrefix(path, "leat/")
			if ours && !slices.Contains(allowed, inner) {
				t.Errorf("%s: %s may not import %s", s.path, s.pkg, inner)
			}
			if path == "log" {
				t.Errorf("%s: the standard library's log is not used here; slog is", s.path)
			}
		}
	}
}

func TestOneDoorPerDependency(t *testing.T) {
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
					s.test && s.pkg == "cmd/leat" || // its tests are clients
					s.pkg == benchDoor && prefix == "github.com/gofiber/fiber"
				if !through {
					t.Errorf("%s: %s is imported by %s only", s.path, prefix, door)
				}
			}
		}
	}
}

func TestNoClock(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.test || !slices.Contains(timeless, s.pkg) && !slices.Contains(stateMachines, s.pkg) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if id, ok := sel.X.(*ast.Ident); ok && id.Name == "time" && slices.Contains(clockCalls, sel.Sel.Name) {
				t.Errorf("%s: time.%s; this code knows event time and log time only", s.set.Position(n.Pos()), sel.Sel.Name)
			}
			return true
		})
	}
}

func TestSizes(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.lines > maxFileLines {
			t.Errorf("%s has %d lines, more than %d", s.path, s.lines, maxFileLines)
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Body == nil {
				continue
			}
			lines := s.set.Position(f.End()).Line - s.set.Position(f.Pos()).Line + 1
			if lines > maxFunctionLines && !isTable(s.set, f) {
				t.Errorf("%s: %s has %d lines, more than %d", s.path, f.Name.Name, lines, maxFunctionLines)
			}
		}
	}
}

// TestWidths bounds lines outside tests. A text of more than half a line may stand in one piece.
func TestWidths(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.test {
			continue
		}
		texts := make(map[int]int) // characters in long texts, by line
		ast.Inspect(s.file, func(n ast.Node) bool {
			text, ok := n.(*ast.BasicLit)
			if !ok || text.Kind != token.STRING || len(text.Value) <= maxColumns/2 {
				return true
			}
			first, last := s.set.Position(text.Pos()).Line, s.set.Position(text.End()).Line
			for line := first; line <= last; line++ {
				texts[line] += len(text.Value)
			}
			return true
		})
		for i, line := range s.text {
			if utf8.RuneCountInString(line)-texts[i+1] > maxColumns {
				t.Errorf("%s:%d is wider than %d columns", s.path, i+1, maxColumns)
			}
		}
	}
}

// isTable tells whether most of a function is one composite literal or one
// switch over opcodes: those may be long.
func isTable(set *token.FileSet, f *ast.FuncDecl) bool {
	size := func(n ast.Node) int { return set.Position(n.End()).Line - set.Position(n.Pos()).Line + 1 }
	table := 0
	ast.Inspect(f.Body, func(n ast.Node) bool {
		switch n.(type) {
		case *ast.CompositeLit, *ast.SwitchStmt:
			table = max(table, size(n))
		}
		return true
	})
	return size(f)-table <= maxFunctionLines/2
}

// TestNoHiddenState keeps package variables constant by convention: errors,
// tables and compiled patterns, never set after they are made.
func TestNoHiddenState(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Name.Name == "init" && f.Recv == nil {
				t.Errorf("%s: init does work nobody asked for", s.set.Position(f.Pos()))
			}
		}
		if !s.test {
			checkAssignments(t, &s)
		}
	}
}

// checkAssignments reports assignments to a file's own package variables, by
// name: a function that has a local of that name is left alone.
func checkAssignments(t *testing.T, s *source) {
	t.Helper()
	vars := make(map[string]bool)
	for _, d := range s.file.Decls {
		if gen, ok := d.(*ast.GenDecl); ok && gen.Tok == token.VAR {
			declared(gen, vars)
		}
	}
	delete(vars, "_")
	for _, d := range s.file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		locals := make(map[string]bool)
		declared(f, locals)
		ast.Inspect(f, func(n ast.Node) bool {
			a, ok := n.(*ast.AssignStmt)
			if !ok || a.Tok == token.DEFINE {
				return true
			}
			for _, left := range a.Lhs {
				if id, ok := left.(*ast.Ident); ok && vars[id.Name] && !locals[id.Name] {
					t.Errorf("%s: package variable %s is set after it was made", s.set.Position(n.Pos()), id.Name)
				}
			}
			return true
		})
	}
}

// declared adds the names that a node declares, at any depth.
func declared(n ast.Node, names map[string]bool) {
	add := func(ids []*ast.Ident) {
		for _, id := range ids {
			names[id.Name] = true
		}
	}
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			add(n.Names)
		case *ast.Field:
			add(n.Names)
		case *ast.AssignStmt:
			for _, left := range n.Lhs {
				if id, ok := left.(*ast.Ident); ok && n.Tok == token.DEFINE {
					names[id.Name] = true
				}
			}
		}
		return true
	})
}
