package httperror

import (
	"fmt"
	"strings"
)

// Entry documents one error code.
type Entry struct {
	Code    string
	Status  string // every HTTP status that responses with this code have
	Meaning string
	Remedy  string
}

// Table lists every code a client can meet, sorted by code. Codes and
// statuses are frozen: a row may be added, never changed.
func Table() []Entry {
	return []Entry{
		{"batch_too_large", "413", "The request or a part of it is too large.", "The message names the limit."},
		{"body_too_large", "413", "The request or a part of it is too large.", "The message names the limit."},
		{"cas_mismatch", "409", "The key has another `cas`, which the answer names.", "Read it and decide again."},
		{"changes_gone", "410", "The changes since that version or offset are gone.",
			"List the keys, then watch from the `version` of the list. Follow a view without an `offset`."},
		{"corrupt_record", "500", "Data on the disk is damaged, at `byte_offset` of `file`.",
			"In a cluster, try again. On a single node, continue at `resume_offset`, or restore a backup."},
		{"cross_origin", "403", "A web page of another origin called a node without tokens.",
			"Configure tokens, or use a loopback address."},
		{"database_error", "503", "The database of a connection cannot be reached, or has refused the call.",
			"The message has its answer."},
		{"disk_full", "507", "The disk of a node that keeps the data is full, but reads go on.",
			"Delete records, enlarge the disk or add a node."},
		{"duplicate_member", "400", "A JSON object has a member twice.", "Remove one."},
		{"empty_body", "400", "The body has no record.", "Send a line that is not empty."},
		{"fenced", "409", "Another writer has changed the state.", "Read it and decide again."},
		{"forbidden", "403", "The token does not allow the call.", "`scope` names what is missing."},
		{"headers_too_large", "400", "Request line and headers are over 8 KiB.", "Shorten the address, key or headers."},
		{"idempotency_conflict", "422", "The idempotency key was used with another body.", "Use a new key."},
		{"incompatible_schema", "409", "The rows of a query do not fit the schemas of the topic.",
			"Change the topic, the rows or the compatibility level."},
		{"internal", "500", "A defect of the server.", "Report it with the lines of the log."},
		{"invalid_envelope", "400", "A line is not an envelope.", "`line` names it."},
		{"invalid_group", "400", "The name is not valid.",
			"It has up to 249 letters, digits, `.`, `_` and `-`, and begins with a letter, digit or `_`."},
		{"invalid_header", "400", "A header for a record is not valid.", "Send at most 100, with names, in UTF-8."},
		{"invalid_json", "400", "The body is not one JSON object.", "See `line` and `column`."},
		{"invalid_key", "400", "The key is not valid.",
			"It has 1 to 1024 bytes of UTF-8, no control characters, and no part `.` or `..`."},
		{"invalid_member", "400", "A member or parameter has a wrong type or value, or is repeated.",
			"`pointer` or `parameter` names it."},
		{"invalid_namespace", "400", "The name is not valid.",
			"It has up to 249 (queries: 128) letters, digits, `.`, `_` and `-`, and begins with a letter or digit."},
		{"invalid_parameter", "400", "A member or parameter has a wrong type or value, or is repeated.",
			"`pointer` or `parameter` names it."},
		{"invalid_partition", "400", "The topic has no such partition.", "`GET /broker/topics/{topic}` lists them."},
		{"invalid_query", "400, 404, 409, 422", "The spec of a query cannot run.",
			"`problems` lists everything that is wrong."},
		{"invalid_query_name", "400", "The name is not valid.",
			"It has up to 249 (queries: 128) letters, digits, `.`, `_` and `-`, and begins with a letter or digit."},
		{"invalid_source", "400, 422", "The spec of a source is wrong, or its database has to be changed first.",
			"`problems` lists everything, with the SQL."},
		{"invalid_sql", "400", "A statement is wrong, too large or not supported.",
			"`position` says where, and `hint` what to write instead."},
		{"invalid_topic", "400", "The name is not valid.",
			"It has up to 249 letters, digits, `.`, `_` and `-`, and begins with a letter, digit or `_`."},
		{"joined_lines", "400", "The records arrived on one line.", "Send files with `--data-binary @FILE`, not `-d`."},
		{"kafka_group", "409", "The group has members over Kafka's protocol.",
			"A group has members over one protocol: stop them, or use another group."},
		{"malformed_request", "400", "The request is not valid HTTP, or its compressed body is damaged.", "Correct the client."},
		{"member_exists", "409", "A member has this name or address already.", "See `GET /cluster/members`."},
		{"member_replaced", "409", "Another consumer has joined the group under the same name.",
			"Give each a name of its own."},
		{"membership_changing", "409", "Another change of members is under way.",
			"Wait until all are `voting`, or remove the one that is joining."},
		{"method_not_allowed", "405", "The path does not take this method.", "The header `Allow` lists the others."},
		{"missing_group", "400", "A required member is missing.", "`pointer` names it."},
		{"missing_key", "400", "A record for a compacted topic has no key.", "Send one, as `key` or in the envelope."},
		{"missing_node", "400", "A required member is missing.", "`pointer` names it."},
		{"missing_offset", "400", "A required member is missing.", "`pointer` names it."},
		{"missing_partition", "400", "A required member is missing.", "`pointer` names it."},
		{"missing_records", "400", "A required member is missing.", "`pointer` names it."},
		{"missing_retention", "400", "A required member is missing.", "`pointer` names it."},
		{"missing_shard", "400", "A required member is missing.", "`pointer` names it."},
		{"missing_topic", "400", "A required member is missing.", "`pointer` names it."},
		{"no_quorum", "503", "Too few nodes answer. Nothing was written.", "Try again."},
		{"not_assigned", "409", "Another member of the group has the partition, or this one was silent too long.",
			"Consume again, and process what comes then."},
		{"not_clustered", "409", "The node runs alone.", "Start a cluster with `--nodes`."},
		{"not_found", "404", "There is no such path or key.", "`\"expired\":true` says that the key has expired."},
		{"not_grouped", "422", "The query has no groups, so it has no view, or no windows.", "Read its results."},
		{"not_leader", "307", "Another node has to do this.", "Follow `Location`, as `curl -L --location-trusted` does."},
		{"not_ready", "503", "The node is starting or has no leader.", "Try again; the message says what it waits for."},
		{"offset_out_of_range", "410", "The records at this offset are deleted.", "Start at `first_offset`."},
		{"one_value", "400", "The records arrived as one JSON value over several lines.",
			"Send one per line, or the file with `leat produce -f`."},
		{"overloaded", "503",
			"There are too many connections, bodies, unread answers, one-time queries or changes at once.",
			"Try again later."},
		{"owned_topic", "409", "Only the source that owns the topic may change it.",
			"Change the table in the database, or the source."},
		{"partition_closed", "503", "The topic is being deleted, or the server stops.", "Try again."},
		{"partition_moving", "503", "The partition, namespace or query is still moving to another shard.", "Try again."},
		{"precondition_failed", "412", "`If-Match` or `If-None-Match` does not hold.", "Read the key and decide again."},
		{"query_exists", "409", "A query of this name has another spec.",
			"Change it with `PUT /queries/NAME`, or choose another name."},
		{"query_failed", "409", "The query has failed; the message says why.",
			"Correct the cause, then pause and resume it."},
		{"query_has_readers", "409", "The change would break the queries in `readers`, which read this one.",
			"Change or delete them first."},
		{"query_restarted", "409", "The query was restarted while you followed it.", "Follow it again from offset 0."},
		{"quorum_at_risk", "409", "After this change, too few members would be left or answer.",
			"First start the others, or add a node."},
		{"quota_exceeded", "429", "A quota is used up; the message names it.",
			"Remove something, or try again if `retryable`."},
		{"record_too_large", "413", "The request or a part of it is too large.", "The message names the limit."},
		{"request_timeout", "408", "The request took over 30 seconds to arrive.", "Send smaller parts."},
		{"shutting_down", "503", "The server is stopping.", "Try again, or ask another node."},
		{"source_deleting", "409", "The source is being deleted, and waits for its database.",
			"Wait, or delete it with `keep_slot=1`."},
		{"source_exists", "409", "A source of this name has another spec.",
			"Change it with `PUT /sources/NAME`, or choose another name."},
		{"source_has_readers", "409", "The change would delete topics that the queries in `readers` read.",
			"Delete them first, or add `force=1`."},
		{"state_incompatible", "409", "The state of the query does not fit the new spec, at `differences`.",
			"Use `state=rebuild`, or start another query."},
		{"state_too_large", "422", "The query has too much state to look into its open windows.",
			"Read its results once the windows have closed."},
		{"statement_failed", "422", "A statement has met a bad value, or has run out of time or memory.",
			"`sqlstate` has the code of Postgres, and `hint` may say what helps."},
		{"tls_required", "400", "The server accepts only HTTPS.", "Use an `https://` address."},
		{"too_much_work", "422", "The filter takes too long for a record.", "Use a simpler pattern."},
		{"topic_exists", "409", "The topic has another number of partitions.", "Use it as it is, or delete it first."},
		{"unauthorized", "401", "There is no valid token.",
			"Send `Authorization: Bearer TOKEN`; after a redirect, curl needs `--location-trusted`."},
		{"unbounded_state", "422", "The state of the query would grow without limit.",
			"Add `window` or `ttl`, or a [limit](queries/state.md#limits) such as `max_disk_bytes`."},
		{"unknown_backup", "409", "The older backup is from another cluster, or too old.",
			"Make a full one, without `since`."},
		{"unknown_connection", "404", "The node has no connection of this name.", "Name it in `--postgres`."},
		{"unknown_member", "400", "The call does not know this member or parameter.",
			"The message names the nearest known one."},
		{"unknown_outcome", "503", "Time ran out; the write may have happened.",
			"Repeat it with the same idempotency key."},
		{"unknown_parameter", "400", "The call does not know this member or parameter.",
			"The message names the nearest known one."},
		{"unknown_query", "404", "There is no query or topic of this name.",
			"`GET /queries` and `GET /broker/topics` list them."},
		{"unknown_source", "404", "There is no source of this name.", "`GET /sources` lists them."},
		{"unknown_table", "404", "The source has no such table.", "`GET /sources/NAME` lists them."},
		{"unknown_topic", "404", "There is no query or topic of this name.",
			"`GET /queries` and `GET /broker/topics` list them."},
		{"unreadable_file", "400", "The file is damaged or in an unknown format.",
			"The message names the format and the line."},
		{"unsupported", "422", "This version cannot do it.", "Leave out what the message names."},
		{"unsupported_encoding", "415", "`Content-Encoding` names an unknown compression, or is missing for lines in gzip.",
			"Use gzip, deflate or zstd, and name it in that header."},
		{"unsupported_format", "500", "This version does not know the format of the data.",
			"Start the version that wrote it."},
		{"value_too_large", "413", "The request or a part of it is too large.", "The message names the limit."},
		{"view_behind", "503", "The view is still reading the results, or the disk has no room for it.", "Try again."},
		{"view_too_large", "422", "The view has too many series for Prometheus, or too many columns for CSV.",
			"Narrow it with `filter`, or with `order` and `limit`."},
	}
}

// Page returns the text of the page about one code.
func (e *Entry) Page() string {
	return fmt.Sprintf("%s (HTTP %s)\n\n%s\n%s\n", e.Code, e.Status, e.Meaning, e.Remedy)
}

// Index returns the text of the page that lists all codes.
func Index() string {
	var b strings.Builder
	for _, e := range Table() {
		fmt.Fprintf(&b, "%-22s %-14s /docs/errors/%s\n", e.Code, e.Status, e.Code)
	}
	return b.String()
}
