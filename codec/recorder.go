package codec

import "github.com/twmb/franz-go/pkg/kmsg"

// Recorder is a Sink that also gets the messages of its request, for the audit log.
type Recorder interface {
	Sink
	// Decoded is called with the request before the handler sees it.
	Decoded(kmsg.Request)
	// ValidateOnly is called for a dry run that the decoded request does not show.
	ValidateOnly()
	// Responding is called before Bytes and Done. It must not keep the response.
	Responding(kmsg.Response)
}

// Record makes the recorder the request's Sink.
func (r *Request) Record(recorder Recorder) {
	r.Sink, r.recorder = recorder, recorder
}
