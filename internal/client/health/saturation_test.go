package health

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/saturation"
)

func TestASaturatedDiskGetsOnlyTheRemediesThatApply(t *testing.T) {
	for _, c := range []struct {
		name               string
		dir                saturation.Dir
		wal, larger, flush bool
	}{
		{name: "small batches", dir: saturation.Dir{WrittenTwice: 1, Synced: 1}, wal: true, larger: true, flush: true},
		{name: "a second volume", dir: saturation.Dir{WrittenTwice: 1, Synced: 1, SeparateWAL: true}, larger: true, flush: true},
		{name: "large batches", dir: saturation.Dir{WrittenTwice: 0.01, Synced: 1}, flush: true},
		{name: "the page cache", dir: saturation.Dir{WrittenTwice: 0.01, Synced: 0.01}},
	} {
		report := Report(judgeDiskLoad([]saturatedDir{{Dir: c.dir, broker: 1}}))
		if len(report) != 1 || report[0].Status != StatusWarning || report.Err() != nil {
			t.Fatalf("%s: want one warning, got %+v", c.name, report)
		}

		for remedy, want := range map[string]bool{
			"klamm.wal.dirs": c.wal, "larger": c.larger, "flush.before.ack": c.flush, "compressed": true, "IOPS or nodes": true,
		} {
			if strings.Contains(report[0].Try, remedy) != want {
				t.Errorf("%s: %q applies: %t, but the advice is %q", c.name, remedy, want, report[0].Try)
			}
		}
	}
}

func TestTheMostSaturatedDisksAreListedFirst(t *testing.T) {
	var dirs []saturatedDir
	for id := range int32(12) {
		dir := saturation.Dir{Path: "/data", Saturated: 0.8 + float64(id)/100, BytesPerSecond: 55e6, WrittenTwice: 1}
		dirs = append(dirs, saturatedDir{Dir: dir, broker: id})
	}

	const want = "the disks of 12 log directories limit producers\n" +
		"/data on broker 11 was saturated for 91% of the last minute, " +
		"at 55 MB/s of records; 100% of the bytes were written twice\n"
	if got := judgeDiskLoad(dirs)[0].Detail; !strings.HasPrefix(got, want) || !strings.HasSuffix(got, "\nand 2 more") {
		t.Error(got)
	}
}
