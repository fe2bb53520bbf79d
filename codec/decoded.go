package codec

import "github.com/twmb/franz-go/pkg/kmsg"

// Decoded returns an API.Handle that decodes the request for handle. Q is the message of the API's
// key. A request that cannot be decoded fails, and handle is not called.
func Decoded[Q kmsg.Request](handle func(r *Request, message Q)) func(*Request) {
	return func(r *Request) {
		if message, ok := decodeOrFail[Q](r); ok {
			handle(r, message)
		}
	}
}

// DecodedRefusal is Decoded for API.Refuse.
func DecodedRefusal[Q kmsg.Request](
	refuse func(r *Request, message Q, errorCode int16, throttleMs int32),
) func(*Request, int16, int32) {
	return func(r *Request, errorCode int16, throttleMs int32) {
		if message, ok := decodeOrFail[Q](r); ok {
			refuse(r, message, errorCode, throttleMs)
		}
	}
}

func decodeOrFail[Q kmsg.Request](r *Request) (message Q, ok bool) {
	message = kmsg.RequestForKey(r.Key).(Q)
	if err := r.Decode(message); err != nil {
		r.Fail(err)
		return message, false
	}
	return message, true
}
