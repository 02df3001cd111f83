package settings

import (
	"slices"
	"strings"
)

// definition describes a setting.
type definition struct {
	name, value string
	domain      domain
	reported    bool
	description string // also the hint for a value that is refused
}

const (
	fixed     = "Cannot be changed."
	noEffect  = "Has no effect."
	noLocks   = "Has no effect, because there are no locks."
	isolation = "With repeatable read, a transaction sees all tables at one moment. serializable also needs READ ONLY."
	readOnly  = "If it is on, statements that write are refused."
	noRoles   = "There are no roles: the token decides what a session may do."
	english   = "Only C and en_US are supported."
)

var severities = []string{"debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error"}

// honoured has the settings that change what statements do in Postgres. Each accepts only the values that have the same
// effect here.
var honoured = []definition{
	{"application_name", "", anything, true, "Names the client in the audit log."},
	{"array_nulls", "on", always("on"), false, "Only on is supported."},
	{"backslash_quote", "safe_encoding", oneOf("safe_encoding", "on"), false, `E'…' always allows \'.`},
	{"bytea_output", "hex", oneOf("hex"), false, "Only hex is supported."},
	{"client_encoding", "UTF8", text(encoding), true, "Only UTF8 is supported, and SQL_ASCII for the same bytes."},
	{"client_min_messages", "notice", oneOf(severities...), false, "The level warning or error hides notices."},
	{"DateStyle", "ISO, MDY", text(dateStyle), true, "Only ISO, MDY is supported. to_char() writes other styles."},
	{"default_transaction_isolation", "read committed", isolationLevels, false, isolation},
	{"default_transaction_read_only", "off", boolean, true, readOnly},
	{"default_with_oids", "off", always("off"), false, "Only off is supported."},
	{"exit_on_error", "off", always("off"), false, "Only off is supported."},
	{"extra_float_digits", "1", integers("1", "2", "3"), false, "From 1 to 3, because floats are always written exactly."},
	{"in_hot_standby", "off", constant("bool"), true, fixed},
	{"integer_datetimes", "on", constant("bool"), true, fixed},
	{"IntervalStyle", "postgres", intervalStyles(), true, "Only postgres and iso_8601 are supported."},
	{"is_superuser", "off", constant("bool"), true, noRoles},
	{"lc_collate", "C", constant("string"), false, fixed},
	{"lc_ctype", "C", constant("string"), false, fixed},
	{"lc_messages", "C", locales("c", "posix", "en_us"), false, english},
	{"lc_monetary", "C", locales("c", "posix"), false, "Only C is supported."},
	{"lc_numeric", "C", locales("c", "posix", "en_us"), false, english},
	{"lc_time", "C", locales("c", "posix", "en_us"), false, english},
	{"max_identifier_length", "63", constant("integer"), false, fixed},
	{"max_index_keys", "32", constant("integer"), false, fixed},
	{"quote_all_identifiers", "off", always("off"), false, "Only off is supported."},
	{"role", "none", oneOf("none"), false, noRoles},
	{"search_path", `"$user", public`, text(searchPath), false,
		"The schemas in which names without one are looked up, separated by commas."},
	{"server_encoding", "UTF8", constant("string"), true, fixed},
	{"server_version", Version, constant("string"), true, fixed},
	{"server_version_num", VersionNumber, constant("integer"), false, fixed},
	{"session_authorization", "", text(sameUser), true, noRoles},
	{"ssl_renegotiation_limit", "0", integers("0"), false, "Only 0 is supported."},
	{"standard_conforming_strings", "on", always("on"), true, "Only on is supported. Write E'…' for escapes."},
	{"statement_timeout", "1min", milliseconds, false, "A time like '30s'. 0 means the longest, which is an hour."},
	{"TimeZone", "UTC", text(timeZone), true, "A name like 'Europe/Berlin', or the hours east of Greenwich."},
	{"transaction_isolation", "", isolationLevels, false, isolation},
	{"transaction_read_only", "", boolean, false, readOnly},
	{"transaction_timeout", "0", integers("0"), false, "Only 0 is supported. Set statement_timeout instead."},
	{"transform_null_equals", "off", always("off"), false, "Only off is supported. Write IS NULL."},
}

// ignored has the settings that cannot change an answer. They tune the planner of Postgres, or concern things that do
// not exist here. One definition may have several names.
var ignored = []definition{
	{"idle_in_transaction_session_timeout lock_timeout", "0", anything, false, noLocks},
	{"idle_session_timeout", "0", anything, false, "Has no effect: idle connections stay open."},
	{"synchronous_commit", "on", anything, false, "Has no effect: a statement ends when its records are durable."},
	{"transaction_deferrable", "", boolean, false, noEffect},
	{"default_transaction_deferrable enable_partitionwise_aggregate enable_partitionwise_join jit", "off", boolean, false,
		noEffect},
	{"check_function_bodies escape_string_warning row_security synchronize_seqscans geqo enable_bitmapscan " +
		"enable_gathermerge enable_hashagg enable_hashjoin enable_incremental_sort enable_indexonlyscan enable_indexscan " +
		"enable_material enable_memoize enable_mergejoin enable_nestloop enable_parallel_append enable_parallel_hash " +
		"enable_partition_pruning enable_seqscan enable_sort enable_tidscan", "on", boolean, false, noEffect},
	{"client_connection_check_interval max_parallel_workers_per_gather tcp_keepalives_count tcp_keepalives_idle " +
		"tcp_keepalives_interval tcp_user_timeout", "0", anything, false, noEffect},
	{"default_tablespace temp_tablespaces", "", anything, false, noEffect},
	{"from_collapse_limit join_collapse_limit", "8", anything, false, noEffect},
	{"constraint_exclusion", "partition", oneOf("partition", "on", "off"), false, noEffect},
	{"cursor_tuple_fraction", "0.1", anything, false, noEffect},
	{"default_statistics_target", "100", anything, false, noEffect},
	{"default_table_access_method", "heap", oneOf("heap"), false, noEffect},
	{"default_text_search_config", "pg_catalog.simple", anything, false, noEffect},
	{"default_toast_compression", "pglz", oneOf("pglz", "lz4"), false, noEffect},
	{"effective_cache_size", "4GB", anything, false, noEffect},
	{"maintenance_work_mem", "64MB", anything, false, noEffect},
	{"plan_cache_mode", "auto", oneOf("auto", "force_generic_plan", "force_custom_plan"), false, noEffect},
	{"random_page_cost", "4", anything, false, noEffect},
	{"seq_page_cost", "1", anything, false, noEffect},
	{"session_replication_role", "origin", oneOf("origin", "replica", "local"), false, noEffect},
	{"temp_buffers", "8MB", anything, false, noEffect},
	{"work_mem", "4MB", anything, false, noEffect},
	{"xmlbinary", "base64", oneOf("base64", "hex"), false, noEffect},
	{"xmloption", "content", oneOf("content", "document"), false, noEffect},
}

const allowLoss, awaitSources, fromNow = "leat.allow_loss", "leat.await_sources", "leat.from_now"

// own has the settings that Postgres lacks.
var own = []definition{
	{allowLoss, "off", boolean, false, "If it is on, a statement may lose rows, or break what depends on an object."},
	{awaitSources, "off", boolean, false, "If it is on, a statement sees what the databases of sources had committed."},
	{fromNow, "off", boolean, false, "If it is on, a replaced materialized view keeps its state where that is possible."},
}

// definitions has one entry for each name, in alphabetical order. byName has the names in lower case.
var definitions, byName = func() (list []definition, byName map[string]definition) {
	byName = map[string]definition{}
	for _, d := range slices.Concat(honoured, ignored, own) {
		for _, d.name = range strings.Fields(d.name) {
			list = append(list, d)
			byName[strings.ToLower(d.name)] = d
		}
	}
	slices.SortFunc(list, func(a, b definition) int {
		return strings.Compare(strings.ToLower(a.name), strings.ToLower(b.name))
	})
	return list, byName
}()
