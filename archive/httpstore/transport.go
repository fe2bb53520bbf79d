package httpstore

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"kaas/auth/expiry"
)

const (
	// dialTime bounds the opening of a connection.
	dialTime = 5 * time.Second
	// idleConnections covers all uploads and downloads that run at once.
	idleConnections = 64
)

// ConfigureTransport makes a transport end the requests that stall.
func (l Limits) ConfigureTransport(t *http.Transport) {
	t.DisableCompression = true
	t.MaxIdleConnsPerHost, t.IdleConnTimeout = idleConnections, l.StallTime*3/4
	t.ForceAttemptHTTP2, t.Protocols = false, new(http.Protocols)
	t.Protocols.SetHTTP1(true) // with one request on a connection, a silent connection is a stalled request
	if t.TLSClientConfig == nil {
		t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	t.TLSClientConfig.VerifyConnection = expiry.NoteConnection
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := (&net.Dialer{Timeout: dialTime}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &stallConn{c, l.StallTime}, nil
	}
}

// stallConn fails when neither direction has made progress for a while.
type stallConn struct {
	net.Conn
	stallTime time.Duration
}

func (c *stallConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c *stallConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}
