package filestore

import (
	"encoding/binary"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"kaas/meta"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// Both topics of a file are served however it was saved, and it stays readable with status.
func TestFilesAsEditorsSaveThem(t *testing.T) {
	t.Parallel()
	a, b := manifestOf("a", "  partitions: 3 # für später\n"), manifestOf("b", "  partitions: 4\n")
	both := a + "---\n" + b
	crlf := strings.ReplaceAll(both, "\n", "\r\n")
	for name, text := range map[string]string{
		"upper.YAML":         both,
		"mixed.Yml":          both,
		"bom.yaml":           "\ufeff" + both,
		"bom-separator.yaml": "\ufeff" + "---\n" + both,
		"bom-joined.yaml":    "\ufeff" + "---\n" + a + "\ufeff" + "---\n" + b,
		"bom-behind.yaml":    "\ufeff" + a + "---\n" + "\ufeff" + b,
		"bom-json.yaml":      "\ufeff" + `{"apiVersion": "kaas.io/v1alpha1", "kind": "KafkaTopic", "metadata": {"name": "a"}, "spec": {"partitions": 3}} # für später` + "\n---\n" + b,
		"crlf.yaml":          crlf,
		"cr.yaml":            strings.ReplaceAll(both, "\n", "\r"),
		"utf16le.yaml":       inUTF16(binary.LittleEndian, "\ufeff"+crlf),
		"utf16be.yaml":       inUTF16(binary.BigEndian, "\ufeff"+both),
		"directives.yaml":    "%YAML 1.1\n---\n" + a + "...\n%YAML 1.1\n---\n" + b,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write(t, filepath.Join(dir, name), text)
			s := openStore(t, dir)
			startReconciler(t, s, nil)
			written := read(t, filepath.Join(dir, name))
			documents, err := parseFile(written)
			if err != nil || len(documents) != 2 || !strings.Contains(written, "# für später") {
				t.Fatalf("%v\n%s", err, written)
			}
			for i, document := range documents {
				if topic := document.object.(*meta.KafkaTopic); !topic.Ready() || int(topic.Status.PartitionCount) != 3+i || document.note != "" {
					t.Errorf("%+v %s", topic, document.note)
				}
			}
		})
	}
}

// A slip in one document of several must not look as if that document was removed.
func TestUnreadableDocumentIsNoDeletion(t *testing.T) {
	t.Parallel()
	a, b := manifestOf("a", "  partitions: 1\n"), manifestOf("b", "  partitions: 1\n")
	changed := func(old, now string) string { return a + "---\n" + strings.Replace(b, old, now, 1) }
	for name, c := range map[string]struct{ text, want string }{
		"group":        {changed("kaas.io", "kas.io"), "no longer holds KafkaTopic b"},
		"kind":         {changed("kaas.io/v1alpha1\nkind: KafkaTopic", "kafka.strimzi.io/v1\nkind: Topic"), "no longer holds KafkaTopic b"},
		"end marker":   {a + "...\n" + b, "more text follows"},
		"indentation":  {" " + strings.ReplaceAll(strings.TrimSuffix(a, "\n"), "\n", "\n ") + "\n" + b, "more text follows"},
		"no separator": {a + b, "is given twice"},
		"tab":          {changed("  partitions", "\tpartitions"), "indented with a tab"},
		"quoted":       {changed("partitions: 1", `partitions: "1"`), "a number without quotes"},
		"latin-1":      {changed("partitions: 1", "partitions: 1 # f\xfcr"), "is not UTF-8"},
		"cut UTF-16":   {inUTF16(binary.LittleEndian, "\ufeff"+a+"---\n"+b)[:2*len(a)+3], "damaged UTF-16"},
		"no mark":      {inUTF16(binary.LittleEndian, a+"---\n"+b), "without a byte order mark"},
		"aliases":      {changed("partitions: 1", "x: &x [*x]"), "levels deep"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write(t, filepath.Join(dir, "both.yaml"), a+"---\n"+b)
			s := openStore(t, dir)
			write(t, filepath.Join(dir, "both.yaml"), c.text)
			look(s, time.Minute)
			look(s, time.Hour)
			condition := meta.FindCondition(mustTopic(t, s, "b").Status.Conditions, ConditionFileValid)
			if condition == nil || !strings.Contains(condition.Message, c.want) {
				t.Errorf("%+v, want %q", condition, c.want)
			}
		})
	}
}
