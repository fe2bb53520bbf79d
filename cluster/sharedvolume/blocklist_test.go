package sharedvolume

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"
)

func TestBlocklistingNamesTheRemedy(t *testing.T) {
	const ceph = "90 30 0:50 / /data rw - ceph 10.0.0.1:/ rw\n"
	const nfs = "90 30 0:50 / /data rw - nfs4 10.0.0.1:/ rw\n"
	for _, test := range []struct {
		cause  syscall.Errno
		mounts string
		want   bool
	}{
		{syscall.ESHUTDOWN, "", true},
		{syscall.EACCES, ceph, true},
		{syscall.EACCES, nfs, false},
		{syscall.ENOSPC, ceph, false},
	} {
		err := explainBlocklisting(&fs.PathError{Op: "open", Err: test.cause}, test.mounts)
		named := strings.Contains(err.Error(), "recover_session=clean")
		if named != test.want || !errors.Is(err, test.cause) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
