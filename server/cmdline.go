package server

import (
	"io"
	"net/http"
	"os"
	"strings"

	"kaas/meta/config"
)

// serveCmdline is pprof.Cmdline without the secrets that --override can carry.
func serveCmdline(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, strings.Join(redactArguments(os.Args), "\x00")) // the client has gone
}

func redactArguments(arguments []string) []string {
	redacted := make([]string, len(arguments))
	for i, argument := range arguments {
		if setting, ok := strings.CutPrefix(argument, "--override="); ok {
			argument = "--override=" + config.RedactSetting(setting)
		} else if i > 0 && arguments[i-1] == "--override" {
			argument = config.RedactSetting(argument)
		}
		redacted[i] = argument
	}
	return redacted
}
