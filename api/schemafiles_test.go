package api

import (
	"bytes"
	"mime/multipart"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

const (
	curlDefault = "Content-Type: application/x-www-form-urlencoded"
	formHeader  = "Content-Type: multipart/form-data; boundary=frontier"

	orderAvro  = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"item","type":"string"}]}`
	proto3     = "syntax = \"proto3\"; // a comment\n"
	orderProto = proto3 + "message Order { int64 id = 1; string item = 2; }\nmessage Refund { int64 cents = 1; }\n"
	moneyProto = proto3 + "message Money { int64 cents = 1; }"
	payProto   = proto3 + `import "shop/money.proto"; message Pay { Money sum = 1; }`
)

// formOf returns a body for formHeader. The arguments are pairs of a file's name and its content.
func formOf(files ...string) string {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.SetBoundary("frontier")
	for file := range slices.Chunk(files, 2) {
		part, _ := form.CreateFormFile("file", file[0])
		_, _ = part.Write([]byte(file[1]))
	}
	_ = form.Close()
	return body.String()
}

// asSaved returns a text as various editors save it.
func asSaved(text string) []string {
	windows := "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
	var wide []byte
	for _, unit := range utf16.Encode([]rune(windows)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	return []string{text, windows, string(wide)}
}

// wantPosted posts a body, and checks the status and that the answer contains a text.
func (s *testServer) wantPosted(status int, part, path, body string, headers ...string) {
	s.t.Helper()
	if a := s.do("POST", path, strings.NewReader(body), headers...); a.status != status || !strings.Contains(a.body, part) {
		s.t.Errorf("%s with %.200q:\n got %d %.500s\nwant %d with %s", path, body, a.status, a.body, status, part)
	}
}

func TestSchemaFiles(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ text, want string }{
		"order.avsc":   {"// an order\n" + orderAvro, `{"schema":`},
		"order.json":   {orderAvro, `{"schema":`},
		"ORDER.PROTO":  {orderProto, `"schemaType":"PROTOBUF"`},
		"object.json":  {`{"type":"object"}`, `"schemaType":"JSON"`},
		"request.json": {`{"schema":"\"long\""}`, `{"schema":"\"long\""}`},
	} {
		s := serve(t, nil)
		for _, saved := range asSaved(c.text) {
			for _, call := range [][2]string{
				{"/subjects/s/versions", `{"id":1}`}, {"/subjects/s", `"version":1,"id":1`},
				{"/compatibility/subjects/s/versions", "true"}, {"/compatibility/subjects/s/versions/1", "true"},
			} {
				s.wantPosted(200, call[1], call[0], formOf(name, saved), formHeader)
				s.wantPosted(200, call[1], call[0]+"?file="+name, saved, curlDefault)
			}
		}
		s.wantPart("/schemas/ids/1", c.want)
	}
}

func TestSchemaImports(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		files         []string
		subjects, row string
	}{
		{[]string{"pay.proto", payProto, "money.proto", moneyProto}, `"s/shop/money.proto"`, `{"sum":{"cents":5}}`},
		{[]string{
			"a.proto", proto3 + `import "pay.proto"; import "shop/money.proto"; import "google/type/money.proto";
				message A { Pay p = 1; Money m = 2; }`, "money.proto", moneyProto, "pay.proto", payProto,
		}, `"s/pay.proto","s/shop/money.proto"`, `{"p":{"sum":{"cents":1}},"m":{"cents":2}}`},
		{[]string{
			"a.proto", proto3 + `import "x/t.proto"; import "y/t.proto"; message A { int32 n = 1; }`,
			"x/t.proto", proto3, "y/t.proto", proto3,
		}, `"s/x/t.proto","s/y/t.proto"`, `{"n":1}`},
		{[]string{
			"a.avsc", `{"type":"record","name":"A","namespace":"n","fields":[{"name":"b","type":["null","B"]},{"name":"o","type":"Order"}]}`,
			"1.avsc", `{"type":"record","name":"n.B","fields":[{"name":"all","type":{"type":"array","items":"Order"}}]}`,
			"2.avsc", orderAvro,
		}, `"s/Order","s/n.B"`, `{"b":{"all":[]},"o":{"id":1,"item":"x"}}`},
		{[]string{"a.json", `{"properties":{"b":{"$ref":"b.json#"}}}`, "b.json", `{"type":"integer"}`}, `"s/b.json"`, `{"b":1}`},
	} {
		s := withTopic(t, nil)
		form := formOf(c.files...)
		s.wantPosted(200, "true", "/compatibility/subjects/s/versions", form, formHeader)
		s.want(200, "[]", "GET", "/subjects", "")
		for range 2 {
			s.wantPosted(200, `"id"`, "/subjects/s/versions", form, formHeader)
		}
		s.wantPosted(200, `"version":1,"id"`, "/subjects/s", form, formHeader)
		s.want(200, `["s",`+c.subjects+"]", "GET", "/subjects", "")
		s.want(200, "", "POST", "/broker/topics/t/produce?partition=0&subject=s", c.row)
		s.wantPart("/broker/consume/t/g/0?decode=1", `"value":`+c.row)
	}
}

func TestRefusedSchemaFilesLeaveNothing(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	const path = "/subjects/s/versions"
	for want, files := range map[string][]string{
		"send that file too":    {"pay.proto", payProto},
		"send the schema first": {"money.proto", moneyProto, "pay.proto", payProto},
		"syntax error":          {"pay.proto", payProto + "}", "money.proto", moneyProto},
		"The import":            {"pay.proto", payProto, "money.proto", "message {"},
		"not clear which file":  {"pay.proto", payProto, "money.proto", moneyProto, "money.proto", proto3},
		"import each other":     {"a.proto", `import "b.proto";`, "b.proto", `import "c.proto";`, "c.proto", `import "b.proto";`},
		"has to be a file":      {"order.avsc", orderAvro, "", "AVRO"},
		"is empty":              {"a.proto", "\n"},
		"named *.proto":         {"order.txt", orderProto},
		"gunzip":                {"order.avsc", "\x1f\x8b\x08\x00"},
		"42209":                 {"order.avsc", orderAvro + strings.Repeat(" ", 1<<20)},
	} {
		s.wantPosted(422, want, path, formOf(files...), formHeader)
	}
	s.wantPosted(413, "more than 129 fields", path, formOf(slices.Repeat([]string{"a.proto", proto3}, 130)...), formHeader)
	s.wantPosted(422, "--data-binary", path+"?file=a.proto", strings.ReplaceAll(orderProto, "\n", ""), curlDefault)
	s.wantPosted(422, "file=NAME.avsc", path, orderAvro)
	s.wantPosted(400, "file=NAME.proto", path, orderProto)
	s.want(200, "[]", "GET", "/subjects", "")
}

func TestImportsFollowTheSettingsOfTheirSubject(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	const path = "/subjects/s/versions"
	s.wantPosted(200, `{"id":2}`, path, formOf("pay.proto", payProto, "money.proto", moneyProto), formHeader)
	retyped := formOf("pay.proto", payProto, "money.proto", strings.Replace(moneyProto, "int64", "string", 1))
	s.wantPosted(200, "false", "/compatibility"+path, retyped, formHeader)
	s.wantPosted(409, "incompatible", path, retyped, formHeader)
	s.wantPosted(404, "40403", "/subjects/s", retyped, formHeader)
	s.want(200, "", "PUT", "/config/s", `{"compatibility":"NONE"}`)
	for _, subject := range []string{"s", "s%2Fshop%2Fmoney.proto"} {
		s.want(200, "", "PUT", "/mode/"+subject, `{"mode":"READONLY"}`)
		s.wantPosted(422, "42205", path, retyped, formHeader)
		s.want(200, "", "DELETE", "/mode/"+subject, "")
	}
	s.wantPosted(200, `{"id":4}`, path, retyped, formHeader)
}
