package registry

import (
	"context"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/registry/state"
)

// leaderPatience is how long a request for something known waits for the leader before this
// broker's image answers it.
const leaderPatience = 500 * time.Millisecond

// image may be behind the log.
func (s *Service) image() *state.Image {
	image := s.options.Log.Image()
	s.memory.countImage(image)
	return image
}

// current returns an image with all that was acknowledged before the call.
func (s *Service) current(ctx context.Context) (*state.Image, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()
	image, err := s.options.Log.CatchUp(ctx)
	if err != nil {
		return nil, unavailable(err)
	}
	s.image()
	return image, nil
}

// CountMemory brings the memory share up to date with the image. Every request does so too. It also
// shrinks the caches, if other shares have taken the memory that they have borrowed.
func (s *Service) CountMemory() {
	s.image()
	s.cache.reclaim()
	s.checkers.reclaim()
}

// readKnown is for what serializers need during a failover, and what a deletion can change. It
// reads the current image if the leader answers soon, so that a deletion through another broker is
// seen. Otherwise a success from this broker's image is good enough, but a refusal is not.
func readKnown[T any](ctx context.Context, s *Service, read func(*state.Image) (T, error)) (T, error) {
	soon, cancel := context.WithTimeout(ctx, leaderPatience)
	image, err := s.current(soon)
	cancel()
	if err == nil {
		return read(image)
	}
	return readLocalFirst(ctx, s, read)
}

// readLocalFirst asks the leader only if this broker's image gives a refusal.
func readLocalFirst[T any](ctx context.Context, s *Service, read func(*state.Image) (T, error)) (T, error) {
	if value, err := read(s.image()); err == nil {
		return value, nil
	}
	image, err := s.current(ctx)
	if err != nil {
		var none T
		return none, err
	}
	return read(image)
}

// submit has the leader decide a change, in as many parts as it needs.
func (s *Service) submit(ctx context.Context, change state.Change) (state.Result, error) {
	defer s.image()
	encoded := change.Encode()
	var versions []int32
	for {
		result, err := s.submitPart(ctx, encoded)
		if err != nil {
			return state.Result{}, err
		}
		versions = append(versions, result.Versions...)
		if !result.More {
			result.Versions = versions
			return result, nil
		}
	}
}

func (s *Service) submitPart(ctx context.Context, change []byte) (state.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()
	answer, err := s.options.Log.Submit(ctx, change)
	if err != nil {
		return state.Result{}, unavailable(err)
	}
	result, err := state.DecodeResult(answer)
	if err != nil {
		return result, refuse(state.CodeForwarding, "The answer of the leader of %s is unreadable: %v.", meta.SchemasTopic, err)
	}
	return result, refused(result.Refusal)
}

func (s *Service) audit(change Change, err error) {
	if s.options.Audit != nil {
		change.Err = err
		change.Subject = change.Subject[:min(len(change.Subject), limits.RegistrySubjectBytes)]
		s.options.Audit(change)
	}
}
