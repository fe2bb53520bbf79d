package main

import (
	"testing"

	"kaas/meta/config"
)

func TestPrintedTrashCommandFindsTheLogDirs(t *testing.T) {
	for want, f := range map[string]trashFlags{
		"":                                      {},
		" --config /etc/kaas/server.properties": {file: "/etc/kaas/server.properties"},
		` --config 'it'\''s $x' --override 'log.dirs=/a b,/c'`: {"it's $x", []string{"log.dirs=/a b,/c", "ssl.key.password=hunter2"}},
	} {
		if got := f.forShell(&config.Broker{LogDirs: []string{"/a b", "/c"}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
