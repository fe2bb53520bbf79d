package sasl

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"kaas/auth/scram"
	"kaas/internal/limits"
	"kaas/meta/jaas"
)

const plainLoginModule = "org.apache.kafka.common.security.plain.PlainLoginModule"

// PlainUsers are the users that a listener's sasl.jaas.config lists. Immutable.
type PlainUsers struct {
	// digests of the passwords have one length, so comparing them takes constant time.
	digests map[string][sha256.Size]byte
}

// ParsePlainUsers reads the user_NAME options of a PlainLoginModule. An empty text has no users.
func ParsePlainUsers(jaasConfig string) (*PlainUsers, error) {
	users := &PlainUsers{digests: map[string][sha256.Size]byte{}}
	if strings.TrimSpace(jaasConfig) == "" {
		return users, nil
	}
	entry, err := jaas.Parse(jaasConfig)
	if err != nil {
		return nil, err
	}
	if entry.Module != plainLoginModule {
		return nil, errors.New("the login module of PLAIN must be " + plainLoginModule)
	}
	for option, password := range entry.Options {
		if name, isUser := strings.CutPrefix(option, "user_"); isUser {
			users.digests[name] = sha256.Sum256([]byte(password))
		}
	}
	return users, nil
}

// CheckJAAS reports what is wrong with a mechanism's sasl.jaas.config. An empty one is valid.
func CheckJAAS(mechanism, text string) (err error) {
	if mechanism == MechanismPlain {
		_, err = ParsePlainUsers(text)
	} else {
		_, err = jaas.Parse(text)
	}
	return err
}

func (u *PlainUsers) match(user, password string) bool {
	if u == nil {
		return false
	}
	want, known := u.digests[user]
	have := sha256.Sum256([]byte(password))
	return subtle.ConstantTimeCompare(have[:], want[:]) == 1 && known
}

// passwordChecks is shared by all listeners, because they share the processors.
var passwordChecks = newVerifications(limits.PendingPasswords)

// plainExchange is RFC 4616: one message, [authzid] NUL authcid NUL passwd.
type plainExchange struct{ *Mechanisms }

func (e plainExchange) step(message []byte) outcome {
	parts := strings.SplitN(string(message), "\x00", 4)
	if len(parts) != 3 || parts[1] == "" || parts[2] == "" || !utf8.Valid(message) {
		return outcome{err: errors.New("PLAIN: the message must hold a user name and a password")}
	}
	as, user, password := parts[0], parts[1], parts[2]
	if as != "" && as != user {
		return outcome{err: fmt.Errorf("PLAIN: %.100q asks to act as another user", user)}
	}
	if e.PlainUsers.match(user, password) {
		return outcome{user: user}
	}
	// Every failure costs one key derivation, so its duration does not tell who exists.
	return outcome{queue: passwordChecks, verify: func(ctx context.Context, _ time.Time) outcome {
		release, err := passwordChecks.acquire(ctx)
		if err != nil {
			return outcome{err: err}
		}
		defer release()
		if !scram.CheckPassword(e.Directory, user, password) {
			return outcome{err: fmt.Errorf("PLAIN: user %.100q is unknown or gave a wrong password", user)}
		}
		return outcome{user: user}
	}}
}
