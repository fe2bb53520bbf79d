package sharefetch

import (
	"errors"
	"testing"

	"kaas/internal/base/schematopic"
	"kaas/meta/config"
)

func TestSchemaTopicTakesNoDeadLetters(t *testing.T) {
	t.Parallel()
	var s Server
	s.Config = config.DefaultBroker()
	schematopic.SetListeners(s.Config, []string{"http://:8081"})
	if _, err := s.deadLetterTopic(t.Context(), schematopic.Name); !errors.Is(err, schematopic.ErrOwned) {
		t.Errorf("got %v", err)
	}
}
