package text

import "testing"

func TestNotations(t *testing.T) {
	t.Parallel()
	for bytes, want := range map[int64][3]string{
		0:          {"0B", "0 bytes", "0 B"},
		999:        {"999B", "999 bytes", "999 B"},
		1000:       {"1000B", "1000 bytes", "0.98 KiB"},
		1536:       {"1.5KiB", "1536 bytes", "1.5 KiB"},
		1000 << 10: {"1.0MiB", "1024000 bytes", "0.98 MiB"},
		1 << 20:    {"1.0MiB", "1.0 MiB", "1 MiB"},
		5 << 30:    {"5.0GiB", "5120.0 MiB", "5 GiB"},
		1 << 60:    {"1024.0PiB", "1099511627776.0 MiB", "1073741824 GiB"},
	} {
		rounded := Rounded(float64(bytes), 1024, " B", " KiB", " MiB", " GiB")
		if got := [3]string{Size(bytes), SizeUpToMiB(bytes), rounded}; got != want {
			t.Errorf("%d bytes are written as %q, want %q", bytes, got, want)
		}
	}
}
