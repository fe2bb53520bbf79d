package serde

import (
	"encoding/json"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/testkit/testutil"
)

const everyProtobufType = `syntax = "proto2";
	import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
	import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
	import "confluent/type/decimal.proto";
	message M {
		optional sint64 n = 1; repeated float f = 2 [packed = true]; repeated E e = 3;
		oneof o { string s = 4; bytes b = 5; }
		map<string, M> m = 6; map<int32, fixed64> k = 7;
		repeated group G = 8 { optional M m = 1; }
		repeated google.protobuf.Any any = 9; optional google.protobuf.Value v = 10;
		optional google.protobuf.Timestamp at = 11; optional google.protobuf.UInt64Value u = 12;
		repeated confluent.type.Decimal d = 13;
		extensions 14 to 15;
		message Inner { required bool r = 1; }
	}
	enum E { A = 0; B = 1; }
	extend M { optional double x = 14; }`

// It calls the codec itself, because Registry.Decode turns a panic into an error.
func FuzzProtobufRecord(f *testing.F) {
	c, err := compileProtobuf(&bundle{root: sr.Schema{Schema: everyProtobufType}})
	testutil.Must(f, err)
	encoder, err := c.encoder("M")
	testutil.Must(f, err)
	for _, text := range []string{
		`{"n":-1,"f":[1.5,"NaN"],"e":["B"],"s":"é","[x]":2}`,
		`{"m":{"a":{"b":"AA=="}},"k":{"1":2},"g":[{"m":{}}]}`,
		`{"any":[{"@type":"x/M","d":[1.5]},{"@type":"x/Other","valueBase64":"CAU="}]}`,
		`{"any":[{"@type":"x/google.protobuf.Duration","value":"5s"}]}`,
		`{"v":{"a":[null,1,"x"]},"at":"2026-01-01T00:00:00.5Z","u":7}`,
		`{"d":[-123.45]}`,
	} {
		seed, err := encoder.appendPayload(nil, []byte(text))
		testutil.Must(f, err)
		f.Add(seed)
	}
	f.Add([]byte("\x04\x00\x02\x08\x01"))
	f.Fuzz(func(t *testing.T, payload []byte) {
		decoded, err := c.decode(payload)
		if err != nil {
			return
		}
		if !json.Valid(decoded.JSON) || len(decoded.JSON) > int(budgetFor(payload)) {
			t.Fatalf("%d bytes become %d: %.200s", len(payload), len(decoded.JSON), decoded.JSON)
		}
		hidden := decoded.Hidden()
		if decoded.Tree() == nil {
			t.Fatalf("%.200s has no tree; hidden: %v", decoded.JSON, hidden)
		}
	})
}
