// Package clouddisk mounts a real ext4 or XFS on a simulated block volume, which has the bandwidth,
// operation rate and latency of a rented disk, and whose power can be cut. It needs root, FUSE
// and loop devices.
//
// The file system is on a loop device, whose backing file a FUSE server serves from memory. That
// server is a second process of the calling program, so the caller's garbage collections do not
// stall the disk. It also owns the mounts, and removes them when its standard input ends. So
// nothing stays behind if the caller panics or is killed.
//
// A program that calls [New] must begin its main or TestMain with:
//
//	if clouddisk.IsServer() {
//		os.Exit(clouddisk.Serve())
//	}
package clouddisk
