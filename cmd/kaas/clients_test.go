package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestClientsRefusesBadFlagsBeforeItConnects(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"--by ip": "--by takes user, client-id or host", "--by=": "--by is empty", "--topic=": "--topic is empty",
		"--producer-id -1": "must not be negative", "--producer-id 1 --by user": "leave one out", "-t a -t b": "given once",
	} {
		cmd := rootCommand()
		// The timeout would end the command before it dials, if it took the flags.
		cmd.SetArgs(strings.Fields("clients --timeout 0s " + flags))
		if err := cmd.ExecuteContext(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", flags, err, want)
		}
	}
}
