//go:build !linux

package kaastest

import (
	"errors"
	"io"
	"log/slog"
)

func startServer(setup, io.Writer, slog.Level) (runningServer, string, error) {
	return nil, "", errors.New("the broker needs Linux; on this system, run the image kaas-test " +
		"with Testcontainers, as docs/in-tests.md shows")
}
