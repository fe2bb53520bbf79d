package main

import (
	"context"
	"fmt"
	"io"

	"kaas/internal/archive/backup"
	"kaas/internal/archive/undo"
	"kaas/meta/config"
)

// restoreTopic is kaas restore --topic.
func restoreTopic(ctx context.Context, out io.Writer, o backup.Options, cfg *config.Broker, topic string) error {
	r, err := undo.Topic(ctx, o, topic)
	if err != nil {
		return err
	}
	restart := ""
	if !r.Clustered && cfg.ObjectStorageURL == "" {
		restart = "A running broker without object.storage.url must be restarted first.\n"
	}
	_, err = fmt.Fprintf(out, "%s; topic %s is in the trash with %d committed offsets\n"+
		"Bring it back with this command; add --replace if the topic exists:\n  kaas trash restore %s\n%s",
		describeBackup(o, r.Summary), r.Entry.Name(), len(r.Entry.Offsets), r.Entry.ID(), restart)
	return err
}
