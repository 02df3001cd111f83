package records

import (
	"bytes"
	"encoding/json"
	"regexp"
	"unicode"
	"unicode/utf8"

	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/usertext"
)

// Prepare converts a body of lines to the form in which it is split, and checks it. encoding is the parameter of that
// name.
func Prepare(req *transport.Request, body []byte, encoding string) ([]byte, error) {
	if encoding == "b64" {
		return usertext.WithLF(body), nil
	}
	body = Plain(body)
	if encoding == "" {
		if req.WholeForm() && bytes.HasPrefix(bytes.TrimSpace(body), []byte("--")) {
			return nil, fault.New(fault.Invalid, "unreadable_file", "The body is not a form with exactly one field: send "+
				"one file in each request, and the parameters in the URL, or add encoding=text to store its lines")
		}
		body = splitObjects(body)
		if err := checkOneValue(req, body); err != nil {
			return nil, err
		}
	}
	return body, Check(req, body)
}

// arrayOfRows matches the beginning of an array of objects.
var arrayOfRows = regexp.MustCompile(`^\[\s*\{\s*["']`)

// checkOneValue returns an error if a body that is not labelled as lines is JSON over several lines, valid or not, or a
// broken array of rows.
func checkOneValue(req *transport.Request, body []byte) error {
	first, rest, _ := bytes.Cut(bytes.TrimSpace(body), []byte{'\n'})
	label := req.Header("Content-Type")
	if len(first) == 0 || first[0] != '[' && (first[0] != '{' || len(rest) == 0) ||
		!bytes.HasPrefix(label, []byte("application/json")) && !bytes.HasPrefix(label, []byte(formType)) ||
		json.Valid(first) {
		return nil
	}
	if len(rest) == 0 {
		if !arrayOfRows.Match(first) || severalValues(first) {
			return nil
		}
		return fault.New(fault.Invalid, "unreadable_file", "The body is a broken JSON array: correct it and add the "+
			"parameter file=rows.json, or add encoding=text to store it as one record")
	}
	first = bytes.TrimSpace(first)
	isOpen := len(first) == 1 || bytes.HasPrefix(first, []byte("[{")) && !bytes.HasSuffix(first, []byte("]"))
	if !isOpen && !json.Valid(body) {
		return nil
	}
	return fault.New(fault.Invalid, "one_value", "The body is JSON that spans several lines, but each line would become "+
		"a record: add the parameter file=rows.json, or encoding=text to store the lines")
}

// splitObjects returns a body of JSON objects whose lines end in CR alone with LF instead. Any other body is returned
// unchanged, because a record may contain a CR.
func splitObjects(body []byte) []byte {
	if !usertext.EndsLinesWithCR(body) {
		return body
	}
	objects := 0
	for line := range bytes.SplitSeq(body, []byte{'\r'}) {
		switch line = bytes.TrimSpace(line); {
		case len(line) == 0:
		case line[0] != '{' || !json.Valid(line):
			return body
		default:
			objects++
		}
	}
	if objects < 2 {
		return body
	}
	return usertext.WithLF(body)
}

// JoinedLine returns the number of the first line of text that may be several lines that end in CR alone, or 0.
func JoinedLine(body []byte) int {
	if bytes.IndexByte(body, '\r') < 0 {
		return 0
	}
	isBinary := func(r rune) bool { return r == utf8.RuneError || r < ' ' && !unicode.IsSpace(r) }
	number := 0
	for line := range bytes.Lines(body) {
		number++
		if usertext.JoinsLines(line) && !bytes.ContainsFunc(line, isBinary) {
			return number
		}
	}
	return 0
}
