package commitlog

import (
	"errors"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// volumeTest is a log directory with a separate write-ahead log, and one partition that has records in it.
type volumeTest struct {
	*testing.T
	m     *disk.Mem
	d     *Dir
	l     *Log
	acked int64
}

func newVolumeTest(t *testing.T, m *disk.Mem, dir string) *volumeTest {
	initDir(t, m, dir)
	v := &volumeTest{T: t, m: m}
	v.must(v.open(dir, DirOptions{WALDir: walVolume}))
	v.write()
	return v
}

func (v *volumeTest) must(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

// open opens a directory, which must have all acknowledged records unless it says otherwise.
func (v *volumeTest) open(dir string, o DirOptions) error {
	v.Helper()
	o.Logger, o.WALFileBytes, o.BallastBytes = quiet, 16<<10, -1
	d, err := OpenDir(v.m, dir, o)
	if err != nil {
		return err
	}
	v.Cleanup(func() { _ = d.Close() })

	v.d = d
	v.l, err = d.Open(crashID, DefaultOptions(), nil)
	v.must(err)
	if end := v.l.Bounds().End; end < v.acked && d.LostWAL() == "" {
		v.Fatalf("the log ends at %d, and %d records were acknowledged", end, v.acked)
	}
	return nil
}

func (v *volumeTest) write() {
	v.Helper()
	for range 3 {
		for v.d.wal.Keep() {
		}
		v.acknowledge()
	}
}

func (v *volumeTest) acknowledge() {
	v.Helper()
	appendOne(v, v.l, batch(v, plain(), 1, 1, 100), true)
	v.must(v.l.Sync())
	v.acked = v.l.Bounds().End
}

func (v *volumeTest) wantFormat(want int) {
	v.Helper()
	if meta, err := ReadMeta(v.m, v.d.path); err != nil || meta.format != want {
		v.Fatalf("format %d, want %d (%v)", meta.format, want, err)
	}
}

func (v *volumeTest) wantHomes(want int) {
	v.Helper()
	if list, _ := v.m.List(walVolume); len(list) != want {
		v.Fatalf("the volume has %v, want %d logs", list, want)
	}
}

func TestOlderReleasesOpenADirectoryOnlyWithoutASeparateLog(t *testing.T) {
	v := newVolumeTest(t, disk.NewMem(1), "data")
	v.wantFormat(walFormat)
	if _, err := v.m.Stat("data/klamm.wal"); err == nil || v.d.wal.VolumeCommit() == 0 {
		t.Fatal("the write-ahead log is not on the volume")
	}

	v.must(v.d.stop())
	v.wantFormat(metaFormat)
	v.wantHomes(0)
}

func TestASeparateLogIsFoundAfterTheKeyHasChanged(t *testing.T) {
	for _, dir := range []string{"", "other", "moved"} {
		v := newVolumeTest(t, disk.NewMem(1), "data")
		v.m.Crash()
		if dir == "moved" {
			v.must(v.m.Rename(walVolume, dir))
		}

		v.must(v.open("data", DirOptions{WALDir: dir}))
		v.wantHomes(0)
	}
}

func TestALostLogIsRefusedUntilItIsBack(t *testing.T) {
	for want, lose := range map[string]func(v *volumeTest, old *disk.Mem, files string) error{
		"is missing":  func(v *volumeTest, _ *disk.Mem, _ string) error { return unmount(v.m, walVolume) },
		"are missing": func(v *volumeTest, _ *disk.Mem, files string) error { return disk.RemoveAll(v.d.fs, files) },
		"old copy":    func(v *volumeTest, old *disk.Mem, _ string) error { return copyFiles(v.m, old, walVolume) },
		"another log": func(v *volumeTest, _ *disk.Mem, files string) error {
			return disk.ReplaceFile(v.m, path.Join(files, "1-0000000000000001"), nil)
		},
		disk.ErrIO.Error(): func(v *volumeTest, _ *disk.Mem, _ string) error {
			failVolume(v.m, disk.OpRead, disk.ErrIO)
			return nil
		},
	} {
		v := newVolumeTest(t, disk.NewMem(1), "data")
		old := v.m.Clone(0)
		v.write()
		v.must(v.d.checkpoints.write([]*Log{v.l}))
		v.write()
		v.m.Crash()
		intact := v.m.Clone(0)

		v.must(lose(v, old, path.Join(walHomeOn(v.m), "klamm.wal")))
		changes := v.m.Ops()
		err := v.open("data", DirOptions{})
		if _, ok := errors.AsType[*LostWALError](err); !ok || !strings.Contains(err.Error(), want) || v.m.Ops() != changes {
			t.Fatalf("want %q and no change, got %v and %d changes", want, err, v.m.Ops()-changes)
		}

		v.m.Fail(nil)
		v.must(errors.Join(unmount(v.m, walVolume), copyFiles(v.m, intact, walVolume)))
		v.must(v.open("data", DirOptions{}))
	}
}

func TestTheLossOfALogOutlastsACleanStop(t *testing.T) {
	v := newVolumeTest(t, disk.NewMem(1), "data")
	v.m.Crash()
	v.must(unmount(v.m, walVolume))
	v.must(v.open("data", DirOptions{WALDir: walVolume, WithoutWAL: func(string) bool { return true }}))
	v.must(errors.Join(v.d.stop(), v.d.Close()))

	v.must(v.open("data", DirOptions{}))
	v.wantFormat(walFormat)
	if v.d.LostWAL() == "" {
		t.Fatal("the loss is forgotten")
	}

	v.must(v.d.ForgetLostWAL())
	v.wantFormat(metaFormat)
}

func TestALogHasNoHoleAfterItsDamagedWriteAheadLogWasGivenUp(t *testing.T) {
	for seed := range uint64(30) {
		v := newVolumeTest(t, disk.NewMem(seed), "data")
		v.write()
		v.m.Crash()

		files := path.Join(walHomeOn(v.m), "klamm.wal")
		list, err := v.m.List(files)
		v.must(err)
		file, err := v.m.Open(path.Join(files, list[0].Name()))
		v.must(err)
		_, err = file.WriteAt(make([]byte, 64), int64(seed%2)*int64(v.m.SectorSize(files)))
		v.must(errors.Join(err, file.Close()))

		v.must(v.open("data", DirOptions{WithoutWAL: func(string) bool { return true }}))
		if v.d.LostWAL() == "" || len(v.l.store.damage) > 0 {
			t.Fatalf("seed %d: lost log %q, damage %v", seed, v.d.LostWAL(), v.l.store.damage)
		}
	}
}

// volumeFaults returns the ways in which a volume breaks.
func volumeFaults() map[string]func(m *disk.Mem) {
	return map[string]func(m *disk.Mem){
		"fsync fails": func(m *disk.Mem) { failVolume(m, disk.OpSync, disk.ErrIO) },
		"full":        func(m *disk.Mem) { failVolume(m, disk.OpWrite, disk.ErrFull) },
		"unmounted":   func(m *disk.Mem) { _ = unmount(m, walVolume) },
	}
}

func TestAFailedVolumeIsAbandonedBeforeTheNextAcknowledgement(t *testing.T) {
	for name, fault := range volumeFaults() {
		t.Run(name, func(t *testing.T) {
			v := newVolumeTest(t, disk.NewMem(1), "data")
			v.l.flusher.onFlush = func(int64) { v.wantFormat(metaFormat) }
			fault(v.m)
			v.acknowledge()
			if v.d.AbandonedWAL() == nil || v.d.wal.OnVolume() {
				t.Fatal("the volume is still in use")
			}

			before := v.d.wal.Last(&v.l.flusher.inWAL)
			v.write()
			if _, err := v.m.Stat("data/klamm.wal"); err != nil || v.d.wal.Last(&v.l.flusher.inWAL) == before {
				t.Fatalf("the log does not continue in the log directory: %v", err)
			}

			v.m.Crash()
			v.must(v.open("data", DirOptions{WALDir: walVolume}))
			v.must(v.d.AbandonedWAL())
			v.wantHomes(1)
		})
	}
}

func TestWritersContinueWhileAVolumeIsAbandoned(t *testing.T) {
	const writers, records = 4, 60
	for name, fault := range volumeFaults() {
		t.Run(name, func(t *testing.T) {
			v := newVolumeTest(t, disk.NewMem(1), "data")
			stop := run(t, v.d)

			var all sync.WaitGroup
			for i := range int32(writers) {
				l, err := v.d.Open(ID{Topic: "w", Partition: i}, DefaultOptions(), nil)
				v.must(err)
				all.Go(func() {
					for n := range records {
						if i == 0 && n == records/3 {
							fault(v.m)
						}
						appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
						if err := l.Sync(); err != nil {
							t.Error(err)
						}
					}
				})
			}
			all.Wait()
			for v.d.wal.OnVolume() { // a full log may have refused all appends since the fault
				v.write()
			}

			v.m = v.m.Clone(1)
			v.must(stop())
			v.m.Crash()
			v.must(unmount(v.m, walVolume))
			v.must(v.open("data", DirOptions{}))
			for i := range int32(writers) {
				l, err := v.d.Open(ID{Topic: "w", Partition: i}, DefaultOptions(), nil)
				v.must(err)
				if end := l.Bounds().End; end != records {
					t.Errorf("partition %d ends at %d", i, end)
				}
			}
		})
	}
}

func TestADirectoryStartsWithAVolumeThatDoesNotWork(t *testing.T) {
	m := disk.NewMem(1)
	failVolume(m, disk.OpWrite, disk.ErrFull)
	v := newVolumeTest(t, m, "data")
	v.wantFormat(metaFormat)
	if err := v.d.AbandonedWAL(); !errors.Is(err, disk.ErrFull) {
		t.Fatal(err)
	}
}

func TestDirectoriesAndTheirCopiesShareAVolume(t *testing.T) {
	m := disk.NewMem(1)
	a, b := newVolumeTest(t, m, "a"), newVolumeTest(t, m, "b")
	m.Crash()

	twin := &volumeTest{T: t, m: m}
	twin.must(InitDir(m, "copy", a.d.Meta()))
	twin.must(twin.open("copy", DirOptions{WALDir: walVolume}))

	a.must(a.open("a", DirOptions{WALDir: walVolume}))
	b.must(b.open("b", DirOptions{WALDir: walVolume}))
	a.wantHomes(3)
}
