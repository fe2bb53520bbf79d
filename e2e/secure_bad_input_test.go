//go:build e2e

package e2e

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var goodCredentials = credentials{Mechanism: "SCRAM-SHA-512", User: "scram512", Password: "scram512-secret"}

// TestBadLogins sends what a stranger can send to the TLS and SASL listeners. After each kind, a
// good client must still connect, produce and consume. Only its wait for the slow clients runs in parallel
// with other tests, whose file descriptors and CPU the rest would take.
func TestBadLogins(t *testing.T) {
	if targetIsKafka() {
		t.Skip("the bounds are those of kaas")
	}
	s := startSecureBroker(t, "super.users=User:admin;User:scram512")
	var slow sync.WaitGroup
	defer slow.Wait()
	s.startSlowClients(t, &slow)
	t.Run("certificates", s.badCertificates)
	t.Run("tokens", s.badTokens)
	t.Run("endless SASL exchange", s.endlessExchanges)
	t.Run("half-open TLS", func(t *testing.T) { s.halfOpen(t, "SASL_SSL", nil, s.clientHello(t), unfinishedHello) })
	t.Run("half-open SASL", func(t *testing.T) {
		s.halfOpen(t, "SASL_PLAINTEXT", nil, saslHandshake("SCRAM-SHA-512"), binary.BigEndian.AppendUint32(nil, 60_000))
	})
	t.Run("JWKS hangs", s.hangingJWKS)
	const mostMiB = 512
	peak := peakResidentMiB(t, s.Broker)
	if t.Logf("peak resident memory: %d MiB", peak); peak > mostMiB {
		t.Errorf("the broker used more than %d MiB", mostMiB)
	}
	for _, secret := range []string{"-secret", "eyJ", "PRIVATE KEY"} { // passwords, the start of a JWT, keys
		if log := s.Log(); strings.Contains(log, secret) {
			t.Errorf("the log contains %q", secret)
		}
	}
	t.Parallel()
}

// mustServe checks a new client of a listener.
func (s *secureBroker) mustServe(t *testing.T, listener string) {
	t.Helper()
	topic, lines, begin := fmt.Sprint("good-", time.Now().UnixNano()), bytes.Repeat([]byte("a record\n"), 5000), time.Now()
	_, err := s.superUser.CreateTopic(testContext(t), 1, 1, nil, topic)
	must(t, err)
	consumed, err := s.roundTrip(t, s.login(listener, goodCredentials), topic, lines)
	if err != nil || !bytes.Equal(consumed, lines) {
		t.Fatalf("a good client of %s got %d of %d bytes back: %v", listener, len(consumed), len(lines), err)
	}
	t.Logf("a good client of %s took %v", listener, time.Since(begin).Round(time.Millisecond))
}

// unfinishedHello is a TLS record header and the start of a ClientHello, which announce 16 KiB and 60 KiB.
var unfinishedHello = []byte{22, 3, 1, 0x40, 0, 1, 0, 0xf0, 0, 3, 3}

// clientHello returns the first flight of a TLS handshake.
func (s *secureBroker) clientHello(t *testing.T) []byte {
	near, far := net.Pipe()
	client, done := tls.Client(near, s.tlsConfig(t, "")), make(chan error)
	go func() { done <- client.Handshake() }()
	hello := make([]byte, 16<<10)
	n, err := far.Read(hello)
	must(t, errors.Join(err, far.Close()))
	<-done // It fails, because nobody answers.
	return hello[:n]
}

func requestFrame(request kmsg.Request) []byte {
	return kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)
}

func saslHandshake(mechanism string) []byte {
	return requestFrame(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism})
}

func (s *secureBroker) dial(t *testing.T, listener string) net.Conn {
	t.Helper()
	conn, err := net.DialTimeout("tcp", s.listeners[listener], time.Minute)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	must(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	return conn
}

// startSlowClients opens connections that keep sending but never log in. The broker must close
// them before their deadline of one minute.
func (s *secureBroker) startSlowClients(t *testing.T, running *sync.WaitGroup) {
	for name, c := range map[string]struct {
		conn           net.Conn
		first, trickle []byte
	}{
		"silent before TLS":   {s.dial(t, "SSL"), nil, nil},
		"slow TLS handshake":  {s.dial(t, "SSL"), unfinishedHello, []byte{0}},
		"silent before SASL":  {s.dial(t, "SASL_PLAINTEXT"), nil, nil},
		"silent after TLS":    {tls.Client(s.dial(t, "SASL_SSL"), s.tlsConfig(t, "")), saslHandshake("PLAIN"), nil},
		"slow SASL message":   {s.dial(t, "SASL_PLAINTEXT"), append(saslHandshake("PLAIN"), 0, 0, 16, 0, 0, 36), []byte{0}},
		"endless ApiVersions": {s.dial(t, "SASL_PLAINTEXT"), nil, requestFrame(&kmsg.ApiVersionsRequest{})},
	} {
		_, err := c.conn.Write(c.first)
		must(t, err)
		running.Go(func() {
			for {
				time.Sleep(500 * time.Millisecond)
				if _, err := c.conn.Write(c.trickle); err != nil || c.trickle == nil {
					return
				}
			}
		})
		running.Go(func() {
			defer c.conn.Close()
			begin := time.Now()
			if _, err := io.Copy(io.Discard, c.conn); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: the broker did not close the connection", name)
			}
			t.Logf("%s: ended after %v", name, time.Since(begin).Round(time.Second))
		})
	}
}

func (s *secureBroker) badCertificates(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for name, keystore := range map[string]string{
			"good":    s.ca.issue(t, "admin", time.Hour),
			"expired": s.ca.issue(t, "admin", -time.Hour),
			"foreign": newCertificateAuthority(t).issue(t, "admin", time.Hour),
			"missing": "",
		} {
			config := s.tlsConfig(t, keystore)
			config.MaxVersion = version
			conn, request := tls.Client(s.dial(t, "MTLS"), config), &kmsg.ApiVersionsRequest{}
			_, err := conn.Write(requestFrame(request))
			if err == nil {
				_, err = readAnswer(conn, request)
			}
			if name == "good" && err != nil || name != "good" && !isTLSRefusal(err, version) {
				t.Errorf("%s, %s certificate: %v", tls.VersionName(version), name, err)
			}
		}
	}
	s.mustServe(t, "SASL_SSL")
}

// isTLSRefusal reports whether err is the broker's alert. With TLS 1.3 the client has finished its
// handshake when it is refused, so its request may meet a closed connection instead.
func isTLSRefusal(err error, version uint16) bool {
	if failure, ok := errors.AsType[*net.OpError](err); ok && failure.Op == "remote error" {
		return true
	}
	reset := errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	return version == tls.VersionTLS13 && (reset || errors.Is(err, io.EOF))
}

// authenticate starts a SASL exchange and returns a function that sends its next message.
func (s *secureBroker) authenticate(t *testing.T, mechanism string) func(message string) ([]byte, error) {
	conn := s.dial(t, "SASL_PLAINTEXT")
	_, err := conn.Write(saslHandshake(mechanism))
	must(t, err)
	must(t, kerr.ErrorForCode(receive(t, conn, &kmsg.SASLHandshakeRequest{Version: 1}).(*kmsg.SASLHandshakeResponse).ErrorCode))
	return func(message string) ([]byte, error) {
		request := &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(message)}
		if _, err := conn.Write(requestFrame(request)); err != nil {
			return nil, err
		}
		response, err := readAnswer(conn, request)
		if err != nil {
			return nil, err
		}
		answer := response.(*kmsg.SASLAuthenticateResponse)
		return answer.SASLAuthBytes, kerr.ErrorForCode(answer.ErrorCode)
	}
}

func bearerMessage(token string) string { return "n,,\x01auth=Bearer " + token + "\x01\x01" }

// showToken logs in with a token. By RFC 7628 a refusal is a challenge, which the client acknowledges.
func (s *secureBroker) showToken(t *testing.T, token string) error {
	send := s.authenticate(t, "OAUTHBEARER")
	challenge, err := send(bearerMessage(token))
	if err == nil && len(challenge) > 0 {
		_, err = send("\x01")
	}
	return err
}

func (s *secureBroker) badTokens(t *testing.T) {
	type fields = map[string]any
	good := s.issuer.token(t, "admin", nil, nil)
	eventually(t, time.Minute, func() error { return s.showToken(t, good) })
	for name, token := range map[string]string{
		"alg none":       s.issuer.token(t, "admin", fields{"alg": "none"}, nil),
		"alg HS256":      s.issuer.token(t, "admin", fields{"alg": "HS256"}, nil),
		"no signature":   good[:strings.LastIndex(good, ".")+1],
		"wrong key":      newTokenIssuer(t).token(t, "admin", nil, nil),
		"unknown key id": s.issuer.token(t, "admin", fields{"kid": "other"}, nil),
		"wrong audience": s.issuer.token(t, "admin", nil, fields{"aud": "other"}),
		"no audience":    s.issuer.token(t, "admin", nil, fields{"aud": nil}),
		"wrong issuer":   s.issuer.token(t, "admin", nil, fields{"iss": "https://other.test"}),
		"expired":        s.issuer.token(t, "admin", nil, fields{"exp": time.Now().Unix() - 3600}),
		"no expiry":      s.issuer.token(t, "admin", nil, fields{"exp": nil}),
		"not yet valid":  s.issuer.token(t, "admin", nil, fields{"nbf": time.Now().Unix() + 1800}),
		"no subject":     s.issuer.token(t, "", nil, nil),
		"not a JWT":      "abc",
	} {
		if err := s.showToken(t, token); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s: got %v, want SASL_AUTHENTICATION_FAILED", name, err)
		}
	}
	must(t, s.showToken(t, good))
}

func (s *secureBroker) endlessExchanges(t *testing.T) {
	for mechanism, first := range map[string]string{
		"PLAIN": "\x00admin\x00wrong-secret", "SCRAM-SHA-256": "n,,n=scram256,r=abcdefgh", "SCRAM-SHA-512": "n,,n=scram512,r=abcdefgh", "OAUTHBEARER": bearerMessage("abc"),
	} {
		for _, message := range []string{first, "", strings.Repeat("x", 1<<20)} {
			send := s.authenticate(t, mechanism)
			// The client ignores error codes, so only a closed connection stops it.
			var err error
			answered := func() bool { return err == nil || errors.As(err, new(*kerr.Error)) }
			for i := 0; i < 5 && answered(); i++ {
				_, err = send(message)
			}
			if answered() || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: the connection is open after five messages of %d bytes: %v", mechanism, len(message), err)
			}
		}
	}
	s.mustServe(t, "SASL_PLAINTEXT")
}

// halfOpen keeps 10,000 connections open, each of which sends one of the beginnings and no more.
func (s *secureBroker) halfOpen(t *testing.T, listener string, beginnings ...[]byte) {
	for i := range 10_000 {
		// The broker may have closed the connection already, to make room.
		_, _ = s.dial(t, listener).Write(beginnings[i%len(beginnings)])
	}
	s.mustServe(t, listener)
	t.Logf("peak resident memory: %d MiB", peakResidentMiB(t, s.Broker))
}

// hangingJWKS: tokens with an unknown key id make the broker ask the endpoint, which hangs. They are
// refused, while known keys and other mechanisms keep working.
func (s *secureBroker) hangingJWKS(t *testing.T) {
	s.issuer.hangs.Store(true)
	good, unknown := s.issuer.token(t, "admin", nil, nil), s.issuer.token(t, "admin", map[string]any{"kid": "second"}, nil)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	for range 200 {
		send := s.authenticate(t, "OAUTHBEARER")
		waiting.Go(func() {
			if challenge, err := send(bearerMessage(unknown)); len(challenge) == 0 && !errors.Is(err, kerr.SaslAuthenticationFailed) {
				t.Errorf("a token with an unknown key id was not refused: %v", err)
			}
		})
	}
	s.mustServe(t, "SASL_SSL")
	must(t, s.showToken(t, good))
}

// TestStartWhileJWKSHangs: only OAUTHBEARER waits for the endpoint.
func TestStartWhileJWKSHangs(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("Kafka does not start without its keys")
	}
	issuer := newTokenIssuer(t)
	issuer.hangs.Store(true)
	s := startSecureBroker(t, "super.users=User:admin;User:scram512", "sasl.oauthbearer.jwks.endpoint.url="+issuer.url)
	s.mustServe(t, "SASL_SSL")
	token := issuer.token(t, "admin", nil, nil)
	if err := s.showToken(t, token); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Fatalf("without keys: got %v, want SASL_AUTHENTICATION_FAILED", err)
	}
	issuer.hangs.Store(false)
	eventually(t, time.Minute, func() error { return s.showToken(t, token) })
}
