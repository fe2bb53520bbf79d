package registry

import (
	"context"
	"unicode/utf8"

	"kaas/auth"
	"kaas/registry/state"
)

// deleteIn authorizes, submits and audits the deletion of a subject or of one of its versions.
func (s *Service) deleteIn(ctx context.Context, c Caller, change state.Change) (result state.Result, err error) {
	defer func() {
		entry := Change{Caller: c, Action: string(change.Action), Subject: change.Subject, Version: change.Version}
		if err == nil {
			entry.Version, entry.ID = result.Version, result.ID
		}
		if change.Permanent {
			entry.Detail = "permanent"
		}
		s.audit(entry, err)
	}()
	var image *state.Image
	if image, change.Subject, err = s.currentFor(ctx, c, auth.OperationDelete, change.Subject); err != nil {
		return result, err
	}
	// JSON would turn such a name into that of another subject.
	if !utf8.ValidString(change.Subject) {
		return result, checkScope(change.Subject)
	}
	if err := s.ownerOf(change.Subject).checkDeletion(image, change); err != nil {
		return result, err
	}
	return s.submit(ctx, change)
}

// DeleteVersion returns the number of the version. Only one that is soft-deleted can be deleted
// permanently. The subject's settings go when its last version is deleted permanently.
func (s *Service) DeleteVersion(
	ctx context.Context, c Caller, subject string, number int32, permanent bool,
) (int32, error) {
	change := state.Change{Action: state.DeleteVersion, Subject: subject, Version: number, Permanent: permanent}
	result, err := s.deleteIn(ctx, c, change)
	return result.Version, err
}

// DeleteSubject is DeleteVersion for all versions.
func (s *Service) DeleteSubject(ctx context.Context, c Caller, subject string, permanent bool) ([]int32, error) {
	change := state.Change{Action: state.DeleteSubject, Subject: subject, Permanent: permanent}
	result, err := s.deleteIn(ctx, c, change)
	return result.Versions, err
}

// DeleteContext takes a context that has no subjects out of the list.
func (s *Service) DeleteContext(ctx context.Context, c Caller, context string) error {
	change := state.Change{Action: state.DeleteContext, Subject: state.Join(state.ParseContext(context), "")}
	_, err := s.alter(ctx, c, change, "", nil)
	return err
}

// AcceptLosses lets registrations go on after records were lost, with a gap in the ids.
func (s *Service) AcceptLosses(ctx context.Context, c Caller) error {
	_, err := s.alter(ctx, c, state.Change{Action: state.AcceptLosses}, "", nil)
	return err
}
