// Package pipehttp serves HTTP over connections without buffers, which work in a synctest bubble.
// A client that does not read blocks the handler's write at once.
package pipehttp

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
)

// Server ends with its test.
type Server struct {
	t        *testing.T
	accepted chan net.Conn
	close    func()
}

// Start serves a handler.
func Start(t *testing.T, handler http.Handler) *Server {
	s := &Server{t: t, accepted: make(chan net.Conn)}
	s.close = sync.OnceFunc(func() { close(s.accepted) })
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(listener{s}) }() // It returns the error of Accept.
	t.Cleanup(s.close)
	return s
}

// Dial returns a new connection.
func (s *Server) Dial() net.Conn {
	client, server := net.Pipe()
	s.t.Cleanup(func() { _ = client.Close() }) // A pipe closes without an error.
	s.accepted <- server
	return client
}

// Send writes a request, or a part of one, to a new connection. It does not wait for the server.
func (s *Server) Send(request string) net.Conn {
	client := s.Dial()
	go func() { _, _ = io.WriteString(client, request) }() // The server need not read all of it.
	return client
}

// Receive reads a response. The error is that of one that was cut off.
func Receive(conn net.Conn) (status int, body string, err error) {
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	return response.StatusCode, string(data), err
}

type listener struct{ *Server }

func (l listener) Accept() (net.Conn, error) {
	if conn, open := <-l.accepted; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l listener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

func (l listener) Close() error {
	l.close()
	return nil
}
