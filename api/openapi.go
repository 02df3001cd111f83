package api

import (
	"reflect"
	"strings"

	"leat/api/access"
	"leat/api/jsonschema"
	"leat/api/queries"
	"leat/api/schemas"
	"leat/api/sources"
	"leat/api/transport"
	"leat/queries/engine/monitor"
	"leat/queries/manage/status"
	"leat/queries/sink"
	"leat/queries/source"
	"leat/queries/stored/checkpoint"
)

type schema = jsonschema.Schema

// openAPI returns the OpenAPI 3.1 document, which describes every route.
func openAPI(sinks sink.Kinds) schema {
	paths := schema{}
	types := jsonschema.Types{
		Names: components(),
		Given: map[reflect.Type]schema{reflect.TypeFor[status.SinkStatus](): status.SinkStatusSchema(sinks)},
	}
	for _, r := range routeTable(handlers{}) {
		pattern := transport.Pattern(r.path)
		item, ok := paths[pattern].(schema)
		if !ok {
			item = schema{}
			paths[pattern] = item
		}
		item[strings.ToLower(r.method)] = operation(&r, types)
	}
	return schema{
		"openapi": "3.1.0",
		"info": schema{
			"title": "Leat", "version": "1",
			"description": "A replicated log with stream queries. Refusals have one form, the schema Error; GET /docs/errors lists the codes. Those of the schema registry have the form SchemaError. A response that is out of date has the schema Stale as JSON in the header Leat-Stale.",
		},
		"paths": paths,
		"components": schema{
			"schemas": types.Components(),
			"securitySchemes": schema{
				"token": schema{"type": "http", "scheme": "bearer"},
				"login": schema{"type": "http", "scheme": "basic", "description": "Any name, with a token as the password."},
			},
		},
	}
}

// components returns the types that the document names.
func components() map[reflect.Type]string {
	return map[reflect.Type]string{
		reflect.TypeFor[refusal]():                "Error",
		reflect.TypeFor[schemas.Refusal]():        "SchemaError",
		reflect.TypeFor[schemas.Draft]():          "Draft",
		reflect.TypeFor[schemas.Version]():        "SchemaVersion",
		reflect.TypeFor[appendedAnswer]():         "Appended",
		reflect.TypeFor[monitor.Stale]():          "Stale",
		reflect.TypeFor[message]():                "Message",
		reflect.TypeFor[querySpec]():              "Spec",
		reflect.TypeFor[queries.Rows]():           "Rows",
		reflect.TypeFor[queries.PlanNode]():       "PlanNode",
		reflect.TypeFor[queries.Source]():         "Source",
		reflect.TypeFor[queries.Condition]():      "Condition",
		reflect.TypeFor[checkpoint.RowCounts]():   "RowCounts",
		reflect.TypeFor[status.Status]():          "QueryStatus",
		reflect.TypeFor[status.PartitionStatus](): "QueryProgress",
		reflect.TypeFor[sources.Spec]():           "SourceSpec",
		reflect.TypeFor[source.Status]():          "SourceStatus",
		reflect.TypeFor[source.TableStatus]():     "SourceTable",
		reflect.TypeFor[source.Problem]():         "SourceProblem",
	}
}

// operation describes one route.
func operation(r *route, types jsonschema.Types) schema {
	content, main, refused := schema{}, transport.TypeJSON, reflect.TypeFor[refusal]()
	if schemas.Owns(r.path) {
		main, refused = schemas.ContentType, reflect.TypeFor[schemas.Refusal]()
	}
	if _, is := r.call.body.(otlpRequest); is {
		refused = reflect.TypeFor[otlpStatus]()
	}
	if r.call.answer != nil {
		content[main] = schema{"schema": types.Of(r.call.answer)}
	}
	for _, mediaType := range strings.Fields(r.call.types) {
		content[mediaType] = schema{"schema": schema{"type": "string"}}
	}
	responses := schema{
		"200":     schema{"description": r.summary, "content": content},
		"default": schema{"description": "Refused.", "content": schema{main: schema{"schema": types.Of(refused)}}},
	}
	if r.call.status != "" {
		responses[r.call.status] = responses["200"]
	}
	if r.call.empty != "" {
		responses["204"] = schema{"description": r.call.empty}
	}
	op := schema{"operationId": operationID(r), "summary": r.summary, "responses": responses}
	if parameters := parametersOf(r); len(parameters) > 0 {
		op["parameters"] = parameters
	}
	switch body := r.call.body.(type) {
	case nil:
	case []byte:
		op["requestBody"] = schema{"content": schema{"application/octet-stream": schema{}}}
	case queries.SQLRequest:
		op["requestBody"] = schema{"required": true, "content": schema{
			transport.TypeJSON: schema{"schema": types.Of(reflect.TypeOf(body))},
			"text/plain":       schema{"schema": schema{"type": "string"}},
		}}
	case schemas.Draft:
		files := schema{"type": "array", "items": schema{"type": "string", "format": "binary"}}
		op["requestBody"] = schema{"required": true, "content": schema{
			transport.TypeJSON:    schema{"schema": types.Of(reflect.TypeOf(body))},
			transport.TypeBytes:   schema{},
			"multipart/form-data": schema{"schema": schema{"type": "object", "properties": schema{"file": files}}},
		}}
	case otlpRequest:
		op["requestBody"] = schema{"required": true, "content": schema{
			transport.TypeJSON: schema{"schema": schema{"type": "object"}}, typeProtobuf: schema{},
		}}
		responses["default"].(schema)["content"].(schema)[typeProtobuf] = schema{}
	case transport.Members:
		op["requestBody"] = jsonBody(body.JSONSchema())
	default:
		op["requestBody"] = jsonBody(types.Of(reflect.TypeOf(body)))
	}
	if body, ok := op["requestBody"].(schema); ok && r.call.bare {
		body["required"] = false
	}
	if r.scope != access.Public {
		op["security"] = []any{schema{"token": []any{}}, schema{"login": []any{}}}
		op["description"] = "Needs a token with the scope " + r.scope.String() + ", unless the server has no tokens."
	}
	return op
}

func jsonBody(of schema) schema {
	return schema{"required": true, "content": schema{transport.TypeJSON: schema{"schema": of}}}
}

// operationID returns the method and the words of the path, joined by underscores.
func operationID(r *route) string {
	words := strings.FieldsFunc(transport.Pattern(r.path), func(c rune) bool { return strings.ContainsRune("/{}-_.", c) })
	return strings.Join(append([]string{strings.ToLower(r.method)}, words...), "_")
}

// parametersOf returns the path and query parameters of a route.
func parametersOf(r *route) (list []any) {
	for part := range strings.SplitSeq(transport.Pattern(r.path), "/") {
		if name, found := strings.CutPrefix(part, "{"); found {
			list = append(list, schema{
				"name": strings.TrimSuffix(name, "}"), "in": "path", "required": true, "schema": schema{"type": "string"},
			})
		}
	}
	for _, name := range r.named() {
		if name, found := strings.CutSuffix(name, transport.Repeated); found {
			list = append(list, schema{"name": name, "in": "query",
				"schema": schema{"type": "array", "items": schema{"type": "string"}}})
			continue
		}
		list = append(list, schema{"name": name, "in": "query", "schema": parameterSchema(r, name)})
	}
	return list
}

// parameterSchema returns the type of a query parameter.
func parameterSchema(r *route, name string) schema {
	words := map[string][]any{
		"mode": {"sealed", "rocket"}, "acks": {"async", "majority", "all"}, "encoding": {"b64", "text"},
		"format": {"json", "text", "mermaid", "types"}, "start": {"earliest", "latest"},
	}
	words["envelope"] = []any{"0", "1", "false", "true", cloudEvents}
	if strings.HasSuffix(r.path, "/view") {
		words["format"] = []any{"json", "csv", "ndjson", "prometheus"}
	}
	if r.path == "/sql" {
		words["format"], words["notices"] = []any{"json", "csv", "ndjson"}, []any{"header", "line"}
	}
	switch name {
	case "partition", "timeout_ms", "offset", "limit", "records", "wait_ms", "cas", "ttl_ms",
		"delay_ms", "lease_ms", "max_attempts", "member_timeout_ms", "header_line", "seconds", "debug":
		return schema{"type": "integer", "minimum": 0}
	case "window_start":
		return schema{"type": "integer"}
	case "timing", "time", "follow", "mark", "watch", "stale", "deleted", "deletedOnly", "permanent",
		"normalize", "latestOnly", "fetchMaxId", "verbose", "defaultToGlobal", "force", "repartition", "keep_slot",
		"await_sources", "gc", "decode", "ignore_unknown", "recomputed":
		return schema{"type": "string", "enum": []any{"0", "1", "false", "true"}}
	}
	if list := words[name]; list != nil && !schemas.Owns(transport.Pattern(r.path)) { // the registry ignores others
		return schema{"type": "string", "enum": list}
	}
	return schema{"type": "string"}
}
