package schemas

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"strconv"
	"strings"

	"leat/api/access"
	"leat/api/httperror"
	"leat/api/transport"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/internal/usertext"
)

// arguments reads the arguments of a request, in the order in which its methods are called. It keeps the first error:
// after that the methods read nothing and their results are meaningless, and ask returns the error without calling the
// registry.
type arguments struct {
	*transport.Request
	err error
}

// subject returns the subject in the path. It is an error if the token does not cover it.
func (a *arguments) subject(scopes access.Scope) string {
	if a.err != nil {
		return ""
	}
	subject, ok := a.Path("subject")
	if !ok {
		a.err = fault.New(fault.Unprocessable, registry.CodeInvalidSubject, "The subject is not percent-encoded correctly")
		return ""
	}
	if a.err = registry.CheckSubject(subject); a.err == nil {
		a.err = checkSubject(a.Request, subject, scopes)
	}
	return subject
}

// setting returns the subject in a path where it is optional, "" for the global setting.
func (a *arguments) setting(scopes access.Scope) string {
	if text, ok := a.Path("subject"); a.err != nil || !ok || text != "" {
		return a.subject(scopes)
	}
	if a.Grants.Limited(scopes) && scopes == access.Admin {
		a.err = access.Forbidden(scopes, "")
	}
	return ""
}

// version returns the version in the path.
func (a *arguments) version() (number int) {
	if a.err == nil {
		text, _ := a.Path("version")
		number, a.err = registry.ParseVersion(text)
	}
	return number
}

// flag returns a boolean query parameter, false if it is missing.
func (a *arguments) flag(name string) (set bool) {
	if a.err == nil {
		set, a.err = a.Params.Flag(name)
	}
	return set
}

// hidden returns whether the request asks for deleted versions, the others, or both.
func (a *arguments) hidden() registry.Hidden {
	deleted, only := a.flag("deleted"), a.flag("deletedOnly")
	switch {
	case only:
		return registry.OnlyDeleted
	case deleted:
		return registry.WithDeleted
	}
	return registry.WithoutDeleted
}

// offset returns the number of list entries to skip.
func (a *arguments) offset() (n int64) {
	if a.err == nil {
		n, a.err = a.Params.Integer("offset", 0, 1<<31, 0)
	}
	return n
}

// limit returns the requested number of list entries, but not more than most. It returns most if the parameter is
// missing or negative: clients send a negative number to ask for all.
func (a *arguments) limit(most int64) (n int64) {
	if a.err != nil {
		return 0
	}
	if text, ok := a.Params.Get("limit"); ok && strings.HasPrefix(text, "-") {
		if n, err := strconv.Atoi(text); err == nil && n < 0 {
			return most
		}
	}
	n, a.err = a.Params.Integer("limit", 0, 1<<31, most)
	return min(n, most)
}

// Draft is a body with a schema.
type Draft struct {
	Schema     schemaText           `json:"schema"`
	Type       registry.Type        `json:"schemaType,omitempty"`
	ID         int                  `json:"id,omitempty"`
	Version    int                  `json:"version,omitempty"`
	References []registry.Reference `json:"references,omitempty"`
}

// draft reads a body with a schema, which is a Draft or schema files.
func (a *arguments) draft() (draft registry.Draft) {
	if a.err != nil {
		return draft
	}
	limit := min(bodyBytes, a.BodyLimit())
	if _, named := a.Params.Get("file"); named || a.IsForm() {
		limit = a.BodyLimit() // an Avro container file also has records
	}
	body, err := a.ReadBody(limit, "body_too_large")
	if err != nil {
		a.err = err
		return draft
	}
	if files := a.files(body); files != nil {
		draft = a.linked(files)
	} else if a.err == nil {
		draft = a.sentDraft(body)
	}
	if a.Grants.Limited(Readers) {
		draft.Reads = func(subject string) bool { return reads(a.Request, subject) }
	}
	return draft
}

// fileAdvice is for a body that may be a schema itself.
const fileAdvice = "; if the body is a schema file, add the parameter file=NAME.avsc, file=NAME.proto or file=NAME.json"

// sentDraft parses a Draft. It is an error if the token does not cover the subjects that the schema references.
func (a *arguments) sentDraft(body []byte) registry.Draft {
	var sent Draft
	a.parse(body, &sent)
	if a.err == nil && sent.Schema == "" && sent.Type == "" && bytes.Contains(body, []byte(`"type"`)) {
		a.err = invalidSchema(`Field "schema" is missing or empty` + fileAdvice)
	} else if f := fault.As(a.err); f != nil && !bytes.Contains(body, []byte(`"schema"`)) {
		f.Message += fileAdvice
	}
	for _, reference := range sent.References {
		if a.err == nil {
			a.err = checkSubject(a.Request, reference.Subject, Readers)
		}
	}
	text := strings.TrimPrefix(string(sent.Schema), "\ufeff") // a file's byte-order mark
	kind := registry.Type(strings.ToUpper(string(sent.Type)))
	if kind != registry.Protobuf {
		text = string(usertext.PlainJSON([]byte(text)))
	} else if strings.Contains(text, "//") { // only LF ends such a comment
		text = string(usertext.WithLF([]byte(text)))
	}
	// Clients send -1 to let the registry choose a number.
	return registry.Draft{Type: kind, Text: text, References: sent.References, ID: max(sent.ID, 0),
		Version: max(sent.Version, 0)}
}

// schemaText is the text of a schema. In a request it may also be a JSON object or array instead of a string.
type schemaText string

// UnmarshalJSONFrom implements jsonv2.UnmarshalerFrom. Unlike those of UnmarshalJSON, its errors name the field.
func (t *schemaText) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if kind := d.PeekKind(); kind != '{' && kind != '[' {
		return jsonv2.UnmarshalDecode(d, (*string)(t))
	}
	value, err := d.ReadValue()
	*t = schemaText(value)
	return err
}

// body reads a JSON body. Unknown members are ignored: clients send members that this registry does not store.
func (a *arguments) body(into any) {
	if a.err != nil {
		return
	}
	body, err := a.ReadBody(min(bodyBytes, a.BodyLimit()), "body_too_large")
	if err != nil {
		a.err = err
		return
	}
	a.parse(body, into)
}

// parse is like body, for a body that has been read.
func (a *arguments) parse(written []byte, into any) {
	_, body, err := transport.DecodeText(written)
	if err != nil {
		a.err = err
		return
	}
	err = json.Unmarshal(body, into)
	switch wrong, is := errors.AsType[*json.UnmarshalTypeError](err); {
	case is && wrong.Field == "":
		a.err = fault.New(fault.Invalid, "invalid_json", "The body has to be a JSON object, not %s", wrong.Value)
	case is:
		a.err = fault.New(fault.Invalid, "invalid_member", "Field %q cannot be a JSON %s", httperror.Clip(wrong.Field),
			wrong.Value)
	case err != nil:
		a.err = fault.New(fault.Invalid, "invalid_json", "The body is not a JSON object: %s", err)
	}
}

// ask calls the registry with the deadline of the request.
func ask[T any](a *arguments, call func(context.Context) (T, error)) (found T, err error) {
	if a.err != nil {
		return found, a.err
	}
	found, err = call(a.Deadline())
	return found, a.hideReferrer(err)
}

// hideReferrer removes the name of the referring subject from a "reference exists" error if the token may not read that
// subject.
func (a *arguments) hideReferrer(err error) error {
	f := fault.As(err)
	if f == nil || f.Code != registry.CodeReferenceExists {
		return err
	}
	if referrer, _ := f.Detail["referrer"].(string); reads(a.Request, referrer) {
		return err
	}
	return fault.New(f.Kind, f.Code, "One or more references exist to the schema")
}

// askPage calls the registry and returns the part of its list that offset and limit select.
func askPage[T any](a *arguments, call func(context.Context) ([]T, error)) ([]T, error) {
	list, err := ask(a, call)
	if err != nil {
		return nil, err
	}
	length := int64(len(list))
	offset := min(a.offset(), length)
	limit := min(a.limit(length), length-offset)
	return transport.NotNil(list[offset : offset+limit]), a.err
}
