package transport

import (
	"bytes"
	"io"
	"mime"
	"mime/multipart"
)

// formType is the content type of "curl -F" and of web pages that send files.
const formType = "multipart/form-data"

// fromForm returns the content of the field if a body is a form with exactly one field. It returns any other body as it
// is, including a form with several fields and a body that only claims to be a form: a program that forwards requests
// to a topic or a key expects them to be stored as they were sent.
func (r *Request) fromForm(body []byte) ([]byte, error) {
	header := r.Header("Content-Type")
	if len(header) < len(formType) || !bytes.EqualFold(header[:len(formType)], []byte(formType)) {
		return body, nil
	}
	r.isWholeForm = true
	_, parameters, err := mime.ParseMediaType(string(header))
	if err != nil {
		return body, nil
	}
	form := multipart.NewReader(bytes.NewReader(body), parameters["boundary"])
	field, err := form.NextRawPart()
	if err != nil {
		return body, nil
	}
	if err := r.Reserve(int64(len(body))); err != nil {
		return nil, err
	}
	content := bytes.NewBuffer(make([]byte, 0, len(body)+bytes.MinRead))
	if _, err := content.ReadFrom(field); err != nil {
		return body, nil
	}
	if _, err := form.NextRawPart(); err != io.EOF {
		return body, nil
	}
	r.uploaded, r.isUpload, r.isWholeForm = field.FileName(), true, false
	return content.Bytes(), nil
}

// Uploaded reports whether the body was the field of a form, and returns the name of its file, "" if it has none.
func (r *Request) Uploaded() (name string, ok bool) { return r.uploaded, r.isUpload }

// WholeForm reports whether the body has the content type of a form and was left as it is, because it does not have
// exactly one field.
func (r *Request) WholeForm() bool { return r.isWholeForm }
