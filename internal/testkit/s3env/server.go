// Package s3env runs a real S3 server or Azure's emulator on a loopback address for tests and
// benchmarks, and a proxy that injects faults. It imports no package of the broker and no SDK.
package s3env

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"kaas/internal/childproc"
	"kaas/internal/loopback"
)

// Kind is an implementation of S3 or of Azure Blob Storage.
type Kind string

// The servers that e2e/s3/server runs.
const (
	MinIO     Kind = "minio"
	SeaweedFS Kind = "seaweedfs"
	Azurite   Kind = "azurite"
)

// What e2e/s3/server sets up.
const (
	Bucket    = "kaas"
	AccessKey = "kaas-test"
	SecretKey = "kaas-test-secret"
	Region    = "us-east-1"
)

// Server is a running server with the bucket [Bucket].
type Server struct {
	Endpoint string // http://host:port
	Kind     Kind

	host    string
	command *exec.Cmd
}

// Start runs a server with its data in dir, and installs it first if necessary. The working directory
// must be in the repository. The server ends with [Server.Stop] or with this process.
func Start(kind Kind, dir string) (*Server, error) {
	script, err := findScript()
	if err != nil {
		return nil, err
	}
	// On an address of its own, the server finds all its ports free. They lie below the ephemeral ones.
	s := &Server{Kind: kind, host: loopback.RandomHost()}
	s.command = exec.Command(script, fmt.Sprintf("%s:%d", s.host, 10000+rand.IntN(10000)), dir, string(kind))
	var complaint bytes.Buffer
	s.command.Stderr = &complaint
	out, err := s.command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := childproc.Start(s.command); err != nil {
		return nil, err
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		s.Stop()
		return nil, fmt.Errorf("%s ended at its start: %s", kind, &complaint)
	}
	s.Endpoint = strings.TrimSpace(strings.TrimPrefix(line, "ready "))
	return s, nil
}

// Stop kills the server and waits for its end.
func (s *Server) Stop() {
	_ = s.command.Process.Kill() // it may have ended already
	_ = s.command.Wait()         // it ends by SIGKILL
}

// URL returns what kaas calls a prefix of the bucket.
func (s *Server) URL(prefix string) string {
	if s.Kind == Azurite {
		return "azblob://" + Bucket + "/" + prefix
	}
	return "s3://" + Bucket + "/" + prefix
}

func findScript() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != "/"; dir = filepath.Dir(dir) {
		script := filepath.Join(dir, "e2e/s3/server")
		if _, missing := os.Stat(script); missing == nil {
			return script, nil
		}
	}
	return "", errors.Join(errors.New("e2e/s3/server was not found; run this in the repository"), err)
}
