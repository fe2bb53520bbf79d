package sasl

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	client "github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/auth/scram"
	"kaas/internal/limits"
	"kaas/meta/jaas"
)

var epoch = time.Unix(1000, 0)

type bothHashes struct {
	users
	sha256 users
}

func (d bothHashes) CredentialSHA256(name string) *scram.Credential { return d.sha256[name] }

// namedTokens takes "ok.NAME" for a token of NAME that is valid for a minute. "slow" hangs.
type namedTokens struct{}

func (namedTokens) Prepare(ctx context.Context, token string) {
	if token == "slow" {
		<-ctx.Done()
	}
}

func (namedTokens) Validate(token string, now time.Time) (string, time.Time, error) {
	if user, ok := strings.CutPrefix(token, "ok."); ok && user != "" {
		return user, now.Add(time.Minute), nil
	}
	return "", time.Time{}, errors.New("bad token")
}

// allMechanisms has alice and bob for SCRAM-SHA-512, carol for SCRAM-SHA-256, and app in JAAS.
func allMechanisms(t testing.TB) *Mechanisms {
	t.Helper()
	m := mechanisms(t, 0)
	carol, err := scram.DeriveSHA256("pw", []byte("salt"), scram.MinIterations)
	if err != nil {
		t.Fatal(err)
	}
	if m.PlainUsers, err = ParsePlainUsers(plainLoginModule + ` required username="x" password="own" user_app="secret";`); err != nil {
		t.Fatal(err)
	}
	m.Enabled = []string{scram.Mechanism, scram.MechanismSHA256, MechanismPlain, MechanismOAuthBearer}
	m.Directory, m.Bearer = bothHashes{m.Directory.(users), users{"carol": carol}}, NewBearer(namedTokens{})
	return m
}

func begin(t testing.TB, m *Mechanisms, mechanism string) *Session {
	t.Helper()
	s := NewSession(m)
	if s.Handshake(1, mechanism, epoch) != Chosen {
		t.Fatal("handshake for", mechanism)
	}
	return s
}

func bearer(token string) []byte { return []byte("n,,\x01auth=Bearer " + token + "\x01\x01") }

func TestPlain(t *testing.T) {
	t.Parallel()
	m := allMechanisms(t)
	for message, want := range map[string]string{
		"|app|secret": "User:app", "app|app|secret": "User:app", "|alice|pw": "User:alice", "|carol|pw": "User:carol",
		"|app|hunter2": "", "|alice|hunter2": "", "|nobody|hunter2": "", "|x|own": "", "alice|app|secret": "",
		"|app|": "", "||secret": "", "app|secret": "", "|app|secret|": "", "": "",
		"|app|" + strings.Repeat("hunter2", limits.PasswordMessageBytes): "",
	} {
		s := begin(t, m, MechanismPlain)
		_, done, err := s.Authenticate([]byte(strings.ReplaceAll(message, "|", "\x00")), epoch)
		if s.Principal() != want || done != (want != "") || s.Failed() != (want == "") || err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.30q: principal %q, done %v, error %v", message, s.Principal(), done, err)
		}
	}
}

func TestScramSHA256(t *testing.T) {
	t.Parallel()
	m := allMechanisms(t)
	for _, c := range []struct{ user, password, want string }{{"carol", "pw", "User:carol"}, {"carol", "wp", ""}, {"alice", "pw", ""}} {
		s := begin(t, m, scram.MechanismSHA256)
		peer, first, err := client.Auth{User: c.user, Pass: c.password}.AsSha256Mechanism().Authenticate(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		challenge, _, err := s.Authenticate(first, epoch)
		if err != nil {
			t.Fatal(err)
		}
		_, final, err := peer.Challenge(challenge)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err = s.Authenticate(final, epoch); s.Principal() != c.want || err != nil && !strings.Contains(err.Error(), "unknown or gave a wrong") {
			t.Errorf("%v: principal %q, error %v", c, s.Principal(), err)
		}
	}
}

func TestBearerMessages(t *testing.T) {
	t.Parallel()
	m := allMechanisms(t)
	for message, want := range map[string]string{
		"n,,|auth=Bearer ok.a||": "User:a", "n,a=a,|host=h|auth=bearer  ok.a|trace=1||": "User:a", "n,a=a=2Cb,|auth=Bearer ok.a,b||": "User:a,b",
		"n,a=b,|auth=Bearer ok.a||": "", "n,,|auth=Basic ok.a||": "", "n,,|auth=Bearer ||": "", "n,,|auth=Bearer ok.a|": "", "p=x,,|auth=Bearer ok.a||": "", "|": "",
	} {
		s := begin(t, m, MechanismOAuthBearer)
		_, _, err := s.Authenticate([]byte(strings.ReplaceAll(message, "|", "\x01")), epoch)
		if s.Principal() != want || s.Failed() != (want == "") {
			t.Errorf("%q: principal %q, error %v", message, s.Principal(), err)
		}
	}
	for _, second := range [][]byte{{1}, bearer("ok.a")} {
		s := begin(t, m, MechanismOAuthBearer)
		if answer, done, err := s.Authenticate(bearer("bad"), epoch); string(answer) != invalidToken || done || err != nil {
			t.Fatalf("challenge %q, done %v, error %v", answer, done, err)
		}
		if _, _, err := s.Authenticate(second, epoch); err == nil || !s.Failed() {
			t.Errorf("the exchange goes on after %q", second)
		}
	}
}

func TestSessionEndsWithItsToken(t *testing.T) {
	t.Parallel()
	for maxReauth, want := range map[time.Duration]time.Duration{0: time.Minute, time.Hour: time.Minute, 5 * time.Second: 5 * time.Second} {
		m := allMechanisms(t)
		m.MaxReauthOf = map[string]time.Duration{MechanismOAuthBearer: maxReauth}
		s, end := begin(t, m, MechanismOAuthBearer), epoch.Add(want)
		if r := s.send(bearer("ok.a"), epoch); !r.Done || r.LifetimeMs != want.Milliseconds() {
			t.Fatal(maxReauth, r.LifetimeMs, r.Err)
		}
		if s.Check(0, end) != nil || s.Check(0, end.Add(time.Millisecond)) == nil {
			t.Error(maxReauth, "the session ends at the wrong time")
		}
		s.Handshake(1, MechanismOAuthBearer, end)
		if _, done, err := s.Authenticate(bearer("ok.a"), end); !done || s.Check(0, end.Add(want)) != nil {
			t.Error("re-authentication:", err)
		}
		if s.Handshake(1, MechanismPlain, end.Add(time.Second)) != NotEnabled {
			t.Error("the mechanism changes in a re-authentication")
		}
	}
}

func TestVerificationsAreBounded(t *testing.T) {
	t.Parallel()
	m := allMechanisms(t)
	m.Bearer.queue.maxPending = 2
	results := make(chan Result, 2)
	hang := func() *Session {
		s := begin(t, m, MechanismOAuthBearer)
		s.Step(bearer("slow"), epoch, func(r Result) { results <- r })
		return s
	}
	first := hang()
	if first.Settle() || first.Check(0, epoch) == nil || first.Check(AuthenticateKey, epoch) == nil {
		t.Error("a request is accepted while the token is being verified")
	}
	if _, done, err := begin(t, m, MechanismOAuthBearer).Authenticate(bearer("ok.a"), epoch); !done {
		t.Error("a waiting login holds up another:", err)
	}
	second := hang()
	if _, _, err := begin(t, m, MechanismOAuthBearer).Authenticate(bearer("ok.a"), epoch); !errors.Is(err, ErrBusy) {
		t.Error("above the limit:", err)
	}
	first.Close()
	second.Close()
	if a, b := <-results, <-results; a.Done || b.Done || m.Bearer.queue.pending.Load() != 0 {
		t.Error("closed connections keep their places")
	}
}

func TestLoginDeadline(t *testing.T) {
	t.Parallel()
	m, expired := allMechanisms(t), make(chan error)
	NewSession(m).LimitLogin(time.Millisecond, func(err error) { expired <- err })
	<-expired
	s := begin(t, m, MechanismPlain)
	s.LimitLogin(time.Hour, func(error) {})
	if _, done, _ := s.Authenticate([]byte("\x00alice\x00pw"), epoch); !done || s.deadline.Stop() {
		t.Error("the deadline runs on after the login")
	}
}

func TestJAAS(t *testing.T) {
	t.Parallel()
	for options, password := range map[string]string{
		`user_a="p;= q";`: "p;= q", "\n user_a = 'it\\'s' ; ": "it's", `user_a=word-1;`: "word-1", `"user_a"="\\\"\t\101";`: "\\\"\tA",
		"/* user_a=x */ user_a=\"//\" // user_a=y\n;": "//", "user_a=word/* c */;": "word",
	} {
		if users, err := ParsePlainUsers(plainLoginModule + " REQUIRED " + options); err != nil || !users.match("a", password) {
			t.Errorf("%s: %v", options, err)
		}
	}
	for _, text := range []string{`M required user_a="hunter2"`, `M required user_a="hunter2;`, `M hunter2;`, `M required hunter2;`,
		`M required user_a=hunter2 hunter2;`, `M required; M required;`, `hunter2 required;`, `M required /* hunter2`} {
		if err := CheckJAAS(MechanismPlain, strings.ReplaceAll(text, "M", plainLoginModule)); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// FuzzJAAS: no text panics, and any password survives quoting.
func FuzzJAAS(f *testing.F) {
	f.Add(plainLoginModule + ` required user_a="b\12\"" /* c */ d='e'; // f`)
	f.Fuzz(func(t *testing.T, text string) {
		if entry, err := jaas.Parse(text); (entry == nil) == (err == nil) {
			t.Fatal(entry, err)
		}
		entry, err := jaas.Parse(`m required p="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `";`)
		if err != nil || entry.Options["p"] != text {
			t.Fatal(strconv.Quote(text), err)
		}
	})
}

// FuzzMessages: a message logs in only with the credential in it, and two messages end any exchange.
func FuzzMessages(f *testing.F) {
	f.Add([]byte("\x00app\x00secret"))
	f.Add([]byte("n,a=a,\x01auth=Bearer ok.a\x01k=v\x01\x01"))
	f.Add([]byte("n,,n=carol,r=x"))
	m := allMechanisms(f)
	m.Directory = users{}
	f.Fuzz(func(t *testing.T, message []byte) {
		for mechanism, needed := range map[string]string{MechanismPlain: "\x00app\x00secret", MechanismOAuthBearer: "ok.", scram.MechanismSHA256: ""} {
			s := begin(t, m, mechanism)
			for i := 0; i < 2 && s.MayAuthenticate(); i++ {
				s.Authenticate(message, epoch)
			}
			if s.MayAuthenticate() || !s.Pending() && (needed == "" || !strings.Contains(string(message), needed)) {
				t.Fatalf("%s: principal %q", mechanism, s.Principal())
			}
		}
	})
}
