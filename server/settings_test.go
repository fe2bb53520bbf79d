package server

import (
	"bytes"
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/archive/backup"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
	"kaas/meta/config"
	"kaas/meta/settingsfile"
)

const withAuthorizer = "authorizer.class.name=" + config.StandardAuthorizer

var strongSettings = []string{"log.retention.hours=-1", withAuthorizer, "super.users=User:ANONYMOUS"}

// strongLines are what a start without strongSettings asks for.
var strongLines = []string{"log.retention.ms=-1", withAuthorizer}

func TestWhatAnAbsentKeyWeakens(t *testing.T) {
	t.Parallel()
	const bucket, window = "object.storage.url=s3://b01/p", "object.storage.restore.window.ms=999999999"
	for _, c := range []struct{ before, after, want string }{
		{"", "", ""},
		{"log.retention.hours=-1", "", "log.retention.ms=-1"},
		{"log.retention.minutes=10081", "", "log.retention.ms=604860000"},
		{"log.retention.ms=-5", "", "log.retention.ms=-1"},
		{"log.retention.hours=168", "", ""},
		{"log.retention.hours=1", "", ""},
		{"log.retention.hours=-1", "log.retention.hours=168", ""},
		{"log.retention.hours=-1", "log.retention.ms=1", ""},
		{"log.retention.ms=-1", "log.retention.minutes=1", ""},
		{"log.retention.ms=-1 log.retention.hours=24", "log.retention.hours=24", "log.retention.ms=-1"},
		{"log.retention.ms=-1 log.retention.hours=24", "log.retention.hours=25", ""},
		{"log.retention.bytes=5 log.local.retention.bytes=1 log.local.retention.ms=1", "", ""},
		{"log.retention.hours=-1 log.local.retention.ms=-1", "log.retention.hours=1", ""},
		{"log.cleanup.policy=compact", "", "log.cleanup.policy=compact"},
		{"log.cleanup.policy=", "", "log.cleanup.policy="},
		{"log.cleanup.policy=delete,compact", "", ""},
		{"log.cleanup.policy=compact", "log.cleanup.policy=delete", ""},
		{"log.cleaner.enable=false", "", "log.cleaner.enable=false"},
		{"log.cleaner.threads=0", "", "log.cleaner.threads=0"},
		{"log.cleaner.threads=4", "", ""},
		{"log.cleaner.delete.retention.ms=86400001", "", "log.cleaner.delete.retention.ms=86400001"},
		{"log.cleaner.min.compaction.lag.ms=1", "", "log.cleaner.min.compaction.lag.ms=1"},
		{"offsets.retention.minutes=20000", "", "offsets.retention.minutes=20000"},
		{"topic.trash.retention.ms=-1", "", "topic.trash.retention.ms=-1"},
		{"delete.topic.enable=false", "", "delete.topic.enable=false"},
		{"delete.topic.policy=a\\b\nc", "", `delete.topic.policy=a\\b\nc`},
		{withAuthorizer, "", withAuthorizer},
		{withAuthorizer, "authorizer.class.name=", ""},
		{bucket + " " + window, "", bucket},
		{bucket + " " + window, bucket, window},
		{bucket + " " + window, "object.storage.url=", ""},
		{bucket, "object.storage.url=s3://other", ""},
		{window, bucket, ""},
	} {
		load := func(settings string) *config.Broker {
			return loadConfig(t, strings.FieldsFunc(settings, func(r rune) bool { return r == ' ' })...)
		}
		last := nextSettings(nil, load(c.before))
		keep := weakenedSettings(last, load(c.after))
		if got := strings.Join(keep, " "); got != c.want {
			t.Errorf("from %q to %q: asks for %q, want %q", c.before, c.after, got, c.want)
		}
		// The printed lines bring the recorded values back.
		file := filepath.Join(t.TempDir(), "server.properties")
		testutil.Must(t, os.WriteFile(file, []byte(strings.Join(keep, "\n")), 0o600))
		cfg, _, err := config.LoadBroker([]string{file}, nil, strings.Fields(c.after))
		testutil.Must(t, err)
		for _, line := range keep {
			key, _, _ := strings.Cut(line, "=")
			if got := nextSettings(last, cfg)[key]; got != last[key] {
				t.Errorf("%q gives %q, want %q", line, got, last[key])
			}
		}
	}
}

func TestAbsentKeysTurnNoLoginOff(t *testing.T) {
	t.Parallel()
	const (
		sasl, ssl, plain = "listeners=SASL_PLAINTEXT://:1", "listeners=SSL://:1", "listeners=PLAINTEXT://:1"
		mixed            = "listeners=PLAINTEXT://127.0.0.1:2,SASL_PLAINTEXT://:1"
		advertised       = "advertised.listeners=PLAINTEXT://a:2,SASL_PLAINTEXT://a:1"
		mapped           = "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT"
		required         = "ssl.client.auth=required"
		own, ofHTTP      = "listener.name.ssl." + required, "listener.name.http." + required
		https, distrust  = "http.tls.enable=true", "http.console.trust.loopback=false"
	)
	type keys = []string
	load := func(settings keys) *config.Broker {
		cfg, _, err := config.LoadBroker(nil, nil, append(keys{
			"ssl.keystore.location=" + testStores + "keytool.p12", "ssl.keystore.password=store-secret",
			"ssl.truststore.location=" + testStores + "trust.jks",
		}, settings...))
		testutil.Must(t, err)
		return cfg
	}
	for _, c := range []struct{ before, after, want keys }{
		{keys{sasl}, nil, keys{sasl}},
		{keys{sasl}, keys{"port=1"}, keys{sasl}},
		{keys{sasl}, keys{"advertised.listeners=PLAINTEXT://a:1"}, keys{sasl}},
		{keys{sasl}, keys{"advertised.listeners=SASL_PLAINTEXT://a:2"}, nil},
		{keys{sasl}, keys{plain}, nil},
		{keys{plain}, nil, nil},
		{keys{mixed, advertised}, keys{advertised}, keys{mixed}},
		{keys{advertised}, keys{advertised}, nil},
		{keys{plain, mapped}, keys{plain}, keys{mapped}},
		{keys{plain, mapped}, nil, keys{plain, mapped}},
		{keys{plain, mapped}, keys{sasl}, nil},
		{keys{ssl, required}, nil, keys{ssl}},
		{keys{ssl, required}, keys{ssl}, keys{required}},
		{keys{ssl, required}, keys{ssl, "ssl.client.auth=none"}, nil},
		{keys{ssl, required}, keys{ssl, "listener.name.ssl.ssl.client.auth=none"}, keys{required}},
		{keys{ssl, required}, keys{ssl, own}, nil},
		{keys{ssl, own}, keys{ssl}, keys{own}},
		{keys{ssl, own}, keys{ssl, required}, nil},
		{keys{ssl, "ssl.client.auth=requested"}, keys{ssl}, nil},
		{keys{"http.auth.users=a:secret"}, nil, keys{"http.auth.users=" + hiddenUsers}},
		{keys{"http.auth.users=a:secret"}, keys{"http.auth.users="}, nil},
		{keys{https, ofHTTP}, keys{https}, keys{ofHTTP}},
		{keys{https, ofHTTP}, keys{ofHTTP}, keys{https}},
		{keys{https}, nil, nil},
		{keys{distrust}, nil, keys{distrust}},
	} {
		last := nextSettings(nil, load(c.before))
		if got := weakenedSettings(last, load(c.after)); !slices.Equal(got, c.want) {
			t.Errorf("from %q to %q: asks for %q, want %q", c.before, c.after, got, c.want)
		}
		if bytes.Contains(last.Encode(), []byte("secret")) {
			t.Errorf("the record has a password: %v", last)
		}
	}
}

func TestEmptyVariablesConfirm(t *testing.T) {
	t.Parallel()
	last := nextSettings(nil, loadConfig(t, withAuthorizer, "object.storage.url=s3://b01"))
	cfg, _, err := config.LoadBroker(nil, []string{"KAFKA_AUTHORIZER_CLASS_NAME=", "KAFKA_CFG_OBJECT_STORAGE_URL="}, nil)
	testutil.Must(t, err)
	if keep := weakenedSettings(last, cfg); keep != nil {
		t.Errorf("asks for %q", keep)
	}
}

func filesBelow(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	testutil.Must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	}))
	return files
}

// mustAskFor starts a broker that must be refused with these lines, and must change nothing.
func mustAskFor(t *testing.T, s *Server, lines ...string) {
	t.Helper()
	dir := s.config.LogDirs[len(s.config.LogDirs)-1]
	before := filesBelow(t, dir)
	err := s.Start(t.Context())
	if err == nil {
		testutil.Must(t, s.Shutdown(context.Background()))
		t.Fatalf("the broker starts without %q", lines)
	}
	if got := strings.Split(err.Error(), "\n")[1:]; !slices.Equal(got, lines) {
		t.Errorf("%v\nwant the lines %q", err, lines)
	}
	if !maps.Equal(before, filesBelow(t, dir)) {
		t.Error("the refused start has changed the directory")
	}
}

func standaloneIn(t *testing.T, dirs string, settings ...string) *Server {
	return newServer(loadConfig(t, append([]string{"log.dirs=" + dirs}, settings...)...))
}

func TestStartWithoutItsKeysIsRefused(t *testing.T) {
	t.Parallel()
	home, other := t.TempDir(), t.TempDir()
	startIn(t, home+","+other, strongSettings...).end()
	mustAskFor(t, standaloneIn(t, other+","+home), strongLines...)
	mustAskFor(t, standaloneIn(t, other+","+home, "log.retention.hours=1"), withAuthorizer)

	// A second record hides from the early check which one counts.
	testutil.Must(t, os.WriteFile(filepath.Join(other, layout.SettingsName), settingsfile.Record{}.Encode(), 0o644))
	_, err := tryStart(t, loadConfig(t, "log.dirs="+other+","+home))
	if err == nil || !strings.Contains(err.Error(), withAuthorizer) {
		t.Fatalf("the record of another directory has replaced that of the home: %v", err)
	}

	// A change is confirmed once.
	startIn(t, home+","+other, "log.retention.hours=168", "authorizer.class.name=").end()
	startIn(t, home+","+other).end()
}

func TestRetentionMovesIntoAResource(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	startIn(t, home, "log.retention.ms=-1").end()
	const manifest = "apiVersion: kaas.io/v1alpha1\nkind: KafkaBrokerConfig\nmetadata: {name: defaults}\n" +
		"spec: {config: {log.retention.ms: -1}}\n"
	if _, err := tryStart(t, loadConfig(t, "log.dirs="+home)); err == nil {
		t.Fatal("a start without the key has shortened the retention")
	}
	testutil.Must(t, os.WriteFile(filepath.Join(home, "resources/defaults.yaml"), []byte(manifest), 0o644))
	startIn(t, home).end()
}

func TestSettingsHoldInBothModes(t *testing.T) {
	f := newFakeCluster(t)
	startIn(t, f.dir, strongSettings...).end()
	mustAskFor(t, f.newBroker(), strongLines...) // before the migration
	f.startBroker(append(strongSettings, "offsets.retention.minutes=20000")...).end()
	all := []string{strongLines[0], "offsets.retention.minutes=20000", strongLines[1]}
	mustAskFor(t, f.newBroker("node.id=7"), all...)
	back := quietOptions(f.newBroker().config)
	back.ForceStandalone = true
	mustAskFor(t, New(back), all...)
	f.startBroker("log.retention.ms=1", "offsets.retention.minutes=1", "authorizer.class.name=").end()
	f.startBroker().end()
}

func TestMissingAndDamagedSettings(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	name := filepath.Join(dir, layout.SettingsName)
	startIn(t, dir, strongSettings...).end()
	content, err := os.ReadFile(name)
	testutil.Must(t, err)
	for _, damaged := range [][]byte{nil, bytes.Replace(content, []byte("-1"), []byte("11"), 1)} {
		testutil.Must(t, os.WriteFile(name, damaged, 0o644))
		if _, err := tryStart(t, loadConfig(t, "log.dirs="+dir)); err == nil || !strings.Contains(err.Error(), name+" is damaged") {
			t.Fatalf("the start on %q: %v", damaged, err)
		}
	}
	testutil.Must(t, os.Remove(name)) // as in the directory of an earlier release
	startIn(t, dir).end()
}

func TestSettingsAreRecordedWhenTheVolumeWorksAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startIn(t, dir).end()
	obstacle := filepath.Join(dir, layout.SettingsName+".tmp")
	testutil.Must(t, os.MkdirAll(filepath.Join(obstacle, "kept"), 0o755))
	c := startIn(t, dir, strongSettings...)
	testutil.Must(t, os.RemoveAll(obstacle))
	testutil.Await(t, "the settings are recorded", func() bool {
		last, _ := c.acceptedSettings(dir)
		return last["log.retention.ms"] == "-1"
	})
}

func TestBackupsRecordTheSettings(t *testing.T) {
	t.Parallel()
	const bucketLine = "object.storage.url=s3://memory"
	for mode, prepare := range archivingModes(slices.Concat(strongSettings, withBucket)) {
		t.Run(mode, func(t *testing.T) {
			store := new(membucket.Store)
			c := prepare(t, store)()
			c.fill("orders", 1, nil)
			c.cutNow()
			directory := filepath.Join(t.TempDir(), "backup")
			_, err := backup.Take(t.Context(), backup.Options{Dir: directory, LogDirs: c.config.LogDirs, Progress: t.Output()})
			testutil.Must(t, err)
			c.end()

			restore := func(o backup.Options) string {
				o.LogDirs, o.Progress = []string{t.TempDir()}, t.Output()
				o.NodeID = c.config.NodeID
				_, err := backup.Restore(t.Context(), o)
				testutil.Must(t, err)
				return o.LogDirs[0]
			}
			for _, copied := range []string{
				restore(backup.Options{Dir: directory}),
				restore(backup.Options{Bucket: store, RestoreOptions: backup.RestoreOptions{Copy: true}}),
			} {
				mustAskFor(t, standaloneIn(t, copied), strongLines...)
				startIn(t, copied, strongSettings...).end()
			}
			successor := restore(backup.Options{Dir: directory, RestoreOptions: backup.RestoreOptions{BrokerURL: "s3://memory"}})
			mustAskFor(t, standaloneIn(t, successor, strongSettings...), bucketLine)
			successor = restore(backup.Options{Bucket: store, RestoreOptions: backup.RestoreOptions{Force: true, BrokerURL: store.String()}})
			mustAskFor(t, standaloneIn(t, successor, strongSettings...), "object.storage.url="+store.String())
		})
	}
}
