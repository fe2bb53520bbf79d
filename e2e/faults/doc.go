// Package faults runs three brokers on one shared volume under load, injects faults, and checks what
// the clients saw. Its tests have the build tag faults; docs/dev/testing.md describes them.
//
// The script sandbox gives a run its own namespaces. The brokers run on a machine that the tests reach
// through a shell: this one, or the QEMU guest of the script nfs-guest. There, the script volume-sshfs,
// volume-cephfs or volume-nfs mounts the volume once for each broker and injects its faults.
package faults
