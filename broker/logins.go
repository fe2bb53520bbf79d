package broker

import (
	"errors"
	"time"

	"kaas/auth"
	"kaas/auth/sasl"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/netio"
)

// beginLogin starts the SASL session of a new connection, or takes its principal from its
// certificate. On the connection's event loop.
func (b *Broker) beginLogin(state *connection) {
	c := state.conn
	if b.Sasl != nil && b.authenticates[c.Listener()] {
		state.sasl = sasl.NewSession(b.Sasl.For(c.Listener()))
		state.sasl.LimitLogin(limits.LoginTimeout, func(err error) {
			b.refused("not authenticated")
			b.logRejection(state.RemoteHost, state.Listener, "", err)
			c.Close(err)
		})
		c.LimitRequest(b.Config.SaslServerMaxReceiveSize)
		return
	}
	if c.TLS() == nil || b.certificateUser == nil {
		return
	}
	user, err := b.certificateUser(c.Listener(), c.TLS())
	if err != nil {
		b.reject(state, err)
		return
	}
	state.Principal = auth.UserPrefix + user
}

// admitPrincipal lets the directory refuse a connection whose principal is known, now or when an ACL changes.
func (b *Broker) admitPrincipal(state *connection) {
	if b.users == nil {
		return
	}
	err := b.users.Admit(state.conn, state.Principal)
	if state.closed.Load() { // frames that had arrived follow OnClose
		b.users.Leave(state.conn)
	}
	if err != nil {
		b.reject(state, err)
	}
}

// reject closes a connection outside of a SASL exchange. On the connection's event loop.
func (b *Broker) reject(state *connection, cause error) {
	state.sasl.Close()
	state.sasl = sasl.Rejected() // frames may arrive before the connection has closed
	b.refused("authentication failed")
	b.logRejection(state.RemoteHost, state.Listener, state.ClientSoftwareName, cause)
	state.conn.Close(cause)
}

func (b *Broker) logRejection(remote, listener, software string, cause error) {
	b.dispatch.rejected.Warn(b.Logger, "authentication failed", "remote", remote, "listener", listener, "software", software, "error", cause)
}

// loginStep passes a SASL message to the session. reply sends the result, from any goroutine; a
// failure is followed by closing the connection. The caller has reserved the reply's slot.
// On the connection's event loop.
func (b *Broker) loginStep(state *connection, message []byte, now time.Time, reply func(sasl.Result)) {
	closing, software := state.conn.Reserve(), state.ClientSoftwareName
	state.sasl.Step(message, now, func(result sasl.Result) {
		switch {
		case result.Err != nil:
			b.authenticationFailed(state, software, closing, result.Err, func() { reply(result) })
			return
		case result.Refusal != nil:
			b.logRejection(state.RemoteHost, state.Listener, software, result.Refusal)
		case result.Done:
			state.meter.LogIn(result.Principal, time.Now())
			state.conn.LimitRequest(0) // before the client can know that it may send more
		}
		reply(result)
		closing.Drop()
	})
}

// authenticated lets the connection in, before its first frame after a login. When it
// authenticates again the principal stays the same, so requests under way on other
// goroutines read it safely.
func (b *Broker) authenticated(state *connection) {
	if principal := state.sasl.Principal(); state.Principal != principal || !state.sasl.Reauthenticated() {
		state.Principal = principal
		b.admitPrincipal(state)
		b.enterQuotas(state)
	}
}

// authenticationFailed calls respond after connection.failed.authentication.delay.ms, and then
// closes the connection through the slot. What the client sends meanwhile is thrown away.
func (b *Broker) authenticationFailed(state *connection, software string, closing *netio.Slot, cause error, respond func()) {
	reason := "authentication failed"
	if errors.Is(cause, sasl.ErrBusy) {
		reason = "worker pool"
	}
	b.refused(reason)
	b.logRejection(state.RemoteHost, state.Listener, software, cause)
	end := func() {
		respond()
		closing.CloseConn(cause)
	}
	delay := clock.FromMillis(b.Config.ConnectionFailedAuthenticationDelayMs)
	if delay <= 0 {
		end()
		return
	}
	state.conn.Mute(delay)
	time.AfterFunc(delay, end)
}
