package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newRoot makes a container with the anonymous volume of the image. A mount is POINT, or POINT:HOW
// where HOW is ro, tmpfs or the source. withData are directories.
func newRoot(t *testing.T, mounts, withData string) containerRoot {
	t.Helper()
	info := "1 0 0:30 / / rw - overlay overlay rw\n2 1 8:1 /var/lib/docker/volumes/" + strings.Repeat("a1", 32) + "/_data /data rw - ext4 /dev/sda1 rw\n"
	for mount := range strings.FieldsSeq(mounts) {
		point, how, _ := strings.Cut(mount, ":")
		source, options, kind := "/var/lib/docker/volumes/app_kafka/_data", "rw,relatime", "ext4"
		switch how {
		case "":
		case "ro":
			options = how
		case "tmpfs":
			kind = how
		default:
			source = how
		}
		info += "3 1 8:1 " + source + " " + point + " " + options + " master:1 - " + kind + " /dev/sda1 rw\n"
	}
	root := t.TempDir()
	files := map[string]string{"/proc/self/mountinfo": info}
	for dir := range strings.FieldsSeq(withData) {
		files[dir+"/meta.properties"] = ""
	}
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(root+path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return containerRoot(root)
}

func TestDefaultDir(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ mounts, withData, want string }{
		{"", "", "/data"},
		{"/var/lib/kafka/data", "", "/var/lib/kafka/data"},
		{"/var/lib/kafka", "", "/var/lib/kafka/data"},
		{"/bitnami", "", "/bitnami/kafka/data"},
		{"/bitnami/kafka", "", "/bitnami/kafka/data"},
		{"/tmp/kraft-combined-logs", "", "/tmp/kraft-combined-logs"},
		{"/kafka", "", "/kafka/data"},
		{"/bitnami/kafka/config/certs /var/lib/kaf /tmp /kafka:ro /var/lib/kafka/data:tmpfs", "", "/data"},
		{"/var/lib/kafka/data", "/data", "/data"},
		{"/var/lib/kafka/data", "/data /var/lib/kafka/data", "/data"},
		{"/var/lib/kafka/data /bitnami:ro", "/bitnami/kafka/data", "/bitnami/kafka/data"},
		{"/var/lib/kafka/data /bitnami", "/var/lib/kafka/data /bitnami/kafka/data", ""},
	} {
		if got, err := newRoot(t, c.mounts, c.withData).DefaultDir(); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestDataIsNotLeftBehindInSilence(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mounts, withData, dir string
		overridden            bool
		want                  string
	}{
		{"", "/data", "/data/", true, ""},
		{"/logs", "", "/logs", true, ""},
		{"/logs", "/data", "/logs", true, "error: /data holds a broker's data"},
		{"/logs", "/data /logs", "/logs", true, "that data is not served"},
		{"/logs", "/data", "/logs", false, "that data is not served"},
		{"/bitnami", "/data", "/data", false, "the volume at /bitnami/kafka/data is not used"},
	} {
		warnings, err := newRoot(t, c.mounts, c.withData).CheckImageDirs([]string{c.dir}, c.overridden)
		got := strings.Join(warnings, "\n")
		if err != nil {
			got = "error: " + err.Error()
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestVolumeWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ mounts, dir, want string }{
		{"/data", "/data/kaas", ""},
		{`/my\040logs`, "/my logs", ""},
		{"/data", "/link", ""},
		{"", "/data", "anonymous"},
		{"/data:/var/lib/kubelet/pods/1/volumes/kubernetes.io~empty-dir/data", "/data", "temporary"},
		{"/data", "/database", "lost with the container"},
		{"/var/lib/kafka/data", "/tmp/kraft-combined-logs", "lost with the container"},
		{"/data /data/kaas:tmpfs", "/data/kaas", "lost with the container"},
	} {
		root := newRoot(t, c.mounts, "/data")
		if err := os.Symlink("data", string(root)+"/link"); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(root.VolumeWarnings([]string{c.dir}), "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// Without its directory in the image, a new named volume would belong to root.
func TestImageHasEveryDirectory(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"../../Dockerfile", "../../tools/dist/image.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range append([]string{" " + imageVariable + "=true"}, otherImageDirs...) {
			if !strings.Contains(string(text), want[1:]) {
				t.Errorf("%s lacks %s", file, want)
			}
		}
	}
}
