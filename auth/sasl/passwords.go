package sasl

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"kaas/auth/scram"
)

// Logins of Kafka users to the console. One password is verified at a time.
const (
	// httpPasswordPauses is the pause after a wrong password, as a multiple of the time that it took
	// to verify. Wrong passwords thus get a quarter of one processor.
	httpPasswordPauses = 3
	// httpPasswordLanes is the number of queues that take turns. A hash of the client's address chooses one.
	httpPasswordLanes = 64
	// httpVerifiedPasswords is the number of right passwords that need no second key derivation.
	httpVerifiedPasswords = 1024
)

// Passwords verifies passwords for a protocol that sends one with every request, as HTTP does.
// It accepts what PLAIN accepts, but has its own queue, so that it never delays a listener's logins.
type Passwords struct {
	directory scram.Directory
	secret    *scram.Secret
	seed      maphash.Seed
	// A check waits in its host's lane and then for the turn, so one host cannot fill the queue.
	lanes [httpPasswordLanes]chan struct{}
	turn  chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	verified map[verifiedPassword]bool
}

// verifiedPassword includes the user's credentials, so it stops matching when they are replaced.
type verifiedPassword struct {
	credentials
	digest [sha256.Size]byte
}

// credentials is a directory of one user at one time.
type credentials struct{ sha512, sha256 *scram.Credential }

func (c credentials) Credential(string) *scram.Credential       { return c.sha512 }
func (c credentials) CredentialSHA256(string) *scram.Credential { return c.sha256 }

// NewPasswords returns a verifier for the users of a directory.
func NewPasswords(directory scram.Directory) *Passwords {
	p := &Passwords{
		directory: directory, secret: scram.NewSecret(), seed: maphash.MakeSeed(),
		turn: make(chan struct{}, 1), verified: map[verifiedPassword]bool{},
	}
	for i := range p.lanes {
		p.lanes[i] = make(chan struct{}, 1)
	}
	return p
}

// Check returns nil if the password is right for the directory or one of the lists. It returns
// ErrBusy if ctx ends before the password is tried.
func (p *Passwords) Check(ctx context.Context, host, user, password string, lists []*PlainUsers) error {
	if user == "" || password == "" {
		return errors.New("the user name or the password is empty")
	}
	if slices.ContainsFunc(lists, func(list *PlainUsers) bool { return list.match(user, password) }) {
		return nil
	}
	stored := credentials{sha512: p.directory.Credential(user), sha256: p.directory.CredentialSHA256(user)}
	key := verifiedPassword{stored, sha256.Sum256(slices.Concat(p.secret[:], []byte(password)))}
	if p.isVerified(key) {
		return nil
	}
	for _, queue := range []chan struct{}{p.lanes[maphash.String(p.seed, host)%httpPasswordLanes], p.turn} {
		select {
		case queue <- struct{}{}:
			defer func() { <-queue }()
		case <-ctx.Done():
			return ErrBusy
		}
	}
	if p.isVerified(key) {
		return nil // by a request that was ahead in the queue
	}
	began := time.Now()
	if !scram.CheckPassword(key.credentials, user, password) {
		// The pause ignores ctx, or a client could skip it by hanging up.
		time.Sleep(httpPasswordPauses * time.Since(began))
		return fmt.Errorf("user %.100q is unknown or gave a wrong password", user)
	}
	p.remember(key)
	return nil
}

func (p *Passwords) isVerified(key verifiedPassword) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.verified[key]
}

func (p *Passwords) remember(key verifiedPassword) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.verified) >= httpVerifiedPasswords {
		clear(p.verified)
	}
	p.verified[key] = true
}
