package layout

// Names in the directory of a partition with remote segments (docs/dev/formats/remote.md).
const (
	// RemoteName lists the segments that are in the bucket only.
	RemoteName = "kaas-remote"
	// RemoteGuardName is there whenever RemoteName may be, and shows its loss. Releases without tiering take it
	// for an unreadable compacted segment and keep the partition offline.
	RemoteGuardName = "09223372036854775807" + LogSuffix + SwapSuffix
)
