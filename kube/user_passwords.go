package kube

import (
	"context"
	"slices"

	"kaas/internal/limits"
	"kaas/kube/rules"
	"kaas/meta"
)

// UserPasswords manages passwords for a UserReconciler that must not store keys in the users
// themselves, as in cluster mode. Except for Watch, its methods run on the reconciler's goroutine.
type UserPasswords interface {
	// Watch calls wake whenever Flush has work, until ctx ends. wake does not block.
	Watch(ctx context.Context, wake func())
	// Reconcile makes the password of a valid scram-sha-512 user usable. An error is temporary,
	// and leaves the status as it is.
	Reconcile(ctx context.Context, user *meta.KafkaUser) (PasswordState, error)
	// Prepare does work of Reconcile in advance, with fewer writes for several users. Reconcile
	// repeats and reports what has failed.
	Prepare(ctx context.Context, users []*meta.KafkaUser)
	// FollowFormer puts an edit of the last accepted spec's Secret in force, for a user whose spec
	// is refused or has no password. An error is temporary.
	FollowFormer(ctx context.Context, user *meta.KafkaUser) error
	// Forget reports that the user with this uid was deleted.
	Forget(uid string)
	// Retain reports the uids in a complete list of users.
	Retain(uids map[string]bool)
	// Flush removes the keys of deleted users. It returns the resource names of the users whose
	// Secrets have changed, also with an error.
	Flush(ctx context.Context) (changed []string, err error)
}

// PasswordState is what a user's status says about its password.
type PasswordState struct {
	// Secret holds the password. It is empty if the user has none.
	Secret string
	// Problem is the reason for Ready=False, or empty.
	Problem string
	Message string
	// Retry says that the problem may end without a change that is watched.
	Retry bool
}

// startPasswords must be called before the loop starts. It returns a function that stops the watch.
func (r *UserReconciler) startPasswords() (stop func()) {
	r.flushTask = r.loop.NewTask(r.flushPasswords)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.options.Passwords.Watch(ctx, r.flushTask.Trigger)
	}()
	return func() { cancel(); <-done }
}

func (r *UserReconciler) flushPasswords(ctx context.Context) {
	changed, err := r.options.Passwords.Flush(ctx)
	if err != nil && ctx.Err() == nil {
		r.options.Logger.Warn("cannot update the SCRAM keys of users; retrying", "error", err)
		r.flushTask.Schedule(limits.ReconcileRetry)
	}
	r.reconcileAll(ctx, changed)
}

// passwordBatch is the most users whose keys are stored together. Their status waits for that.
const passwordBatch = 256

func (r *UserReconciler) reconcileAll(ctx context.Context, resources []string) {
	for batch := range slices.Chunk(resources, passwordBatch) {
		r.preparePasswords(ctx, batch)
		for _, resource := range batch {
			if ctx.Err() != nil {
				return
			}
			r.reconcile(ctx, resource)
		}
	}
}

func (r *UserReconciler) preparePasswords(ctx context.Context, resources []string) {
	if r.options.Passwords == nil || len(resources) == 1 {
		return
	}
	var users []*meta.KafkaUser
	for _, resource := range resources {
		user := r.users[resource]
		if !rules.HasPassword(user) {
			continue
		}
		if _, because := r.decide(user); because == nil {
			users = append(users, user)
		}
	}
	r.options.Passwords.Prepare(ctx, users)
}

// delegatePassword is reconcilePassword for UserOptions.Passwords.
func (r *UserReconciler) delegatePassword(ctx context.Context, user *meta.KafkaUser, status *meta.KafkaUserStatus) error {
	state, err := r.options.Passwords.Reconcile(ctx, user)
	if err != nil {
		return err
	}
	status.Secret = state.Secret
	if state.Retry {
		r.retry[user.Metadata.Name] = true
	}
	if state.Problem != "" {
		return &refusal{state.Problem, state.Message}
	}
	status.Conditions = ready("True", "Reconciled", state.Message)
	return nil
}
