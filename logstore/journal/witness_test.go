package journal

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// witnessedHalfBytes takes three blocks of putNoted.
const witnessedHalfBytes = 4 * Alignment

func witnessed(t *testing.T, fsys vfs.FS) *Journal {
	t.Helper()
	j := made(t, fsys, witnessedHalfBytes)
	testutil.Must(t, j.Mark())
	return j
}

// putNoted writes blocks as a pipeline does.
func putNoted(t *testing.T, j *Journal, blocks int) {
	t.Helper()
	for range blocks {
		if j.Room() <= Alignment {
			j.Turn()
		}
		testutil.Must(t, j.Probe())
		put(t, j, 0, "x")
		j.Note()
	}
}

func lossOf(t *testing.T, fsys vfs.FS) *Loss {
	t.Helper()
	c, err := Load(fsys, dir, math.MaxUint64)
	testutil.Must(t, err)
	loss, err := FindLoss(fsys, dir, c)
	testutil.Must(t, err)
	if c != nil {
		testutil.Must(t, c.Close())
	}
	return loss
}

func overwrite(t *testing.T, fsys vfs.FS, name string, content []byte) {
	t.Helper()
	f, err := fsys.OpenFile(dir+"/"+name, 0)
	testutil.Must(t, err)
	testutil.Must(t, vfs.WriteAndClose(f, content))
}

func TestNoPowerFailureLooksLikeALoss(t *testing.T) {
	t.Parallel()
	m := disk(t)
	random := rand.New(rand.NewPCG(uint64(testutil.Seed(t)), 0))
	fsys := &vfs.Faulty{FS: m, Before: func(op vfs.Op) error {
		for range 12 {
			clone, err := m.Clone(random.IntN)
			testutil.Must(t, err)
			if loss := lossOf(t, clone); loss != nil {
				t.Fatalf("before %+v: %v", op, loss)
			}
			testutil.Must(t, clone.Close())
		}
		return nil
	}}
	j := witnessed(t, fsys)
	putNoted(t, j, 8)
	testutil.Must(t, j.Close())
	c, err := Load(fsys, dir, math.MaxUint64)
	testutil.Must(t, err)
	j, err = c.Resume()
	testutil.Must(t, err)
	putNoted(t, j, 5)
	testutil.Must(t, j.Remove())
}

func TestHalfOfZerosIsNoticedAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	m := disk(t)
	j := witnessed(t, m)
	for blocks := 1; blocks <= 8; blocks++ {
		putNoted(t, j, 1)
		for half, name := range Names {
			clone, err := m.Clone(func(int) int { return 0 })
			testutil.Must(t, err)
			overwrite(t, clone, name, make([]byte, witnessedHalfBytes))
			used := half == 0 || blocks > 3
			if loss := lossOf(t, clone); (loss != nil) != used {
				t.Errorf("zeros in %s after %d blocks: %v", name, blocks, loss)
			}
			testutil.Must(t, clone.Close())
		}
	}
}

func TestEachOlderCopyOfAHalfIsNoticed(t *testing.T) {
	t.Parallel()
	m := disk(t)
	j := witnessed(t, m)
	var copies [2][]string
	for range 9 {
		for half, name := range Names {
			content, err := vfs.ReadFile(m, dir+"/"+name, witnessedHalfBytes)
			testutil.Must(t, err)
			copies[half] = append(copies[half], string(content))
		}
		putNoted(t, j, 1)
	}
	for half, name := range Names {
		present, err := vfs.ReadFile(m, dir+"/"+name, witnessedHalfBytes)
		testutil.Must(t, err)
		for blocks, content := range copies[half] {
			overwrite(t, m, name, []byte(content))
			if loss := lossOf(t, m); (loss == nil) != (content == string(present)) {
				t.Errorf("%s as it was after %d blocks: %v", name, blocks, loss)
			}
		}
		overwrite(t, m, name, present)
	}
}

func TestOwnerThatWritesDuringAReadCausesNoLoss(t *testing.T) {
	t.Parallel()
	for blocks := 1; blocks <= 7; blocks++ {
		m := disk(t)
		j := witnessed(t, m)
		putNoted(t, j, 5)
		writing := &vfs.Faulty{FS: m, Before: func(vfs.Op) error {
			putNoted(t, j, blocks)
			return nil
		}}
		if loss := lossOf(t, writing); loss != nil {
			t.Errorf("%d blocks before each read: %v", blocks, loss)
		}
	}
}

func TestHalfIsKeptIfTheWitnessCannotBeSynced(t *testing.T) {
	t.Parallel()
	m := disk(t)
	var failure error
	j := witnessed(t, &vfs.Faulty{FS: m, Before: func(op vfs.Op) (err error) {
		if op.Kind == vfs.OpDatasync && op.Name == dir+"/"+vfs.MarkName {
			err, failure = failure, nil
		}
		return err
	}})
	putNoted(t, j, 6)
	j.Turn()
	failure = unix.EIO
	var b Block
	b.Reset()
	for _, err := range []error{j.Write(&b), j.Probe(), j.Write(&b)} {
		if !errors.Is(err, ErrWitness) || !errors.Is(err, unix.EIO) {
			t.Errorf("got %v", err)
		}
	}
}

func TestStoredWitness(t *testing.T) {
	t.Parallel()
	const end = "000000000000004d 0000000000000109\n"
	const whole = end + "0000000000000007 67b03550\n"
	for text, want := range map[string]blockRange{
		"":                             {},
		end:                            {id: 77, last: 0x109},
		whole:                          {id: 77, first: 7, last: 0x109},
		whole[:40]:                     {last: 1},
		end[:31] + "ff" + whole[33:]:   {last: 1},
		string(make([]byte, len(end))): {last: 1},
	} {
		if got := decodeRange([]byte(text)); got != want {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}
