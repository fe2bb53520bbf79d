package config

import (
	"fmt"

	"kaas/meta"
)

// CheckInitialTopics finds bad names in KAFKA_CREATE_TOPICS before anything is written.
func CheckInitialTopics(topics []InitialTopic) error {
	for _, topic := range topics {
		if err := meta.ValidateTopicName(topic.Name); err != nil {
			return fmt.Errorf("KAFKA_CREATE_TOPICS: %w", err)
		}
		if meta.IsInternalTopicName(topic.Name) {
			return fmt.Errorf("KAFKA_CREATE_TOPICS: the broker creates %s itself, with its own configuration; remove the entry", topic.Name)
		}
	}
	return nil
}
