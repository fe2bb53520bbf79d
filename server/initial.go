package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/config"
)

// environmentAnnotation marks a KafkaUser whose password follows KAFKA_CLIENT_PASSWORDS.
const environmentAnnotation = "kaas.io/from-environment"

// createInitial creates the users and topics that the environment asks for. It runs before the
// listeners open, so that auto-creation cannot make a topic with other settings first.
func (s *Server) createInitial(ctx context.Context) error {
	for _, user := range s.config.InitialUsers {
		if err := s.ensureUser(ctx, user); err != nil {
			return fmt.Errorf("KAFKA_CLIENT_USERS: user %q: %w", user.Name, err)
		}
	}
	for _, topic := range s.config.InitialTopics {
		switch err := s.ensureTopic(ctx, topic); {
		case err == nil:
		case ctx.Err() != nil, errors.Is(err, meta.ErrInvalid):
			return fmt.Errorf("KAFKA_CREATE_TOPICS: %w", err)
		default:
			// A full disk must not keep the topics that exist from being read.
			s.logger.Error("a topic of KAFKA_CREATE_TOPICS was not created; the next start tries again",
				slog.String("topic", topic.Name), slog.Any("error", err))
		}
	}
	return nil
}

// ensureTopic leaves a topic that has a resource as it is, even if that resource is not accepted.
func (s *Server) ensureTopic(ctx context.Context, topic config.InitialTopic) error {
	if s.images.Load().Topic(topic.Name) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, limits.InitialResourceTimeout)
	defer cancel()
	if _, err := s.resources.Get(ctx, meta.KindTopic, meta.TopicResourceName(topic.Name)); !errors.Is(err, meta.ErrNotFound) {
		return err
	}
	return s.broker.TopicCreator.EnsureTopic(ctx, topic.Name, topic.Partitions, topic.Config)
}

// ensureUser gives a user a KafkaUser resource with the SCRAM keys of its password, and returns
// when the user can log in. A resource that somebody else declared is left as it is.
func (s *Server) ensureUser(ctx context.Context, wanted config.InitialUser) error {
	ctx, cancel := context.WithTimeout(ctx, limits.InitialResourceTimeout)
	defer cancel()
	for {
		user, err := s.writeUser(ctx, wanted)
		switch {
		case errors.Is(err, meta.ErrConflict) && ctx.Err() == nil:
			continue // the reconciler wrote the status meanwhile
		case err != nil || user == nil:
			return err
		}
		return s.users.Await(ctx, user.(*meta.KafkaUser))
	}
}

// writeUser returns the resource that it wrote, or nil if there was nothing to write.
func (s *Server) writeUser(ctx context.Context, wanted config.InitialUser) (meta.Object, error) {
	user, err := s.userResource(ctx, wanted.Name)
	if err != nil {
		return nil, err
	}
	write := s.resources.Update
	if user == nil {
		write = s.resources.Create
		user = &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
		user.Metadata.Name = meta.UserResourceName(wanted.Name)
		user.Metadata.Annotations = map[string]string{environmentAnnotation: "true"}
		if user.Metadata.Name != wanted.Name {
			user.Spec.UserName = wanted.Name
		}
	} else if keys, ok := user.Spec.Authentication["scram"].(map[string]any); ok && auth.ScramKeysFit(keys, wanted.Password) {
		return nil, nil
	} else if user.Metadata.Annotations[environmentAnnotation] != "true" {
		s.logger.Warn("the password in KAFKA_CLIENT_PASSWORDS has no effect: the user is defined by a KafkaUser resource",
			slog.String("user", wanted.Name), slog.String("resource", user.Metadata.Name))
		return nil, nil
	}
	keys, err := auth.NewScramKeys(wanted.Password)
	if err != nil {
		return nil, err
	}
	user.Spec.Authentication = map[string]any{"type": "scram-sha-512", "scram": keys}
	return write(ctx, user)
}

// userResource returns a copy of the resource that holds for a user, or nil.
func (s *Server) userResource(ctx context.Context, name string) (*meta.KafkaUser, error) {
	objects, _, err := s.resources.List(ctx, meta.KindUser)
	if err != nil {
		return nil, err
	}
	var oldest *meta.KafkaUser
	for _, object := range objects {
		if user := object.(*meta.KafkaUser); user.KafkaName() == name && (oldest == nil || meta.CompareAge(user, oldest) < 0) {
			oldest = user.Clone().(*meta.KafkaUser)
		}
	}
	return oldest, nil
}
