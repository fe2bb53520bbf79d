// Package mountcheck judges a volume by the type and options of its mount. It writes nothing.
// `kaas doctor volume` prints the findings, and a broker's start acts on those that can lose records.
package mountcheck

import (
	"fmt"
	"slices"
	"strings"

	"kaas/internal/vfs"
)

// Loss says when a finding can lose acknowledged records.
type Loss int

const (
	// NoLoss is for a finding about speed or availability, or about something that is not known.
	NoLoss Loss = iota
	// WithMachine loses records only with the machine, on a mount that first tries and CI jobs use.
	// A broker warns, and starts.
	WithMachine
	// WhenShared loses records when several brokers use the volume.
	WhenShared
	// Always loses records with a single broker too.
	Always
)

// Finding is one problem of a mount.
type Finding struct {
	// Text names the problem and its remedy.
	Text string
	// Unsuitable fails the doctor's check. Other findings are warnings, which the user has to weigh.
	Unsuitable bool
	Loss       Loss
}

// All returns the findings of all checks. network is vfs.NetworkType.
func All(m vfs.Mount, network string) []Finding {
	_, version := NFSVersion(m, network)
	return slices.Concat(FileSystem(m, network), Options(m), version)
}

// CephFUSE is the type of ceph-fuse's mounts.
const CephFUSE = "fuse.ceph-fuse"

// objectMounts map each file to an object in a bucket.
var objectMounts = []string{"fuse.s3fs", "fuse.gcsfuse", "fuse.geesefs", "fuse.rclone"}

// FileSystem judges the type of a mount.
func FileSystem(m vfs.Mount, network string) []Finding {
	switch {
	case m.Kind == "tmpfs" || m.Kind == "ramfs":
		text := m.Kind + " keeps its files in memory, so they are lost with the machine"
		return []Finding{{Text: text, Loss: WithMachine}}
	case slices.Contains(objectMounts, m.Kind):
		text := m.Kind + " maps files to objects, so a crash can undo a sync or tear a rename; " +
			"use a disk or a network file system, and object.storage.url for the bucket"
		return []Finding{{Text: text, Unsuitable: true, Loss: Always}}
	case network == "FUSE" && m.Kind != CephFUSE:
		kind := m.Kind
		if kind == "" {
			kind = network
		}
		text := kind + " is a FUSE file system; its documentation must promise that fsync and " +
			"O_DIRECT reach the server"
		return []Finding{{Text: text}}
	}
	return nil
}

// Options judges the options of a mount, and the caches of GlusterFS.
func Options(m vfs.Mount) (findings []Finding) {
	if m.Kind == "" {
		return []Finding{{Text: "the mount is not in /proc/self/mountinfo, so its options are not checked"}}
	}
	has := func(options ...string) bool {
		return slices.ContainsFunc(options, func(o string) bool { return slices.Contains(m.Options, o) })
	}
	add := func(applies bool, f Finding) {
		if applies {
			findings = append(findings, f)
		}
	}
	nfs := strings.HasPrefix(m.Kind, "nfs")
	add(has("ro"), Finding{Unsuitable: true,
		Text: "the volume is mounted read-only; mount it read-write"})
	add(has("nobarrier", "barrier=0"), Finding{Loss: lossWithoutBarriers(m),
		Text: "write barriers are off, so synced data survives a power failure only in a protected " +
			"disk cache; mount without nobarrier"})
	add(nfs && has("nocto"), Finding{Unsuitable: true, Loss: WhenShared,
		Text: "with nocto an open does not see what another node has written; remove that option"})
	add(nfs && has("soft", "softerr"), Finding{Unsuitable: true, Loss: Always,
		Text: "on a soft mount a write that has timed out may still be applied later; mount with hard"})
	add(nfs && has("sync"), Finding{
		Text: "with sync or noac each append waits for the server; kaas syncs by itself, so remove the option"})
	if m.Kind == vfs.GlusterFS {
		findings = append(findings, glusterCaches(m)...)
	}
	return findings
}

// lossWithoutBarriers spares the system disk, because throwaway machines such as CI runners turn its
// barriers off. A container sees that disk as the mount of one of its directories.
func lossWithoutBarriers(m vfs.Mount) Loss {
	if m.Point == "/" || m.Root != "/" {
		return WithMachine
	}
	return Always
}

// NFSVersion wants the sessions of NFS 4.1. Without them a server may apply a repeated request twice, or
// an old one late. The version is empty for other volumes.
func NFSVersion(m vfs.Mount, network string) (version string, _ []Finding) {
	if !strings.HasPrefix(m.Kind, "nfs") && network != "NFS" {
		return "", nil
	}
	version = m.Option("vers")
	if minor := m.Option("minorversion"); version == "4" && minor != "" {
		version += "." + minor
	}
	switch version {
	case "":
		text := "the NFS version is not in /proc/self/mountinfo; make sure that it is 4.1 or later"
		return "", []Finding{{Text: text}}
	case "2", "3", "4", "4.0":
		text := fmt.Sprintf("NFS %s may apply a repeated request twice; mount with vers=4.1 or vers=4.2", version)
		return version, []Finding{{Text: text, Unsuitable: true, Loss: Always}}
	}
	return version, nil
}
