package broker

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth/sasl"
	"kaas/codec"
	"kaas/internal/bufpool"
)

// SaslAuthenticate (key 36), v0 to v2: one token of the mechanism and its answer.
//
//	v1  how long the connection stays authenticated (KIP-368)
//	v2  flexible
//
// A failure is 58 with one text whatever was wrong, after
// connection.failed.authentication.delay.ms, and the connection closes. When
// nothing is to be authenticated: 34.
func (b *Broker) saslAuthenticateAPI() codec.API {
	return codec.API{Key: sasl.AuthenticateKey, Name: "SaslAuthenticate", MinVersion: 0, MaxVersion: 2, Class: codec.Inline,
		EstimateBytes: codec.SmallEstimate, Handle: codec.Decoded(b.saslAuthenticate), Note: "re-authentication by connections.max.reauth.ms"}
}

func (b *Broker) saslAuthenticate(r *codec.Request, request *kmsg.SASLAuthenticateRequest) {
	state := connectionOf(r)
	response := request.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	response.SASLAuthBytes = []byte{} // not nullable
	if !state.sasl.MayAuthenticate() {
		response.ErrorCode = kerr.IllegalSaslState.Code
		response.ErrorMessage = kmsg.StringPtr("SaslAuthenticate request received after successful authentication")
		r.Respond(response)
		return
	}
	b.loginStep(state, request.SASLAuthBytes, r.ReceivedAt, func(result sasl.Result) {
		switch {
		case errors.Is(result.Err, sasl.ErrBusy):
			r.Fail(result.Err)
			return
		case result.Err != nil:
			response.ErrorCode, response.ErrorMessage = kerr.SaslAuthenticationFailed.Code, &result.Message
		default:
			response.SASLAuthBytes = append(response.SASLAuthBytes, result.Answer...)
			response.SessionLifetimeMillis = result.LifetimeMs
		}
		r.Respond(response)
	})
}

// saslToken handles a frame without a request header, which a client sends after a
// SaslHandshake v0. It owns the frame.
func (b *Broker) saslToken(state *connection, frame *bufpool.Buf, now time.Time) {
	defer frame.Release()
	slot := state.conn.Reserve()
	b.loginStep(state, frame.B, now, func(result sasl.Result) {
		if result.Err != nil {
			slot.Drop() // there is no way to tell why
			return
		}
		const lengthBytes = 4
		reply := bufpool.Get(lengthBytes + len(result.Answer))
		copy(reply.B[lengthBytes:], result.Answer)
		slot.Bytes(reply)
		slot.Done()
	})
}
