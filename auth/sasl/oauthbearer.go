package sasl

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"kaas/auth/scram"
	"kaas/internal/limits"
)

// TokenValidator checks bearer tokens.
type TokenValidator interface {
	// Prepare fetches what is needed to check the token. It may wait for the network.
	Prepare(ctx context.Context, token string)
	// Validate returns whose token it is, and until when it is valid. It does not wait. Its error
	// is logged, so it must not contain the token.
	Validate(token string, now time.Time) (user string, expires time.Time, err error)
}

// Bearer is the OAUTHBEARER mechanism (RFC 7628) of one listener.
type Bearer struct {
	validator TokenValidator
	queue     *verifications
}

// NewBearer returns the mechanism that accepts the tokens which validator does.
func NewBearer(validator TokenValidator) *Bearer {
	return &Bearer{validator, newVerifications(limits.PendingTokens)}
}

// invalidToken is the error challenge of RFC 7628, section 3.2.2.
const invalidToken = `{"status":"invalid_token"}`

func (b *Bearer) step(message []byte) outcome {
	as, token, err := parseBearerMessage(string(message))
	if err != nil {
		return outcome{err: fmt.Errorf("OAUTHBEARER: %w", err)}
	}
	return outcome{queue: b.queue, verify: func(ctx context.Context, now time.Time) outcome {
		b.validator.Prepare(ctx, token) // without a turn, so that a slow endpoint delays nobody else
		release, err := b.queue.acquire(ctx)
		if err != nil {
			return outcome{err: err}
		}
		defer release()
		user, expires, err := b.validator.Validate(token, now)
		if err != nil {
			return outcome{answer: []byte(invalidToken), next: refusedToken{fmt.Errorf("OAUTHBEARER: %w", err)}}
		}
		if as != "" && as != user {
			return outcome{err: fmt.Errorf("OAUTHBEARER: %.100q asks to act as another user", user)}
		}
		return outcome{user: user, expires: expires}
	}}
}

// refusedToken waits for the client to acknowledge the error challenge. Any message ends the login.
type refusedToken struct{ cause error }

func (e refusedToken) step([]byte) outcome { return outcome{err: e.cause} }

// parseBearerMessage reads gs2-header ^A *(key "=" value ^A) ^A. Extensions (KIP-342) are ignored.
func parseBearerMessage(message string) (authorizationID, token string, err error) {
	header, pairs, _ := strings.Cut(message, "\x01")
	binding, rest, _ := strings.Cut(header, ",")
	as, closed := strings.CutSuffix(rest, ",")
	pairs, ended := strings.CutSuffix(pairs, "\x01\x01")
	if binding != "n" && binding != "y" || !closed || !ended {
		return "", "", errors.New("the message does not have the form of RFC 7628")
	}
	if as != "" {
		name, isAttribute := strings.CutPrefix(as, "a=")
		var wellFormed bool
		if authorizationID, wellFormed = scram.DecodeName(name); !isAttribute || !wellFormed && name != "" {
			return "", "", errors.New("the message has a malformed authorization id")
		}
	}
	for pair := range strings.SplitSeq(pairs, "\x01") {
		if value, isAuth := strings.CutPrefix(pair, "auth="); isAuth {
			scheme, credentials, _ := strings.Cut(value, " ")
			if token = strings.TrimSpace(credentials); token != "" && strings.EqualFold(scheme, "Bearer") {
				return authorizationID, token, nil
			}
		}
	}
	return "", "", errors.New("the message has no bearer token")
}
