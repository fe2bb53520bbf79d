package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/meta"
)

// keepsSchemas reports whether a topic is that of the built-in schema registry.
func (a *Admin) keepsSchemas(topic string) bool {
	return a.Config.IsSchemasTopic(topic)
}

func refuseForSchemas(change string) *failure {
	return fail(kerr.PolicyViolation, "%v, and cannot %s while that is on", meta.ErrSchemasTopic, change)
}
