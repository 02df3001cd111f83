package doctor

import (
	"slices"

	"leat/api"
)

// checkLinks reports the broken links between live members.
func checkLinks(links []api.BrokenLink) (found []Finding) {
	for _, link := range links {
		found = append(found, Finding{"link", statusWarn, link.String(),
			"check the routes and firewalls between their raft ports; leaders avoid both nodes until the link is steady"})
	}
	return found
}

// hasLinkDown reports whether a link between two of the nodes is down.
func hasLinkDown(links []api.BrokenLink, nodes []string) bool {
	return slices.ContainsFunc(links, func(l api.BrokenLink) bool {
		return l.Down && slices.Contains(nodes, l.From) && slices.Contains(nodes, l.To)
	})
}
