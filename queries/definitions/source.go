package definitions

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/queries"
	"leat/queries/adhoc/statements"
	"leat/queries/source"
	"leat/queries/sql/sqltext"
)

// sourceSpec is the object of a file with the spec of a source. A trial only validates it, because the columns of its
// tables are known once it runs. Views over these tables are checked when the cluster has the source.
type sourceSpec struct {
	*run
	spec      source.Spec
	validated bool
}

func (in *reader) readSource(f *File) error {
	spec, err := in.config.Sources.Parse(usertext.PlainJSON([]byte(f.Text)), "")
	if err == nil {
		in.add(&step{
			kind: Source, name: spec.Name, file: f, text: indented(spec.Written()), object: &sourceSpec{run: in.run, spec: spec},
		})
	}
	return err
}

func (s *sourceSpec) show(_ context.Context, at *site) (text string, settled bool, _ error) {
	if s.validated {
		return indented(s.spec.Written()), true, nil
	}
	status, err := at.sources.Get(s.spec.Name)
	if fault.KindOf(err) == fault.NotFound {
		return "", true, nil
	}
	return indented(status.Spec), true, err
}

func (s *sourceSpec) apply(ctx context.Context, at *site) (result queries.Redefined, err error) {
	if at.Guard != nil {
		if err := at.Guard.Check(statements.Administer, s.spec.Connection+"."); err != nil {
			return result, err
		}
	}
	if at.trial == nil {
		_, err = at.sources.Put(ctx, s.spec, false)
		return result, err
	}
	accepted, err := at.sources.Validate(ctx, s.spec)
	if err == nil {
		err = s.checkRemoved(at, accepted.Topics)
	}
	if err != nil {
		return result, err
	}
	for _, w := range accepted.Warnings {
		result.Warnings = append(result.Warnings, w.Message)
	}
	for _, topic := range accepted.Topics {
		s.later[sqltext.LastWord(topic)] = true
	}
	s.validated = true
	return result, nil
}

// checkRemoved checks the tables that the source has, and will no longer have.
func (s *sourceSpec) checkRemoved(at *site, kept []string) error {
	status, _ := at.sources.Get(s.spec.Name) // a new source has no tables
	for _, table := range status.Tables {
		if slices.Contains(kept, table.Topic) {
			continue
		}
		if !s.AllowLoss {
			return errLoss("source %q would no longer follow table %s, and topic %q would be deleted", s.spec.Name, table.Name,
				table.Topic)
		}
		if readers, err := at.queries.TopicReaders([]string{table.Topic}); readers != nil || err != nil {
			return cmp.Or(err, fmt.Errorf("source %q cannot give up table %s, because a query reads it", s.spec.Name, table.Name))
		}
	}
	return nil
}
