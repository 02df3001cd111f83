package transport

import (
	"bytes"
	"io"
	"mime"
	"mime/multipart"
	"path"
	"slices"

	"leat/internal/fault"
)

// formType is the content type of "curl -F" and of web pages that send files.
const formType = "multipart/form-data"

// IsForm reports whether the request has the content type of a multipart form.
func (r *Request) IsForm() bool {
	header := r.Header("Content-Type")
	return len(header) >= len(formType) && bytes.EqualFold(header[:len(formType)], []byte(formType))
}

// fromForm returns the content of the field if a body is a form with exactly one field. It returns any other body as it
// is, including a form with several fields and a body that only claims to be a form: a program that forwards requests
// to a topic or a key expects them to be stored as they were sent.
func (r *Request) fromForm(body []byte) ([]byte, error) {
	if !r.IsForm() {
		return body, nil
	}
	r.isWholeForm = true
	fields, err := r.splitForm(body, 2)
	if err != nil {
		return nil, err
	}
	if len(fields) != 1 {
		return body, nil
	}
	r.uploaded, r.isUpload, r.isWholeForm = fields[0].FileName, true, false
	return fields[0].Content, nil
}

// FormField is a field of a multipart form.
type FormField struct {
	FileName string // with its folders, if the client has sent them; "" if the field is not a file
	Content  []byte
}

// FormFields returns the fields of a body for which WholeForm is true, or none if it is not a valid form. More than
// limit fields are an error.
func (r *Request) FormFields(body []byte, limit int) ([]FormField, error) {
	fields, err := r.splitForm(body, limit+1)
	if len(fields) > limit {
		return nil, fault.New(fault.TooLarge, "body_too_large", "The form has more than %d fields", limit)
	}
	return fields, err
}

// splitForm returns up to limit fields from the start of a form, or none if it is malformed.
func (r *Request) splitForm(body []byte, limit int) (fields []FormField, _ error) {
	_, parameters, err := mime.ParseMediaType(string(r.Header("Content-Type")))
	if err != nil {
		return nil, nil
	}
	if err := r.Reserve(int64(len(body))); err != nil {
		return nil, err
	}
	contents := bytes.NewBuffer(make([]byte, 0, len(body)+bytes.MinRead))
	form := multipart.NewReader(bytes.NewReader(body), parameters["boundary"])
	for len(fields) < limit {
		part, err := form.NextRawPart()
		if err == io.EOF {
			break
		}
		start := contents.Len()
		if err == nil {
			_, err = contents.ReadFrom(part)
		}
		if err != nil {
			return nil, nil
		}
		_, disposition, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
		fields = append(fields, FormField{FileName: disposition["filename"], Content: slices.Clip(contents.Bytes()[start:])})
	}
	return fields, nil
}

// MayLackLineBreaks reports whether a body is a single line with the default content type of curl, whose option
// -d @FILE removes line breaks.
func (r *Request) MayLackLineBreaks(body []byte) bool {
	return bytes.HasPrefix(r.Header("Content-Type"), []byte("application/x-www-form-urlencoded")) &&
		bytes.IndexByte(body, '\n') < 0
}

// Uploaded reports whether the body was the field of a form, and returns the base name of its file, "" if it has none.
func (r *Request) Uploaded() (name string, ok bool) {
	_, name = path.Split(r.uploaded)
	return name, r.isUpload
}

// WholeForm reports whether the body has the content type of a form and was left as it is, because it does not have
// exactly one field.
func (r *Request) WholeForm() bool { return r.isWholeForm }
