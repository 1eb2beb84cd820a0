package commitlog

import (
	"errors"
	"path"
	"runtime"
	"testing"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/summaryfile"
	"github.com/klamm/klamm/internal/storage/disk"
)

// The node of BenchmarkTenTerabytes.
const (
	largeLogs          = 1000
	largeSegments      = 10 // sealed ones of each log
	largeSegmentBytes  = 1 << 30
	largeSegmentOffset = 1 << 20
	largeProducers     = 20   // of each log
	largeAborted       = 1000 // in each segment
)

// plantLargeLog writes the summaries of a log whose sealed segments are sparse files, and so cannot be read.
func plantLargeLog(dir partitionDir) error {
	if err := errors.Join(dir.d.fs.MkdirAll(dir.path("")), dir.putMark(0, 0)); err != nil {
		return err
	}

	for i := range int64(largeSegments + 1) {
		id := layout.SegmentID{Base: i * largeSegmentOffset}
		f, err := dir.d.fs.Create(dir.path(id.LogName()))
		if err != nil {
			return err
		}
		if i == largeSegments {
			return f.Close()
		}

		head := summaryfile.Head{Segment: layout.Segment{Base: id.Base, Size: largeSegmentBytes}, End: id.Base + largeSegmentOffset}
		head.MaxTime, head.FirstTime, head.Appended = 1<<41, 1<<41, 1<<41

		var aborted []producer.Aborted
		for k := range int64(largeAborted) {
			aborted = append(aborted, producer.Aborted{Producer: k % largeProducers, Start: id.Base + 2*k, Marker: id.Base + 2*k + 1})
		}

		state := summaryfile.Snapshot{HighWatermark: head.End}
		for k := range int64(largeProducers) {
			p := producer.Producer{ID: k, LastTime: 1 << 41, Appended: 1 << 41, TxnStart: -1, LastMarker: -1, N: producer.RememberedBatches}
			for b := range p.Batches {
				p.Batches[b] = producer.Batch{Offset: head.End - 10 + int64(b), Seq: 1<<20 + int32(b)}
			}
			state.Producers = append(state.Producers, p)
		}

		err = errors.Join(f.Truncate(largeSegmentBytes), f.Close(),
			dir.summaries().PutPending(id.LogName(), head, aborted, summaryfile.AppendSnapshot(nil, state)), dir.summaries().Publish(id))
		if err != nil {
			return err
		}
	}
	return nil
}

// BenchmarkTenTerabytes reports what the starts of a directory with 10,000 sealed segments of 1 GiB read, and how much of the heap
// it takes then. The active segments are empty. Run it with -benchtime 1x, on a file system with sparse files.
func BenchmarkTenTerabytes(b *testing.B) {
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}

	files := &countingFS{FS: disk.OS()}
	files.reset()
	dir := path.Join(b.TempDir(), "data")
	initDir(b, files, dir)
	for i := range int32(largeLogs) {
		must(plantLargeLog(partitionDir{&Dir{fs: files, path: dir, opt: DirOptions{}.normal()}, &ID{Topic: "t", Partition: i}}))
	}

	start := func(name string) *Dir {
		files.reset()
		d := openTestDir(b, files, dir, DirOptions{})
		for i := range int32(largeLogs) {
			l, err := d.Open(ID{Topic: "t", Partition: i}, Options{}, nil)
			must(err)
			if l.Size() != largeSegments*largeSegmentBytes || len(l.Damage()) > 0 {
				b.Fatalf("log %d has %d bytes, and the damage %v", i, l.Size(), l.Damage())
			}
		}

		read := int64(0)
		for _, n := range files.read {
			read += n
		}
		b.ReportMetric(float64(read)/(1<<20), "MiB-read-"+name)
		return d
	}

	d := start("without-journal")
	must(errors.Join(d.stop(), d.Close()))
	must(start("after-stop").Close())

	d = start("after-kill")
	defer d.Close()

	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	b.ReportMetric(float64(memory.HeapAlloc)/(1<<20), "MiB-heap")
}
