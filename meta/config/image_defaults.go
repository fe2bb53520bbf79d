package config

import (
	"strings"

	"kaas/meta/jaas"
)

// This file has what differs in the kaas image.

const imageOrigin = "the default of the image"

// imageInput is readInput, and in the image adds its defaults, which every setting overrides. Without
// a file it takes the one that was mounted for another image.
func imageInput(root containerRoot, files, env, overrides []string) (*input, imageState, error) {
	if !isImage(env) {
		in, err := readInput(files, env, overrides)
		return in, imageState{}, err
	}
	found := ""
	if len(files) == 0 {
		if found = root.ConfigFile(); found != "" {
			files = []string{found}
		}
	}
	in, err := readInput(files, env, overrides)
	if err != nil {
		return nil, imageState{}, err
	}
	if _, ok := in.values["http.address"]; !ok {
		in.set("http.address", ":8080", imageOrigin)
	}
	state := imageState{active: true, root: root}
	jvmOptions, _ := lookup(env, "KAFKA_OPTS")
	state.namesJAASFile = jaas.FileInOptions(jvmOptions) != ""
	dirs, hasDirs := in.origins["log.dirs"]
	dir, hasDir := in.origins["log.dir"]
	switch {
	case hasDirs:
		state.dirsWereOverridden = found != "" && strings.HasPrefix(dirs, found)
	case hasDir:
		state.dirsWereOverridden = dir != "KAFKA_LOG_DIR" && dir != "--override"
	default:
		if dir, err = root.DefaultDir(); err != nil {
			return nil, imageState{}, err
		}
		in.set("log.dir", dir, imageOrigin)
	}
	return in, state, nil
}

type imageState struct {
	active bool
	root   containerRoot
	// dirsWereOverridden says that earlier images used /data in spite of this configuration.
	dirsWereOverridden bool
	namesJAASFile      bool
}

// CheckContainer returns what a broker in a container must say about its mounts before it
// starts. A cluster's volume is not looked at, because it may hang.
func (b *Broker) CheckContainer(clusterMode bool) (warnings []string, err error) {
	if b.Dev || b.Ephemeral || !b.image.active && !isMainProcess() {
		return nil, nil
	}
	if b.image.active && !clusterMode {
		if warnings, err = b.image.root.CheckImageDirs(b.LogDirs, b.image.dirsWereOverridden); err != nil {
			return nil, err
		}
		warnings = append(warnings, b.image.root.BitnamiWarnings(b.image.namesJAASFile)...)
	}
	return append(warnings, b.image.root.VolumeWarnings(b.LogDirs)...), nil
}
