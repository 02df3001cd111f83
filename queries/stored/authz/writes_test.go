package authz

import (
	"strings"
	"testing"

	"leat/connectors"
	"leat/queries/stored/catalogue"
)

func TestCreatorWarnings(t *testing.T) {
	t.Parallel()
	shop := []string{"shop."}
	for _, c := range []struct {
		name, connection string
		prefixes         []string
		claim            *catalogue.Claim
		want             string // "" = no warning
	}{
		{"shop.q", "shop", shop, &catalogue.Claim{}, ""},
		{"q", "shop", shop, &catalogue.Claim{Foreign: true}, ""},
		{"hr.q", "hr", nil, &catalogue.Claim{}, ""},
		{"hr.q", "hr", nil, nil, ""},
		{"hr.q", "shop", shop, &catalogue.Claim{}, ""}, // an administrator has renamed it
		{"hr.q", "shop", shop, &catalogue.Claim{Foreign: true}, "its name"},
		{"hr.q", "shop", shop, nil, "its name"},
		{"shop.q", "hr", shop, &catalogue.Claim{}, `connection "hr"`},
		{"shop.q", "shops", shop, nil, `connection "shops"`},
	} {
		spec := `{"name":"` + c.name + `","source":{"topic":"shop.in"},"sink":{"postgres":"` + c.connection + `","table":"t"}}`
		got := CreatorWarnings(catalogue.Parse(catalogue.Entry{
			Name: c.name, Claim: c.claim, Version: catalogue.Version{Spec: []byte(spec), SchemasOf: c.prefixes},
		}, connectors.SinkKinds()))
		if c.want == "" && got != nil || c.want != "" && (len(got) != 1 || !strings.Contains(got[0], c.want)) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
