package jsonschema

import (
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

func TestCheckerHasTheReferences(t *testing.T) {
	t.Parallel()
	references := []format.Reference{{Name: "id.json", Text: `{"type":"integer"}`}}
	parsed, err := Parse(format.Input{Text: `{"items":{"$ref":"id.json"}}`, References: references})
	testutil.Must(t, err)
	checker, err := parsed.(*schema).Checker()
	testutil.Must(t, err)
	for record, fits := range map[string]bool{`[1]`: true, `["a"]`: false} {
		recordType, value, err := checker.Select([]byte(record))
		testutil.Must(t, err)
		if _, err := recordType.Check(value, format.CheckSteps(len(value))); (err == nil) != fits {
			t.Errorf("%s: %v", record, err)
		}
	}
}
