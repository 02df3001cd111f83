package input

import "testing"

func TestIndentSpec(t *testing.T) {
	t.Parallel()
	for stored, want := range map[string]string{
		`"a \u003e 1 \u0026\u0026 b \u003c= 2"`: `"a > 1 && b <= 2"`,
		`"\\u003e \\\u003e \u0022"`:             `"\\u003e \\> \u0022"`,
		`{"n":1e400}`:                           "{\n  \"n\": 1e400\n}",
	} {
		if got, err := IndentSpec([]byte(stored)); err != nil || string(got) != want {
			t.Errorf("%s is shown as %s, %v", stored, got, err)
		}
	}
}
