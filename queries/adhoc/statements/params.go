package statements

import (
	"encoding/json"
	"strings"

	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// ParamsOfJSON converts a JSON array, or nil, to Request.Params. A value stands for the literal that looks like it. An
// array stands for the literal of an array, and an object for that of jsonb.
func ParamsOfJSON(text []byte) (params []*scalar.Expr, _ error) {
	var values []json.RawMessage
	if len(text) > sql.MaxTextBytes || text != nil && json.Unmarshal(text, &values) != nil || len(values) > sql.MaxParams {
		return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"the parameters have to be an array of at most %d values and %d MiB", sql.MaxParams, sql.MaxTextBytes>>20)
	}
	for i, value := range values {
		param, err := paramOf(value)
		if err != nil {
			return nil, Within(err, "parameter $%d", i+1)
		}
		params = append(params, param)
	}
	return params, nil
}

func paramOf(value json.RawMessage) (*scalar.Expr, error) {
	var text string
	switch value[0] {
	case 'n':
		return scalar.Null(sqltype.Of(sqltype.Unknown)), nil
	case 't', 'f':
		return scalar.Bool(value[0] == 't'), nil
	case '"', '{':
		text = literalOf(value)
	case '[':
		var elements []json.RawMessage
		_ = json.Unmarshal(value, &elements) // it is valid
		texts, escaper := make([]string, len(elements)), strings.NewReplacer(`\`, `\\`, `"`, `\"`)
		for i, element := range elements {
			texts[i] = "NULL"
			if element[0] != 'n' {
				texts[i] = `"` + escaper.Replace(literalOf(element)) + `"`
			}
		}
		text = "{" + strings.Join(texts, ",") + "}"
	default:
		return scalar.Number(string(value))
	}
	return scalar.Text(text), sqltype.CheckText(text)
}

// literalOf returns the content of a string, and the JSON of any other value.
func literalOf(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}
