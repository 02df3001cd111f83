package client

import (
	"bytes"
	"context"
	"encoding/json"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

// Schemas is the schema registry of a cluster. Clients for the Confluent Schema Registry can use it too, and offer more
// functions than this type.
type Schemas struct{ client *Client }

// Schemas returns the schema registry of the cluster.
func (c *Client) Schemas() Schemas { return Schemas{c} }

// Definition is a schema with its type and references.
type Definition struct {
	Text       string      `json:"schema"`
	Type       string      `json:"schemaType,omitempty"` // AVRO, PROTOBUF or JSON; "" in an answer is AVRO
	References []Reference `json:"references,omitempty"`
}

// Reference identifies a schema that another schema uses.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// Schema is a version of a subject.
type Schema struct {
	Answer
	Definition
	Subject string `json:"subject"`
	Version int    `json:"version"`
	ID      uint32 `json:"id"`
	Deleted bool   `json:"deleted"`
	// Warnings are probable mistakes in the schema. Only the result of Register has them.
	Warnings []string `json:"warnings"`
}

func deletedToo(wanted bool) url.Values { return url.Values{"deleted": {strconv.FormatBool(wanted)}} }

// Version returns a version of a subject. version is a number or "latest". If deleted is true, deleted versions are
// included.
func (s Schemas) Version(ctx context.Context, subject, version string, deleted bool) (found Schema, err error) {
	return get[Schema](ctx, s.client, Path("subjects", subject, "versions", version), deletedToo(deleted))
}

// Versions returns the numbers of all versions of a subject, including deleted ones.
func (s Schemas) Versions(ctx context.Context, subject string) (versions []int, err error) {
	return get[[]int](ctx, s.client, Path("subjects", subject, "versions"), deletedToo(true))
}

// Subjects lists the subjects.
func (s Schemas) Subjects(ctx context.Context) (subjects []string, err error) {
	return get[[]string](ctx, s.client, "/subjects", nil)
}

// ByID returns the schema with an ID.
func (s Schemas) ByID(ctx context.Context, id uint32) (found Schema, err error) {
	found, err = get[Schema](ctx, s.client, Path("schemas", "ids", strconv.FormatUint(uint64(id), 10)), nil)
	found.ID = id
	return found, err
}

// SubjectsOf lists the subjects that have the schema with an ID, also in deleted versions.
func (s Schemas) SubjectsOf(ctx context.Context, id uint32) (subjects []string, err error) {
	path := Path("schemas", "ids", strconv.FormatUint(uint64(id), 10), "subjects")
	return get[[]string](ctx, s.client, path, deletedToo(true))
}

// SchemaList is a list of versions.
type SchemaList struct {
	Answer
	Schemas []Schema
}

// SchemaFilter selects the versions that List returns.
type SchemaFilter struct {
	Prefix  string // of the subjects
	All     bool   // every version, not only the newest of each subject
	Deleted bool   // deleted ones too
}

// List lists versions of all subjects.
func (s Schemas) List(ctx context.Context, f SchemaFilter) (list SchemaList, err error) {
	q := deletedToo(f.Deleted)
	q.Set("latestOnly", strconv.FormatBool(!f.All))
	if f.Prefix != "" {
		q.Set("subjectPrefix", f.Prefix)
	}
	var versions [][]byte
	for {
		q.Set("offset", strconv.Itoa(len(versions)))
		page, err := get[[]json.RawMessage](ctx, s.client, "/schemas", q)
		if err != nil {
			return list, err
		}
		for _, version := range page {
			versions = append(versions, version)
		}
		if len(page) < maxPage {
			list.text = slices.Concat([]byte{'['}, bytes.Join(versions, []byte{','}), []byte{']'})
			return list, decode(list.text, &list.Schemas)
		}
	}
}

// Register adds a schema to a subject as its latest version, unless the subject already has it. The result has the ID
// of the schema.
func (s Schemas) Register(ctx context.Context, subject string, d Definition) (done Schema, err error) {
	return post[Schema](ctx, s.client, Path("subjects", subject, "versions"), d)
}

// SchemaFile is a file with a schema. Its name gives the type: .avsc or .avro, .proto, or .json for JSON Schema.
type SchemaFile struct {
	Name    string
	Content []byte
}

// RegisterFiles is like Register, for a schema file and the files that it imports. The node registers all or none of
// them.
func (s Schemas) RegisterFiles(ctx context.Context, subject string, file SchemaFile,
	imports ...SchemaFile) (done Schema, err error) {
	return call[Schema](ctx, s.client, newForm(Path("subjects", subject, "versions"), file, imports))
}

// newForm returns a request that posts files as a multipart form.
func newForm(path string, first SchemaFile, others []SchemaFile) Request {
	var body bytes.Buffer // writing to it cannot fail
	form := multipart.NewWriter(&body)
	for _, f := range append([]SchemaFile{first}, others...) {
		part, _ := form.CreateFormFile("file", f.Name)
		_, _ = part.Write(f.Content)
	}
	_ = form.Close()
	header := http.Header{"Content-Type": {form.FormDataContentType()}}
	return Request{Method: http.MethodPost, Path: path, Header: header, Body: body.Bytes(), Repeatable: true}
}

// Compatibility reports whether a schema could be registered, and if not, gives the reasons.
type Compatibility struct {
	Answer
	Compatible bool     `json:"is_compatible"`
	Messages   []string `json:"messages"`
}

// Check checks the compatibility of a schema with a version of a subject. If version is "", it checks all versions that
// the subject's compatibility level requires.
func (s Schemas) Check(ctx context.Context, subject, version string, d Definition) (told Compatibility, err error) {
	r, err := newPost("", d)
	if err != nil {
		return told, err
	}
	return s.check(ctx, subject, version, r)
}

// CheckFiles is like Check, for the files of RegisterFiles.
func (s Schemas) CheckFiles(ctx context.Context, subject, version string, file SchemaFile,
	imports ...SchemaFile) (told Compatibility, err error) {
	return s.check(ctx, subject, version, newForm("", file, imports))
}

// check sends a request whose body is set.
func (s Schemas) check(ctx context.Context, subject, version string, r Request) (Compatibility, error) {
	r.Path = Path("compatibility", "subjects", subject, "versions")
	if version != "" {
		r.Path += Path(version)
	}
	r.Query = url.Values{"verbose": {"true"}}
	return call[Compatibility](ctx, s.client, r)
}

// Delete deletes a version of a subject, or all versions if version is "", and returns the deleted numbers. The schemas
// can still be read by ID. With permanent, Delete removes versions that are already deleted, unless queries or stored
// records need them.
func (s Schemas) Delete(ctx context.Context, subject, version string, permanent bool) (json.RawMessage, error) {
	return s.delete(ctx, subject, version, setFlags(map[string]bool{"permanent": permanent}))
}

// DeleteWithLoss is like Delete with permanent, but also removes versions that queries or stored records need.
func (s Schemas) DeleteWithLoss(ctx context.Context, subject, version string) (json.RawMessage, error) {
	return s.delete(ctx, subject, version, setFlags(map[string]bool{"permanent": true, "allow_loss": true}))
}

func (s Schemas) delete(ctx context.Context, subject, version string, q url.Values) (json.RawMessage, error) {
	path := Path("subjects", subject)
	if version != "" {
		path += Path("versions", version)
	}
	return s.client.Call(ctx, Request{Method: http.MethodDelete, Path: path, Query: q})
}
