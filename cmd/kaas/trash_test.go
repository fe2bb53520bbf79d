package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
)

// The tests of server cover what the trash does. This one covers the command line.
func TestTrashCommandLine(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	data := t.TempDir()
	start := func(topics ...string) *process {
		p := startProcess(t, onFreePorts("--override", "log.dirs="+data)...)
		c := dial(t, kafkaAddress(p.awaitReady()))
		for _, topic := range topics {
			createTopic(t, c, topic, 1)
		}
		return p
	}
	properties := filepath.Join(t.TempDir(), "server.properties")
	testutil.Must(t, os.WriteFile(properties, []byte("log.dirs="+data+"\n"), 0o600))
	expect := func(args, want string) {
		t.Helper()
		var out bytes.Buffer
		cmd := trashCommand()
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetArgs(strings.Fields(args))
		if err := cmd.Execute(); !strings.Contains(out.String(), want) {
			t.Fatalf("kaas trash %s: want %q, got %q, %v", args, want, out.String(), err)
		}
	}

	p := start("kept", "orders", "junk")
	p.signal(syscall.SIGTERM)
	p.awaitExit()
	for _, topic := range []string{"orders", "junk"} {
		testutil.Must(t, os.Remove(filepath.Join(data, "resources", "kafkatopic-"+topic+".yaml")))
	}
	start("orders")

	expect("list --override log.dirs="+t.TempDir(), "no broker data in")
	expect("list --override log.dirs="+data, "\njunk ")
	expect("purge junk --yes --config "+properties, ") is purged\n")
	expect("restore orders --config "+properties, "topic orders is not restored")
	expect("restore orders --replace --config "+properties, ") is restored\n")
}
