package filestore

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestNewManifestIsKnownAsTheParserReadsIt(t *testing.T) {
	t.Parallel()
	random := testutil.Rand(t)
	pieces := []string{"a", "no", "1", "0.5", " ", "\n", "\r", "\t", "\x00", "\xff", "\u0085", "\u2028", "\ufeff", "é", "😀",
		"---", "<<", ": ", " #", `"`, "'", `\`, "~", "&", ",", "=", strings.Repeat("long ", 250)}
	text := func() (s string) {
		for range random.IntN(4) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}
	for range 300 {
		config := meta.NewKafkaConfig(meta.KindQuota, "clients/"+text())
		config.Metadata.Annotations = map[string]string{text(): text()}
		values := []any{text(), int64(1) << 62, uint64(1) << 63, 1e21, 1e-7, -0.5, json.Number("1.50"), true, nil, []any{text()}, map[string]any{}}
		config.Spec.Config = map[string]any{text(): values[random.IntN(len(values))]}
		encoded, known, err := encodeNew(config)
		testutil.Must(t, err)
		parsed, err := parseFile(encoded)
		if err != nil || !reflect.DeepEqual(known, parsed) {
			t.Fatalf("%v: the store has %+v for\n%s", err, known, encoded)
		}
	}
}
