package change

import (
	"cmp"
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/internal/usertext"
	"leat/log/bus"
	"leat/queries/spec"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// unmasked returns the spec in body with the stored values in place of its masks, see spec.Unmasked. They come from the
// query that the spec names, if the caller has access to it. Each method that takes a spec calls it first, so that no
// mask is compared or stored.
func (s *Service) unmasked(ctx context.Context, body []byte) ([]byte, error) {
	if !spec.HasMask(body) {
		return body, nil
	}
	if err := s.topics.Barrier(ctx, bus.MetaShard); err != nil {
		return nil, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	var stored [][]byte
	if _, root := spec.NewReader(usertext.PlainJSON(body)); root.Member("name") != nil {
		q, err := s.catalogue.Find(root.Member("name").Value.Str)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return nil, err
		}
		if err == nil && authz.CheckQuery(ctx, q) == nil {
			for _, v := range []*catalogue.Query{newest(q), q} {
				stored = append(stored, []byte(cmp.Or(v.Text, string(v.Spec))))
			}
		}
	}
	body, problems := spec.Unmasked(body, stored...)
	if len(problems) > 0 {
		return nil, problems.Fault()
	}
	return body, nil
}
