package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth/clientconfig"
	"kaas/meta"
)

// refusal is a Kafka error code with the item that it is about and what to do.
type refusal struct {
	text string
	code *kerr.Error
	// reason is the part of text that comes from the broker.
	reason string
}

func (r *refusal) Error() string { return r.text }
func (r *refusal) Unwrap() error { return r.code }

// failure names the item of an error, and returns nil for none. message is the broker's own text.
func failure(kind, name string, err error, message string) error {
	if err == nil {
		return nil
	}
	item := strings.TrimSpace(kind + " " + name)
	code, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return fmt.Errorf("%s: %w", item, err)
	}
	text := fmt.Sprintf("%s: %s (%s)", item, strings.TrimRight(cmp.Or(message, code.Description), ". "), code.Message)
	if remedy := remedyFor(code, message); remedy != "" {
		text += "; " + remedy
	}
	return &refusal{text, code, cmp.Or(message, code.Description)}
}

// Reason returns the broker's own words for a refusal, and the text of any other error.
func Reason(err error) string {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.reason
	}
	return err.Error()
}

// explainedError already has its cause and its remedy.
type explainedError struct{ error }

func (e explainedError) Unwrap() error { return e.error }

// unknownOutcome is a timeout that says what may have happened all the same.
type unknownOutcome string

func (u unknownOutcome) Error() string { return string(u) }
func (unknownOutcome) Unwrap() error   { return context.DeadlineExceeded }

func partitionFailure(topic string, partition int32, err error) error {
	return failure("partition", fmt.Sprintf("%s-%d", topic, partition), err, "")
}

const stopConsumers = "stop its consumers first; a killed one stays a member until its session times out"

func remedyFor(code *kerr.Error, message string) string {
	if strings.Contains(message, meta.ForbiddenInDevMode) {
		return "the broker runs in dev mode, which stores no settings and creates topics on first use; start it without --dev for this command"
	}
	switch code {
	case kerr.CorruptMessage:
		return "if the broker's data is damaged, see kaas doctor"
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
		return "see kaas topics list, or create it with kaas topics create"
	case kerr.TransactionalIDNotFound:
		return "see kaas transactions list"
	case kerr.GroupIDNotFound:
		return "see kaas groups list"
	case kerr.NonEmptyGroup:
		return stopConsumers
	case kerr.InconsistentGroupProtocol:
		return "kaas groups describe shows its type; read a share group with --share-group"
	case kerr.MessageTooLarge:
		return "raise max.message.bytes with kaas topics alter"
	case kerr.RecordListTooLarge:
		return "a record must fit both the topic's segment.bytes and the broker's memory limit; " +
			"send smaller ones, or raise the limit that is too low"
	case kerr.PolicyViolation:
		if message == "" { // DeleteRecords has none
			return "a mirrored topic refuses this until kaas mirror promote"
		}
	case kerr.SecurityDisabled:
		return "set authorizer.class.name on the broker"
	}
	if strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED") {
		return "log in as another user with --command-config, or have an ACL added with kaas acls create"
	}
	return ""
}

// explain adds the cause or the remedy to an error that has neither.
func (s *Session) explain(err error) error {
	if err == nil || isA[*refusal](err) || isA[explainedError](err) {
		return err
	}
	if _, ok := errors.AsType[*kerr.Error](err); ok {
		return failure("request refused", "", err, "")
	}
	_, network := errors.AsType[net.Error](err) // deadlines too
	_, sharded := errors.AsType[*kadm.ShardErrors](err)
	if last := s.connections.failure.Load(); last != nil && (network || sharded) {
		return fmt.Errorf("%w; cannot connect to broker %s (%v); check that it runs, and its advertised.listeners", err, last.address, last.err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w; no answer within %v: check the cluster, or raise --timeout", err, s.Timeout)
	}
	return err
}

// connectionProblem says why the first request failed, and what to do.
func (s *Session) connectionProblem(err error) string {
	advice := clientconfig.Advice{
		File:        "--command-config",
		Protocol:    s.protocol,
		Unreachable: "start the broker, or name another with --bootstrap",
	}
	return advice.Explain(err)
}

func isA[T error](err error) bool {
	_, ok := errors.AsType[T](err)
	return ok
}
