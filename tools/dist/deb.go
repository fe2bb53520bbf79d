package main

import (
	"bytes"
	"io/fs"
	"regexp"
	"strings"
	"time"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
)

func packDeb(b build) ([]byte, error) {
	file := func(source, destination, kind string, mode fs.FileMode) *files.Content {
		return &files.Content{Source: source, Destination: destination, Type: kind, FileInfo: &files.ContentFileInfo{Mode: mode, MTime: b.time}}
	}
	info := nfpm.WithDefaults(&nfpm.Info{
		Name:          "kaas",
		Arch:          b.arch,
		Platform:      "linux",
		Version:       debianVersion(b.version, b.time),
		VersionSchema: "none",
		Section:       "net",
		Priority:      "optional",
		Maintainer:    "kaas developers",
		Description:   "Kafka-compatible broker\nkaas speaks Apache Kafka's protocol. It is one static binary and needs no JVM.",
		MTime:         b.time,
		Overridables: nfpm.Overridables{
			Depends: []string{"passwd", "init-system-helpers"}, // useradd, deb-systemd-invoke
			Contents: files.Contents{
				file(b.path, "/usr/bin/kaas", files.TypeFile, 0o755),
				file(b.benchPath(), "/usr/bin/kaas-bench", files.TypeFile, 0o755),
				file(unitPath, "/usr/lib/systemd/system/kaas.service", files.TypeFile, 0o644),
				file(configPath, "/etc/kaas/server.properties", files.TypeConfigNoReplace, 0o644),
				file(readmePath, "/usr/share/doc/kaas/README.md", files.TypeFile, 0o644),
			},
			Scripts: nfpm.Scripts{PostInstall: "deploy/deb/postinst", PreRemove: "deploy/deb/prerm", PostRemove: "deploy/deb/postrm"},
		},
	})
	var out bytes.Buffer
	err := deb.Default.Package(info, &out)
	return out.Bytes(), err
}

// described splits what git describe prints into release, prerelease, commits since the tag and "-dirty".
var described = regexp.MustCompile(`^v?(\d+(?:\.\d+)+)(-.+?)??(-\d+-g[0-9a-f]+)?(-dirty)?$`)

// debianVersion maps a version to one that dpkg sorts in the order of the commits. Without a
// release tag there is only a commit hash, which has no order, so the commit time comes first.
func debianVersion(version string, committed time.Time) string {
	dotted := strings.NewReplacer("-", ".", "_", ".").Replace
	match := described.FindStringSubmatch(version)
	if match == nil {
		return "0.0.0~git" + committed.Format("20060102150405") + "." + dotted(version)
	}
	out := match[1]
	if prerelease := match[2]; prerelease != "" {
		out += "~" + dotted(prerelease[1:])
	}
	if commits := match[3]; commits != "" {
		out += "+" + dotted(commits[1:])
	}
	if match[4] != "" {
		out += "+dirty"
	}
	return out
}
