package plan

import "slices"

// StateExpires reports whether the watermark releases all of the state, so that no record affects it for ever.
func (p *Plan) StateExpires() bool {
	lasts := func(s *stage) bool {
		ranksForEver := s.ranked != nil && s.Window == nil && s.rankedWindow() == nil
		return s.Window != nil && s.Window.Running || len(s.overs) > 0 || s.pattern != nil || ranksForEver
	}
	isTable := func(s Source) bool { return s.isTable }
	return !p.Retracts() && !slices.ContainsFunc(p.Sources, isTable) && !slices.ContainsFunc(p.stages, lasts)
}

// Retracts reports whether a step evaluates its expressions again for a stored row, to undo what that row has added.
func (p *Plan) Retracts() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.rows.OverTables() })
}

// GroupKeys returns the expressions by which the stages group their rows, apart from plain fields.
func (p *Plan) GroupKeys() (texts []string) {
	for _, s := range p.stages {
		for i := 0; s.groups != nil && i < len(s.groups.keys); i++ {
			if text := s.groups.keys[i].Text; text != "" {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

// CheckState returns an error unless each stateful operator of the plan can continue one of Names.StatefulNodes.
func (p *Plan) CheckState() error {
	_, err := p.statefulNodes()
	return err
}
