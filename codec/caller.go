package codec

import "log/slog"

// Caller returns the attributes that name a request's sender in a log line.
func (r *Request) Caller() slog.Attr {
	return slog.Group("", "principal", r.Session.Principal, "host", r.Session.RemoteHost, "request", r.API.Name)
}
