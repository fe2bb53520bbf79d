// Command roots gives make deadcode the entry points that no other program has: the public API of
// kaastest, and the generator of the reference. It is analyzed and never run.
package main

import (
	"kaas/internal/testkit/docs"
	"kaas/kaastest"
)

func main() {
	broker := kaastest.Start(nil,
		kaastest.WithConfig("", ""),
		kaastest.WithTopic("", 0),
		kaastest.WithUser("", ""),
		kaastest.WithSchemaRegistry(),
	)
	broker.Address()
	broker.SchemaRegistryURL()
	broker.Restart()
	broker.Close()
	kaastest.New()

	docs.Configuration()
	docs.Resources()
}
