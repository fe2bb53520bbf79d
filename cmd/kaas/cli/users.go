package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/term"

	"kaas/internal/limits"
)

type userSummary struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"`
}

// ListUsers prints the users that have SCRAM credentials.
func (s *Session) ListUsers(ctx context.Context) error {
	described, err := s.admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		return err
	}
	var failed failures
	list, rows := []userSummary{}, table{heading: "USER MECHANISMS"}
	for _, d := range described.Sorted() {
		if failed.add(failure("user", d.User, d.Err, d.ErrMessage)) {
			continue
		}
		user := userSummary{d.User, []string{}}
		for _, credential := range d.CredInfos {
			user.Mechanisms = append(user.Mechanisms, credential.Mechanism.String())
		}
		list = append(list, user)
		rows.add(user.Name, user.Mechanisms)
	}
	failed.add(s.print(list, rows))
	return failed.err()
}

// ReadPassword reads one line from a file, or from standard input if path is empty or "-".
// A terminal does not echo it.
func ReadPassword(o Options, path string) (string, error) {
	in := o.In
	if path != "" && path != "-" {
		f, err := os.Open(filepath.Clean(path))
		if err != nil {
			return "", fmt.Errorf("--password-file: %w", err)
		}
		defer func() { _ = f.Close() }() // it was only read
		in = f
	}
	if f, ok := in.(*os.File); ok && isTerminal(f) {
		fmt.Fprint(o.Err, "Password: ")
		typed, err := term.ReadPassword(int(f.Fd()))
		fmt.Fprintln(o.Err)
		if err != nil {
			return "", fmt.Errorf("cannot read the password: %w", err)
		}
		in = bytes.NewReader(typed)
	}
	return onlyLine(in)
}

// onlyLine returns a password, which only empty lines may follow.
func onlyLine(in io.Reader) (string, error) {
	limited := &io.LimitedReader{R: in, N: limits.ClientSecretBytes + 1}
	lines := newLineReader(limited, limits.ClientSecretBytes, false)
	password, err := lines.next()
	var more []byte
	for err == nil && len(more) == 0 {
		more, err = lines.next()
	}
	switch {
	case limited.N == 0 || err == errTooLong || len(more) > 0 || bytes.ContainsRune(password, '\r'):
		return "", fmt.Errorf("the password must be one line of at most %d bytes", limits.ClientSecretBytes)
	case err != io.EOF:
		return "", fmt.Errorf("cannot read the password: %w", err)
	case len(password) == 0:
		return "", errors.New("the password is empty; pass it on standard input or with --password-file")
	case bytes.ContainsRune(password, 0) || !utf8.Valid(password):
		return "", errors.New("the password has a NUL byte or is in another encoding; save it as UTF-8")
	}
	return string(password), nil
}

// SetPassword creates or replaces one SCRAM credential. The password itself is not sent.
func (s *Session) SetPassword(ctx context.Context, user, mechanism, password string, iterations int32) error {
	upsert := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: user, Iterations: iterations, Salt: []byte(rand.Text())}
	digest := sha512.New
	switch strings.ToUpper(mechanism) {
	case "SCRAM-SHA-256":
		upsert.Mechanism, digest = int8(kadm.ScramSha256), sha256.New
	case "SCRAM-SHA-512":
		upsert.Mechanism = int8(kadm.ScramSha512)
	default:
		return errors.New("--mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	if iterations < 4096 || iterations > 16384 {
		return errors.New("--iterations must be from 4096 to 16384")
	}
	var err error
	if upsert.SaltedPassword, err = pbkdf2.Key(digest, password, upsert.Salt, int(iterations), digest().Size()); err != nil {
		return err
	}
	return s.changeEach("user", []string{user}, func(string) (string, error) {
		return "set", s.alterUser(ctx, user, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{upsert}})
	})
}

// alterUser does not use kadm, which drops the broker's message from CLUSTER_AUTHORIZATION_FAILED.
func (s *Session) alterUser(ctx context.Context, user string, request *kmsg.AlterUserSCRAMCredentialsRequest) error {
	response, err := request.RequestWith(ctx, s.client)
	if err != nil || len(response.Results) != 1 {
		return failure("user", user, cmp.Or(err, answered(false)), "")
	}
	return codeFailure("user", user, response.Results[0].ErrorCode, response.Results[0].ErrorMessage)
}

// DeleteUsers removes all SCRAM credentials of the users. Their ACLs stay.
func (s *Session) DeleteUsers(ctx context.Context, names []string) error {
	return s.changeEach("user", names, func(name string) (string, error) {
		described, err := s.admin.DescribeUserSCRAMs(ctx, name)
		d, found := described[name]
		if err = cmp.Or(err, d.Err, answered(found)); errors.Is(err, kerr.ResourceNotFound) {
			d.ErrMessage = "it has no SCRAM credentials; see kaas users list"
		}
		if err != nil {
			return "", failure("user", name, err, d.ErrMessage)
		}
		for _, credential := range d.CredInfos { // Kafka takes one change of a user per request
			if err := s.DeleteCredential(ctx, name, credential.Mechanism); err != nil {
				return "", err
			}
		}
		return "deleted", nil
	})
}

// DeleteCredential removes one SCRAM credential of a user.
func (s *Session) DeleteCredential(ctx context.Context, user string, mechanism kadm.ScramMechanism) error {
	deletions := []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: int8(mechanism)}}
	return s.alterUser(ctx, user, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions})
}
