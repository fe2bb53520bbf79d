package console

import (
	"net/http"
	"slices"
	"time"
)

// consoleFormBytes is the largest form, as the browser encodes it.
const consoleFormBytes = 256 << 10

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

func setSecurityHeaders(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin") // with no-referrer, a form's Origin would be null
	h.Set("Cache-Control", "no-store")
}

// admitChange reads the form of a POST. If it returns false, it has answered.
func admitChange(w http.ResponseWriter, r *http.Request) bool {
	if changes := slices.Contains([]string{"/produce", "/reset", "/restore"}, r.URL.Path); !changes || r.Method != http.MethodPost {
		w.Header().Set("Allow", "GET, HEAD"+toneIf(changes, ", POST"))
		http.Error(w, "this page does not take this method", http.StatusMethodNotAllowed)
		return false
	}
	// These fail only if the client has gone, or for a test's writer, which has no deadline.
	receiver := http.NewResponseController(w)
	_ = receiver.SetReadDeadline(time.Now().Add(consoleRequestTimeout))
	r.Body = http.MaxBytesReader(w, r.Body, consoleFormBytes)
	if err := r.ParseForm(); err != nil {
		http.Error(w, "the form is damaged, or larger than "+formatBytes(consoleFormBytes)+"; use kaas produce for large messages", http.StatusBadRequest)
		return false
	}
	_ = receiver.SetReadDeadline(time.Time{})
	return true
}
