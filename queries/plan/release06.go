package plan

// Lack06 names a feature of the plan that release 0.6 does not have; "" if that release can run the plan.
func (p *Plan) Lack06() string {
	return ""
}
