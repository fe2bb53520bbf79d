package server

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/admin/change"
	"kaas/meta/config"
)

// startFromEnv starts a broker in this process from environment variables. stop may be called twice.
func startFromEnv(t *testing.T, dev bool, dir string, env ...string) (s *Server, stop func(), err error) {
	t.Helper()
	cfg, _, err := config.LoadBroker(nil, append([]string{"KAFKA_CFG_LISTENERS=APPS://127.0.0.1:0", "KAFKA_HTTP_ADDRESS=", "KAFKA_CFG_LOG_DIRS=" + dir}, env...), nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Dev = dev
	if s, err = tryStart(t, cfg); err != nil {
		return nil, nil, err
	}
	stop = func() {
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	}
	return s, stop, nil
}

const (
	appsPlaintext = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=APPS:PLAINTEXT"
	appsSASL      = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=APPS:SASL_PLAINTEXT"
)

func TestInitialTopicsAreCreated(t *testing.T) {
	t.Parallel()
	for _, dev := range []bool{true, false} {
		dir := t.TempDir()
		s, stop, err := startFromEnv(t, dev, dir, appsPlaintext, "KAFKA_AUTO_CREATE_TOPICS_ENABLE=false", "KAFKA_CREATE_TOPICS=orders:3:2,User_State:1:1:compact")
		if err != nil {
			t.Fatal(err)
		}
		orders, state := s.images.Load().Topic("orders"), s.images.Load().Topic("User_State")
		if orders == nil || state == nil || len(orders.Partitions) != 3 || state.Config["cleanup.policy"] != "compact" {
			t.Fatalf("dev %v: %+v, %+v", dev, orders, state)
		}
		stop()
		if dev {
			continue
		}
		// A later start leaves topics that exist as they are.
		if s, _, err = startFromEnv(t, dev, dir, appsPlaintext, "KAFKA_CREATE_TOPICS=orders:5:1:compact,more:1:1"); err != nil {
			t.Fatal(err)
		}
		again := s.images.Load().Topic("orders")
		if again.ID != orders.ID || len(again.Partitions) != 3 || len(again.Config) != 0 || s.images.Load().Topic("more") == nil {
			t.Errorf("after a restart: %+v", again)
		}
	}
}

func TestInitialTopicThatIsDeniedStopsTheStart(t *testing.T) {
	t.Parallel()
	_, _, err := startFromEnv(t, false, t.TempDir(), appsPlaintext, "KAFKA_CREATE_TOPICS=orders:1:1", `KAFKA_CREATE_TOPIC_POLICY="ask the platform team"`)
	if err == nil || !strings.Contains(err.Error(), "KAFKA_CREATE_TOPICS") || !strings.Contains(err.Error(), "ask the platform team") {
		t.Errorf("got %v", err)
	}
	for _, name := range []string{"a/b", "__consumer_offsets"} {
		if err := config.CheckInitialTopics([]config.InitialTopic{{Name: name}}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestInitialUsersLogInAndFollowTheirPassword(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	logsIn := func(s *Server, user, password string) bool {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.network.Addrs()["APPS"].String()), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		return client.Ping(ctx) == nil
	}
	s, stop, err := startFromEnv(t, false, dir, appsSASL, "KAFKA_CLIENT_USERS=alice,Bob_1", "KAFKA_CLIENT_PASSWORDS=first-secret,bobs-secret")
	if err != nil {
		t.Fatal(err)
	}
	if !logsIn(s, "alice", "first-secret") || !logsIn(s, "Bob_1", "bobs-secret") {
		t.Error("a user of the environment cannot log in")
	}
	stop()
	if s, stop, err = startFromEnv(t, false, dir, appsSASL, "KAFKA_CLIENT_USERS=alice", "KAFKA_CLIENT_PASSWORDS=second-secret"); err != nil {
		t.Fatal(err)
	}
	if !logsIn(s, "alice", "second-secret") || logsIn(s, "alice", "first-secret") {
		t.Error("the password did not follow the variable")
	}
	stop()
	withKeys := 0
	err = filepath.WalkDir(s.resourcesDir(), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		if strings.Contains(string(text), "-secret") {
			t.Errorf("%s holds a password", path)
		}
		withKeys += strings.Count(string(text), "scram-sha-512")
		return err
	})
	if err != nil || withKeys < 2 {
		t.Errorf("%d users on disk, %v", withKeys, err)
	}
}

func TestDeclaredUserWinsOverTheEnvironment(t *testing.T) {
	t.Parallel()
	s, _, err := startFromEnv(t, false, t.TempDir(), appsSASL, "KAFKA_CLIENT_USERS=alice", "KAFKA_CLIENT_PASSWORDS=first")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.resources.Patch(t.Context(), "KafkaUser", "alice", []byte(`{"metadata":{"annotations":null}}`)); err != nil {
		t.Fatal(err)
	}
	if written, err := s.writeUser(t.Context(), config.InitialUser{Name: "alice", Password: "second"}); written != nil || err != nil {
		t.Errorf("a user without the annotation was written: %v, %v", written, err)
	}
}

// resourcesDir is the directory of a standalone broker's manifests.
func (s *Server) resourcesDir() string { return s.backend.(change.Files).Dir }
