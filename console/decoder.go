package console

import (
	"log/slog"
	"net/http"

	"kaas/console/records"
	"kaas/registry"
	"kaas/registry/rest"
	"kaas/registry/serde"
)

// registryAs returns the built-in registry as a caller sees it over REST.
func registryAs(s *registry.Service, logger *slog.Logger, caller registry.Caller) (*serde.Registry, error) {
	identify := func(http.ResponseWriter, *http.Request) (registry.Caller, bool) { return caller, true }
	return serde.InProcess(rest.New(rest.Options{Service: s, Logger: logger, Identify: identify}))
}

// decoderFor uses the built-in registry unless another is configured. All callers share its compiled
// schemas, so the decoder also asks it whether this caller may read each of them.
func (c *Console) decoderFor(caller Caller) (records.Decoder, error) {
	decoder := records.Decoder{Registry: c.Registry, MaxBytes: c.memory.decodeBytes}
	if c.Registry != nil || c.Schemas == nil {
		return decoder, nil
	}
	shared, err := c.builtIn()
	if err != nil {
		return decoder, err
	}
	own, err := registryAs(c.Schemas, c.Logger, caller.registryCaller())
	decoder.Registry, decoder.Viewer = shared, serde.NewViewer(own)
	return decoder, err
}

func (c *Console) openBuiltIn() (*serde.Registry, error) {
	shared, err := registryAs(c.Schemas, c.Logger, registry.Caller{Trusted: true})
	if err == nil {
		shared.RunInBroker(&c.Memory, c.Logger)
	}
	return shared, err
}
