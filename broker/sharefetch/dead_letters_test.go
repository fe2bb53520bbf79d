package sharefetch

import (
	"errors"
	"testing"

	"kaas/meta"
	"kaas/meta/config"
)

func TestSchemaTopicTakesNoDeadLetters(t *testing.T) {
	t.Parallel()
	var s Server
	s.Config = config.DefaultBroker()
	s.Config.SetRegistryListeners([]string{"http://:8081"})
	if _, err := s.deadLetterTopic(t.Context(), meta.SchemasTopic); !errors.Is(err, meta.ErrSchemasTopic) {
		t.Errorf("got %v", err)
	}
}
