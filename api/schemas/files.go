package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"path"

	"leat/codecs/registry"
	"leat/codecs/schemafile"
	"leat/internal/fault"
	"leat/internal/usertext"
)

// files returns the schema files in a body: those of a form, or the body itself if the parameter "file" names it. It
// returns none if the body is a Draft.
func (a *arguments) files(body []byte) (files []schemafile.File) {
	if a.WholeForm() {
		fields, err := a.FormFields(body, schemafile.MaxFiles)
		if err != nil {
			a.err = err
			return nil
		}
		for _, f := range fields {
			if f.FileName == "" {
				a.err = invalidSchema("Each field of the form has to be a file, as in curl -F file=@order.avsc")
				return nil
			}
			files = append(files, schemafile.File{Name: f.FileName, Content: f.Content})
		}
		return files
	}
	name, named := a.Params.Get("file")
	if !named {
		name, _ = a.Uploaded()
	}
	if name == "" || isDraft(body) {
		return nil
	}
	if path.Ext(name) == ".proto" && a.MayLackLineBreaks(body) && hasLineComment(body) {
		a.err = invalidSchema("The body is a single line, so a // comment hides the rest of it: curl -d removes line " +
			"breaks; send the file with --data-binary")
		return nil
	}
	return []schemafile.File{{Name: name, Content: body}}
}

// hasLineComment reports whether a text has "//" other than in a URL.
func hasLineComment(text []byte) bool {
	return bytes.Count(text, []byte("//")) > bytes.Count(text, []byte("://"))
}

// isDraft reports whether a file has the JSON of a Draft, and not a schema.
func isDraft(content []byte) bool {
	var members struct{ Schema json.RawMessage }
	text, err := usertext.Decode(content)
	return err == nil && json.Unmarshal(usertext.PlainJSON(text), &members) == nil && members.Schema != nil
}

// linked returns the schema in the first file, which imports the others.
func (a *arguments) linked(files []schemafile.File) registry.Draft {
	draft, err := schemafile.Link(files)
	if errors.Is(err, schemafile.ErrTooLarge) {
		a.err = fault.New(fault.Unprocessable, registry.CodeSchemaTooLarge, "%w", err)
	} else if err != nil {
		a.err = invalidSchema(fault.Clip(err.Error(), 1024))
	}
	return draft
}

func invalidSchema(message string) error {
	return fault.New(fault.Unprocessable, registry.CodeInvalidSchema, "%s", message)
}
