package queries

import (
	"leat/api/access"
	"leat/api/transport"
	"leat/codecs"
	"leat/queries/engine/monitor"
)

// caveats returns the caveats about the rows of a query. They name another query only if grants cover that. It has to
// be called after the rows have been read, so that rows which lack something are never called complete.
func (h *Handler) caveats(grants access.Grants, query string) []monitor.Caveat {
	list := h.queries.Snapshots.Caveats(query)
	for i, c := range list {
		if c.Query != query && h.coversWith(c.Query, ViewScopes)(grants) != nil {
			list[i].Message = "a view that this one reads " + c.What
		}
	}
	return list
}

// warnings returns the messages of caveats.
func (h *Handler) warnings(req *transport.Request, query string) []string {
	return monitor.Messages(h.caveats(req.Grants, query))
}

// newWarnings returns a function for a stream, which returns each warning once.
func (h *Handler) newWarnings(req *transport.Request, query string) func() []string {
	var told monitor.Told
	grants := req.Grants // a stream outlives its request
	return func() []string { return told.News(h.caveats(grants, query)) }
}

// appendWarnings appends the field "warnings" to an object that has others, unless there are no warnings.
func appendWarnings(object []byte, warnings []string) []byte {
	if len(warnings) == 0 {
		return object
	}
	text, _ := codecs.MarshalJSON(warnings) // cannot fail
	return append(append(object, `,"warnings":`...), text...)
}
