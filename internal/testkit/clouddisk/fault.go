package clouddisk

import "bytes"

// Fault selects writes by their content. They fail with EIO and do not reach the disk. The zero
// value selects none.
type Fault struct {
	With    []byte
	Without []byte // if not empty
	Skip    int    // so many selected writes succeed first
	Times   int
}

// SetFault replaces the volume's fault, until the next Remount.
func (v *Volume) SetFault(f Fault) error { return v.call(request{Action: setFault, Fault: f}) }

// FailedWrites counts the writes that the present fault has failed.
func (v *Volume) FailedWrites() (int, error) {
	err := v.call(request{Action: countFailed})
	return v.failedWrites, err
}

type faultState struct {
	Fault
	failed int
}

func (f *faultState) hits(write []byte) bool {
	if f.failed >= f.Times || !bytes.Contains(write, f.With) {
		return false
	}
	if len(f.Without) > 0 && bytes.Contains(write, f.Without) {
		return false
	}
	if f.Skip > 0 {
		f.Skip--
		return false
	}
	f.failed++
	return true
}

func (d *device) setFault(f Fault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = faultState{Fault: f}
}

func (d *device) failedWrites() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fault.failed
}
