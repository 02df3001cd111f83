package schemas

import (
	"strconv"
	"strings"

	"leat/api/httperror"
	"leat/codecs"
	"leat/codecs/registry"
	"leat/internal/fault"
)

// Owns reports whether a path is one of the Confluent Schema Registry, which this one may not have. Its errors have the
// form {"error_code":40401,"message":"…"}.
func Owns(path string) bool {
	for _, first := range [...]string{
		"/subjects", "/schemas", "/compatibility", "/config", "/mode",
		"/associations", "/contexts", "/exporters", "/dek-registry", "/catalog",
	} {
		if rest, found := strings.CutPrefix(path, first); found && (rest == "" || rest[0] == '/') {
			return true
		}
	}
	return false
}

// Error is a row in the table of the schema registry's error codes.
type Error struct {
	Code    string // of the fault
	Number  int    // error_code; its first three digits are the status
	Meaning string
}

// Errors returns the faults that have a specific error_code in the Confluent Schema Registry. For all others the
// error_code is the HTTP status. Rows may be added, but never changed.
func Errors() []Error {
	return []Error{
		{registry.CodeSubjectNotFound, 40401, "There is no such subject."},
		{registry.CodeVersionNotFound, 40402, "The subject has no such version."},
		{registry.CodeSchemaNotFound, 40403, "There is no such id or schema."},
		{registry.CodeSubjectDeleted, 40404, "The subject is deleted; `permanent=true` removes it."},
		{registry.CodeSubjectNotDeleted, 40405, "Delete the subject first without `permanent=true`."},
		{registry.CodeVersionDeleted, 40406, "The version is deleted; `permanent=true` removes it."},
		{registry.CodeVersionNotDeleted, 40407, "Delete the version first without `permanent=true`."},
		{registry.CodeNoSubjectLevel, 40408, "The subject has no level of its own."},
		{registry.CodeNoSubjectMode, 40409, "The subject has no mode of its own."},
		{registry.CodeIncompatible, 409, "The schema is not compatible; the message says why."},
		{registry.CodeInvalidSchema, 42201, "The schema or a reference is not valid; the message says where."},
		{registry.CodeInvalidVersion, 42202, "A version is 1 to 2147483647, `latest` or `-1`."},
		{registry.CodeInvalidLevel, 42203, "There is no such level."},
		{registry.CodeInvalidMode, 42204, "There is no such mode."},
		{registry.CodeNotPermitted, 42205, "The subject's mode forbids the change."},
		{registry.CodeReferenceExists, 42206, "Another schema, a query or stored records need the version."},
		{registry.CodeInvalidSubject, 42208, "A subject has 1 to 512 bytes of UTF-8 without control characters."},
		{registry.CodeSchemaTooLarge, 42209, "The schema is over 1 MiB."},
	}
}

// number returns the error_code of a fault.
func number(f *fault.Error) int {
	for _, e := range Errors() {
		if e.Code == f.Code {
			return e.Number
		}
	}
	return httperror.Status(f)
}

// Refusal is the form of an error response.
type Refusal struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

// AppendError appends the body of an error response in the form of the Confluent Schema Registry.
func AppendError(dst []byte, f *fault.Error) []byte {
	dst = append(dst, `{"error_code":`...)
	dst = strconv.AppendInt(dst, int64(number(f)), 10)
	dst = append(dst, `,"message":`...)
	return append(codecs.AppendJSONString(dst, f.Message), '}')
}
