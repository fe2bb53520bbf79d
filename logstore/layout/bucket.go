package layout

import "path/filepath"

// BucketName is the directory in which a volume records its place in a bucket. It is in the home
// directory, and on a shared volume beside the incarnations. Ours.
const BucketName = "kaas-bucket"

// IncarnationsName is the directory of a shared volume that has the brokers' log directories.
const IncarnationsName = "incarnations"

// BucketDir returns the path of BucketName for a store with this home directory.
func BucketDir(home string) string {
	if parent := filepath.Dir(home); filepath.Base(parent) == IncarnationsName {
		home = filepath.Dir(parent)
	}
	return filepath.Join(home, BucketName)
}
