package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// This file finds the volumes and the configuration file that were mounted into a broker's
// container, also at the places of other Kafka images, and warns when data is on no volume.

// imageVariable is set by the image. It selects the image's defaults, which must lose against a
// mounted file. A KAFKA_ variable would win.
const imageVariable = "KAAS_IMAGE"

// imageDataDir is the volume that the image declares.
const imageDataDir = "/data"

// otherImageDirs are the default log directories of other images. The Dockerfile and tools/dist create
// them, because a new named volume gets the owner of the directory that it covers.
var otherImageDirs = []string{
	"/var/lib/kafka/data",      // Confluent
	"/bitnami/kafka/data",      // Bitnami
	"/tmp/kraft-combined-logs", // Apache, without variables
	"/tmp/kafka-logs",          // Apache
	"/kafka/data",              // Debezium; wurstmeister mounts /kafka too
}

// otherImageConfigFiles are where the images of Apache and Bitnami take a mounted configuration from.
var otherImageConfigFiles = []string{
	"/mnt/shared/config/server.properties",
	"/bitnami/kafka/config/server.properties",
	"/opt/bitnami/kafka/config/server.properties",
}

// containerRoot is the directory that stands for "/". It is empty except in tests.
type containerRoot string

// isImage says whether env, as os.Environ returns it, is that of the kaas image.
func isImage(env []string) bool { return slices.Contains(env, imageVariable+"=true") }

// isMainProcess says whether this process is what a container of any image was started for,
// directly or through a shell or an init program.
func isMainProcess() bool {
	return os.Getppid() <= 1 && (os.Getenv("KUBERNETES_SERVICE_HOST") != "" || exists("/.dockerenv") || exists("/run/.containerenv"))
}

// exists counts a file that cannot be looked at as present, so that its user reports the error.
func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

func (r containerRoot) hasData(dir string) bool {
	return exists(filepath.Join(string(r), dir, "meta.properties"))
}

// ConfigFile returns the file that was mounted for another image, or "".
func (r containerRoot) ConfigFile() string {
	for _, file := range otherImageConfigFiles {
		if exists(string(r) + file) {
			return string(r) + file
		}
	}
	return ""
}

// DefaultDir returns the log directory of a configuration that names none: the one that has data,
// else the one on a mounted volume, else /data.
func (r containerRoot) DefaultDir() (string, error) {
	if r.hasData(imageDataDir) {
		return imageDataDir, nil
	}
	withData := slices.DeleteFunc(slices.Clone(otherImageDirs), func(dir string) bool { return !r.hasData(dir) })
	if len(withData) > 1 {
		return "", fmt.Errorf("there is a broker's data in %s; choose with log.dirs (KAFKA_LOG_DIRS)", strings.Join(withData, " and in "))
	}
	return slices.Concat(withData, r.mountedDirs(), []string{imageDataDir})[0], nil
}

// mountedDirs returns those of otherImageDirs for which a volume was mounted.
func (r containerRoot) mountedDirs() (dirs []string) {
	mounts := r.mounts()
	for _, dir := range otherImageDirs {
		m := mounts.holding(dir)
		if m.isVolume() && !m.readOnly && !slices.Contains([]string{"/tmp", "/var", "/var/lib"}, m.point) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// CheckImageDirs is for a broker in the image that is about to use dirs. overridden says that they
// come from a setting which earlier images replaced with /data.
func (r containerRoot) CheckImageDirs(dirs []string, overridden bool) (warnings []string, err error) {
	dirs = absolute(dirs)
	if usesOwn := slices.Contains(dirs, imageDataDir); !usesOwn && r.hasData(imageDataDir) {
		text := fmt.Sprintf("%s holds a broker's data, but the log directory is %s", imageDataDir, strings.Join(dirs, ","))
		if overridden && !slices.ContainsFunc(dirs, r.hasData) {
			return nil, fmt.Errorf("%s, which is empty. Move the data there, or set KAFKA_LOG_DIRS to the directory that you want", text)
		}
		warnings = append(warnings, text+", so that data is not served; set KAFKA_LOG_DIRS="+imageDataDir+" to serve it")
	} else if usesOwn {
		for _, dir := range r.mountedDirs() {
			if !slices.Contains(dirs, dir) {
				warnings = append(warnings, fmt.Sprintf("the volume at %s is not used, because the log directory is %s; to use it, stop the broker and move the data there", dir, imageDataDir))
			}
		}
	}
	for _, dir := range dirs {
		if err := r.checkWritable(dir); err != nil {
			return nil, err
		}
	}
	return warnings, nil
}

// checkWritable explains the usual failure of a volume that another image's user owns.
func (r containerRoot) checkWritable(dir string) error {
	existing := dir
	for existing != "/" && !exists(string(r)+existing) {
		existing = filepath.Dir(existing)
	}
	if err := mayWriteIn(string(r) + existing); errors.Is(err, syscall.EACCES) {
		return fmt.Errorf("log directory %s: %s: %w for user %d; mount a volume that this user owns (chown -R %[4]d), or run the container as the volume's owner (--user, or user: in a compose file)",
			dir, existing, err, os.Getuid())
	}
	return nil // the log store reports other errors
}

// VolumeWarnings names the directories whose data does not outlive the container.
func (r containerRoot) VolumeWarnings(dirs []string) (warnings []string) {
	mounts := r.mounts()
	if mounts == nil {
		return []string{"cannot tell whether the data is on a volume, because /proc/self/mountinfo cannot be read"}
	}
	for _, dir := range absolute(dirs) {
		m := mounts.holding(dir)
		if !m.isVolume() { // only now, because looking at a network volume can hang
			if target, err := filepath.EvalSymlinks(string(r) + dir); err == nil {
				m = mounts.holding(strings.TrimPrefix(target, string(r)))
			}
		}
		switch {
		case !m.isVolume():
			warnings = append(warnings, "the log directory "+dir+" is on no volume, so its data is lost with the container; mount a volume there")
		case m.isAnonymous():
			warnings = append(warnings, "the log directory "+dir+" is on no volume of yours but on an anonymous or temporary one, which a new container may not get; mount a named volume or a claim at "+m.point)
		}
	}
	return warnings
}

func absolute(dirs []string) []string {
	out := slices.Clone(dirs)
	for i, dir := range dirs {
		if path, err := filepath.Abs(dir); err == nil {
			out[i] = path
		}
	}
	return out
}
