//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"

	"kaas/archive/backup"
	"kaas/archive/undo"
	"kaas/meta/config"
)

// restoreTopic is kaas restore --topic.
func restoreTopic(ctx context.Context, out io.Writer, o backup.Options, cfg *config.Broker, topic, trashFlags string) error {
	r, err := undo.Topic(ctx, o, topic)
	if err != nil {
		return err
	}
	restart := ""
	if !r.Clustered && cfg.ObjectStorageURL == "" {
		restart = "A running broker without object.storage.url must be restarted first.\n"
	}
	_, err = fmt.Fprintf(out, "%s; topic %s is in the trash with %d committed offsets\n"+
		"Bring it back with this command; add --replace if the topic exists:\n  kaas trash restore %s%s\n%s",
		describeBackup(o, r.Summary), r.Entry.Name(), len(r.Entry.Offsets), r.Entry.ID(), trashFlags, restart)
	return err
}

// forShell returns the flags with which another command finds the same log directories. It repeats no other
// override, because one may hold a password.
func (f *trashFlags) forShell(cfg *config.Broker) (flags string) {
	if f.file != "" {
		flags += " --config " + shellWord(f.file)
	}
	if len(f.overrides) > 0 {
		flags += " --override " + shellWord("log.dirs="+strings.Join(cfg.LogDirs, ","))
	}
	return flags
}

func shellWord(text string) string {
	if regexp.MustCompile(`^[\w./][\w./,=-]*$`).MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
