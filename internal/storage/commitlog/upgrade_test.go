package commitlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// TestADirectoryOfVersion02IsKeptAndRaised opens what Klamm 0.2 left, after a clean stop
// and after kill -9.
func TestADirectoryOfVersion02IsKeptAndRaised(t *testing.T) {
	for _, how := range []string{"clean", "killed"} {
		t.Run(how, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "0.2", how))); err != nil {
				t.Fatal(err)
			}
			before, err := ReadMeta(disk.OS(), dir)
			if err != nil {
				t.Fatal(err)
			}
			for range 2 { // as 0.2 left it, and as this version did
				d := openTestDir(t, disk.OS(), dir, DirOptions{BallastBytes: -1})
				if len(d.Found()) != 4 {
					t.Errorf("found %v", d.Found())
				}
				var c record.Codecs
				for _, want := range []struct {
					topic      string
					start, end int64
					records    int // from the first segment on
				}{{"orders", 15, 40, 30}, {"users", 0, 20, 20}, {"__cluster_metadata", 2, 26, 24}, {"__consumer_offsets", 0, 4, 4}} {
					l, err := d.Open(ID{Topic: want.topic}, DefaultOptions(), nil)
					if err != nil {
						t.Fatal(err)
					}
					b := l.Bounds()
					records := 0
					for rest := readAll(t, l); len(rest) > 0; {
						var b record.Batch
						if b, rest, err = record.Next(rest); err != nil {
							t.Fatal(err)
						}
						if err := b.Each(&c, 1<<20, func(record.Record) error { records++; return nil }); err != nil {
							t.Fatal(err)
						}
					}
					if b.Start != want.start || b.End != want.end || records != want.records || len(l.Damage()) > 0 {
						t.Errorf("%s: %+v with %d records, want %+v", want.topic, b, records, want)
					}
				}
				if err := run(t, d)(); err != nil {
					t.Fatal(err)
				}
			}
			text, err := os.ReadFile(filepath.Join(dir, layout.MetaFile))
			if err != nil || !strings.Contains(string(text), "\nklamm.format=2\n") {
				t.Errorf("%s: %v", text, err)
			}
			after, err := ReadMeta(disk.OS(), dir)
			if before.format = 2; err != nil || after != before {
				t.Errorf("%+v became %+v: %v", before, after, err)
			}
		})
	}
}
