package cli

import (
	"context"
	"errors"
	"io"
	"net"
)

// despiteOutage repeats requests until they reach their brokers, or the timeout has passed. franz-go
// does that for a consumer's fetches, but gives up on other requests after a few refused connections.
func (s *Session) despiteOutage(ctx context.Context, requests func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	for {
		err := requests(ctx)
		unreachable := isA[*net.OpError](err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if !unreachable || !pause(ctx) {
			return err
		}
	}
}
