package codec

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEncodedBytesBoundsEveryResponse(t *testing.T) {
	t.Parallel()
	for key := range int16(kmsg.MaxKey + 1) {
		response := kmsg.ResponseForKey(key)
		if response == nil {
			continue
		}
		populate(reflect.ValueOf(response).Elem())
		for version := range response.MaxVersion() + 1 {
			response.SetVersion(version)
			if bound, actual := EncodedBytes(response), len(response.AppendTo(nil)); bound < int64(actual) {
				t.Errorf("%s v%d: %d bytes, measured %d", kmsg.NameForKey(key), version, actual, bound)
			}
		}
	}
}
