package commitlog

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/disk"
)

// longNamedLogs opens logs whose units together fill several sectors, and gives each a durable record.
func longNamedLogs(t *testing.T, d *Dir) (logs []*Log) {
	for partition := range int32(8) {
		l, err := d.Open(ID{Topic: strings.Repeat("t", 200), Partition: partition}, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}

		appendOne(t, l, batch(t, plain(), 5, 1, 100), true)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
	}
	return logs
}

// unsyncedJournalFS leaves out the fsyncs of the journal once skip is set.
type unsyncedJournalFS struct {
	disk.FS
	skip bool
}

func (f *unsyncedJournalFS) Open(name string) (disk.File, error) {
	file, err := f.FS.Open(name)
	if err != nil || !strings.HasSuffix(name, journal.FileName) {
		return file, err
	}
	return unsyncedJournal{file, f}, nil
}

type unsyncedJournal struct {
	disk.File
	fs *unsyncedJournalFS
}

func (f unsyncedJournal) Sync() error {
	if f.fs.skip {
		return nil
	}
	return f.File.Sync()
}

func failJournalSyncs(m *disk.Mem) {
	m.Fail(func(op disk.Op, name string) error {
		if op == disk.OpSync && strings.HasSuffix(name, journal.FileName) {
			return disk.ErrIO
		}
		return nil
	})
}

func TestTheJournalSurvivesItsFailedFsyncAndThenAPowerFailure(t *testing.T) {
	for name, fail := range map[string]func(*testing.T, *disk.Mem, *Dir){
		"at a checkpoint": func(t *testing.T, m *disk.Mem, d *Dir) {
			logs := longNamedLogs(t, d)
			failJournalSyncs(m)
			_ = d.checkpoints.write(logs)
			if d.Err() == nil {
				t.Fatal("the fsync has not failed")
			}
			d.Close()
		},
		"at the start after a kill": func(t *testing.T, m *disk.Mem, d *Dir) {
			logs := longNamedLogs(t, d)
			d.fs.(*unsyncedJournalFS).skip = true // the process ends between the write and its fsync
			_ = d.checkpoints.write(logs)
			d.Close()

			failJournalSyncs(m)
			if _, err := OpenDir(m, "data", DirOptions{Logger: quiet}); err == nil {
				t.Fatal("the fsync has not failed")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(10) {
				m := disk.NewMem(seed)
				initDir(t, m, "data")
				fail(t, m, openTestDir(t, &unsyncedJournalFS{FS: m}, "data", DirOptions{}))
				m.Fail(nil)

				d := openTestDir(t, m, "data", DirOptions{})
				if err := d.checkpoints.write(longNamedLogs(t, d)); err != nil {
					t.Fatal(err)
				}
				m.Crash()

				d = openTestDir(t, m, "data", DirOptions{})
				if d.journal.Lost() != nil || !d.rebooted || len(d.journal.Partitions()) != 8 {
					t.Fatalf("seed %d: lost: %v, rebooted: %v, units: %d", seed, d.journal.Lost(), d.rebooted, len(d.journal.Partitions()))
				}
				d.Close()
			}
		})
	}
}

func TestADirectoryOpensAfterAFailedFsyncWithoutRoomForASecondJournal(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	logs := longNamedLogs(t, d)
	failJournalSyncs(m)
	_ = d.checkpoints.write(logs)
	d.Close()

	m.Fail(func(op disk.Op, name string) error {
		if op == disk.OpWrite && strings.HasSuffix(name, journal.FileName+".tmp") {
			return disk.ErrFull
		}
		return nil
	})
	d = openTestDir(t, m, "data", DirOptions{})
	defer d.Close()

	if _, err := m.Stat("data/" + journal.FileName + ".tmp"); err == nil || len(d.Found()) != len(logs) {
		t.Errorf("the unfinished journal is left (%v), or logs are missing in %v", err, d.Found())
	}
}
