package definitions

import (
	"context"
	"encoding/json"
	"errors"

	"leat/codecs/jsoncodec"
	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/queries/adhoc/statements"
	"leat/queries/manage/change"
	"leat/queries/spec"
)

// querySpec is the object of a file with the spec of a query.
type querySpec struct {
	*run
	name string
	body []byte
}

func (in *reader) readQuery(f *File) error {
	var named struct{ Name any }
	plain := usertext.PlainJSON([]byte(f.Text))
	if err := jsoncodec.Valid(plain); err != nil {
		return err
	}
	_ = json.Unmarshal(plain, &named) // anything but an object has no name
	name, _ := named.Name.(string)
	if name == "" {
		return errors.New(`a query must be an object with a "name"`)
	}
	mentions := wordsOf(string(plain))
	if _, root := spec.NewReader(plain); root != nil {
		mentions = append(mentions, wordsOf(spec.SQLOf(plain))...)
	}
	in.add(&step{
		kind: Query, name: name, file: f, text: f.Text, mentions: mentions, object: &querySpec{in.run, name, []byte(f.Text)},
	})
	return nil
}

func (q *querySpec) show(ctx context.Context, at *site) (text string, err error) {
	return at.showQuery(ctx, q.name)
}

func (q *querySpec) apply(ctx context.Context, at *site) (result change.Redefined, err error) {
	if at.Guard != nil {
		if err := at.Guard.CheckSpec(usertext.PlainJSON(q.body), at.queries.SinkKinds()); err != nil {
			return result, err
		}
	}
	if _, err = at.queries.SQL.Query(ctx, q.name); fault.KindOf(err) == fault.NotFound {
		_, result.Warnings, _, err = at.queries.Changes.Create(ctx, q.body)
	} else if err == nil {
		result, err = at.queries.Changes.Redefine(ctx, change.Redefinition{
			Name: q.name, Spec: q.body, FromNow: q.FromNow, KeepDependents: true,
		})
	}
	if err == nil {
		result.Warnings = append(result.Warnings, at.queries.Changes.AwaitBegin(ctx, q.name)...)
	}
	audience := statements.AudienceOf(at.Guard, at.queries)
	result.Warnings = audience.Texts(result.Warnings)
	return result, audience.Error(err)
}
