package strimzi

import (
	"strings"
	"testing"
)

func TestACLHosts(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]struct{ errors, warnings int }{
		"192.0.2.0/24": {0, 0}, "0:0:0:0:0:0:0:1": {0, 0}, "app.example": {0, 1}, "192.0.2.0/33": {1, 0},
	} {
		result, findings, err := convert(user("{authentication: {type: tls-external}, authorization: {type: simple, "+
			"acls: [{resource: {type: cluster}, operation: All, type: deny, host: '"+host+"'}]}}"), Options{})
		named := strings.Contains(findings, host)
		if result.Count(Error) != want.errors || result.Count(Warning) != want.warnings ||
			named != (want.errors+want.warnings > 0) {
			t.Errorf("%s: %v\n%s", host, err, findings)
		}
	}
}
