package operator

import "os"

// These tests name buckets and send them nothing. Should one reach the SDK, it must not ask a metadata address.
func init() {
	if err := os.Setenv("AWS_EC2_METADATA_DISABLED", "true"); err != nil {
		panic(err)
	}
}
