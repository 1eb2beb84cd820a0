package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/cli/dump"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/protocol/record"
)

// dumpLogTool shows what is in the files of a log.
func dumpLogTool() tool {
	return tool{
		name: "kafka-dump-log", short: "Show the contents of log files, like kafka-dump-log.sh", local: true,
		about: "This tool helps to parse a log file and dump its contents to the console, useful for debugging a seemingly corrupt log segment.",
		example: `  klamm kafka-dump-log --files klamm-data/orders-0/00000000000000000000.log
  klamm kafka-dump-log --files klamm-data/orders-0/00000000000000000000.log --print-data-log
  klamm kafka-dump-log --files data/__consumer_offsets-0/00000000000000000000.log --offsets-decoder`,
		options: func(f *pflag.FlagSet) {
			f.String("files", "", "The comma-separated `files`: segments, indexes, producer snapshots, transaction indexes or metadata snapshots.")
			f.Bool("print-data-log", false, "Print keys and values. All decoders imply it.")
			f.Bool("deep-iteration", false, "Print the records of batches. --print-data-log implies it.")
			f.Bool("skip-record-metadata", false, "Print only keys and values, without offsets and control records.")
			f.Bool("verify-index-only", false, "Check an index without printing it.")
			f.Bool("index-sanity-check", false, "Check only the format of an index.")
			f.Int64("max-bytes", math.MaxInt32, "How many `bytes` of a segment to read.")
			f.Bool("offsets-decoder", false, "Decode the records of __consumer_offsets.")
			f.Bool("transaction-log-decoder", false, "Decode the records of __transaction_state.")
			f.String("key-decoder-class", "", "The Java `class` that decodes keys. Text and numbers are supported.")
			f.String("value-decoder-class", "", "The Java `class` that decodes values. Text and numbers are supported.")
			f.Bool("cluster-metadata-decoder", false, "Not supported: keys and values are printed as they are.")
			f.Bool("remote-log-metadata-decoder", false, "Not supported: keys and values are printed as they are.")
			f.Bool("share-group-state-decoder", false, "Not supported: keys and values are printed as they are.")
			f.Int32("max-message-size", 0, "No effect.")
			optional(f, "key-decoder-class", "StringDecoder")
			optional(f, "value-decoder-class", "StringDecoder")
		},
		run: runDumpLog,
	}
}

// runDumpLog is kafka-dump-log.
func runDumpLog(r *run) error {
	if err := r.need("files"); err != nil {
		return err
	}
	d := dumpRun{run: r, codecs: record.NewCodecs(1), decode: classDecoder(r.text("key-decoder-class"), r.text("value-decoder-class"))}
	switch {
	case r.has("offsets-decoder"):
		d.decode = offsetsDecoder
	case r.has("transaction-log-decoder"):
		d.decode = transactionsDecoder
	}
	d.contents = r.hasAny("print-data-log", "offsets-decoder", "transaction-log-decoder", "cluster-metadata-decoder", "remote-log-metadata-decoder", "value-decoder-class", "key-decoder-class", "share-group-state-decoder")
	d.deep = d.contents || r.has("deep-iteration")
	for name := range strings.SplitSeq(r.text("files"), ",") {
		r.println("Dumping " + name)
		var err error
		switch filepath.Ext(name) {
		case ".log", ".checkpoint":
			err = d.segment(name)
		case ".index":
			err = d.offsetIndex(name)
		case ".timeindex":
			err = d.timeIndex(name)
		case ".snapshot":
			err = d.producers(name)
		case ".txnindex":
			err = d.aborted(name)
		default:
			fmt.Fprintf(r.err, "Ignoring unknown file %s\n", name)
		}
		if errors.Is(err, os.ErrNotExist) {
			return saysf("java.nio.file.NoSuchFileException: %s", name)
		}
		if err != nil {
			return saysf("%s: %s", name, message(err))
		}
	}
	d.printMismatches()
	return nil
}

// dumpRun is one run of kafka-dump-log.
type dumpRun struct {
	*run
	codecs         *record.Codecs
	decode         decoder
	contents, deep bool
	mismatches     []mismatch
}

// mismatch is a pair of numbers in a file that should agree and do not.
type mismatch struct {
	kind int
	file string
	a, b int64
}

// The kinds of mismatches, in the order in which they are printed.
const (
	wrongOffset  = iota // an index entry points to a batch with another offset
	wrongTime           // an index entry and its batch have different timestamps
	disordered          // the timestamps in an index do not increase
	missingBatch        // an index entry has no batch
	gap                 // the offsets of records are not consecutive
)

// disagree records a mismatch.
func (d *dumpRun) disagree(kind int, file string, a, b int64) {
	if full, err := filepath.Abs(file); err == nil {
		file = full
	}
	d.mismatches = append(d.mismatches, mismatch{kind, file, a, b})
}

// printMismatches prints all mismatches by kind and file.
func (d *dumpRun) printMismatches() {
	for kind, text := range [][2]string{
		wrongOffset:  {"Mismatches in :%s\n", "  Index offset: %d, log offset: %d\n"},
		wrongTime:    {"Found timestamp mismatch in :%s\n", "  Index timestamp: %d, log timestamp: %d\n"},
		disordered:   {"Found out of order timestamp in :%s\n", "  Index timestamp: %d, Previously indexed timestamp: %d\n"},
		missingBatch: {"The following indexed offsets are not found in :%s\n", "Indexed offset: %d, found log offset: %d\n"},
		gap:          {"Non-consecutive offsets in %s\n", "  %d is followed by %d\n"},
	} {
		file := ""
		for _, m := range d.mismatches {
			if m.kind != kind {
				continue
			}
			if m.file != file {
				fmt.Fprintf(d.err, text[0], m.file)
			}
			file = m.file
			fmt.Fprintf(d.err, text[1], m.a, m.b)
		}
	}
}

// startOffset returns the offset in a file's name.
func startOffset(name string) (int64, error) {
	base, _, _ := strings.Cut(filepath.Base(name), ".")
	n, err := strconv.ParseInt(base, 10, 64)
	if err != nil {
		return 0, saysf("For input string: %q", base)
	}
	return n, nil
}

// segment prints a segment or a metadata snapshot.
func (d *dumpRun) segment(name string) error {
	base := filepath.Base(name)
	var offset, epoch int64
	if strings.HasSuffix(base, ".log") {
		start, err := startOffset(name)
		if err != nil {
			return err
		}
		d.printf("Log starting offset: %d\n", start)
	} else if _, err := fmt.Sscanf(base, "%d-%d.", &offset, &epoch); err == nil {
		d.printf("Snapshot end offset: %d, epoch: %d\n", offset, epoch)
	} else {
		d.println("KRaft bootstrap snapshot")
	}
	last, most := int64(-1), d.number("max-bytes")
	end, err := dump.Batches(name, most, func(at int64, b []byte) error {
		if record.Magic(b) < 2 {
			return d.oldBatch(name, at, b, &last)
		}
		return d.batch(name, at, record.Batch(b), &last)
	})
	if err != nil && !errors.Is(err, dump.ErrDamaged) {
		return err
	}
	st, err := os.Stat(name)
	if err == nil && st.Size() > end && most == math.MaxInt32 {
		d.printf("Found %d invalid bytes at the end of %s\n", st.Size()-end, base)
	}
	return err
}

// optionalLong returns a number as Java formats an OptionalLong, which is empty for a negative one.
func optionalLong(n int64) string {
	if n < 0 {
		return "OptionalLong.empty"
	}
	return fmt.Sprintf("OptionalLong[%d]", n)
}

// batch prints a batch of magic 2.
func (d *dumpRun) batch(name string, at int64, b record.Batch, last *int64) error {
	horizon := int64(-1)
	if b.HasDeleteHorizon() {
		horizon = b.DeleteHorizon()
	}
	d.printf("baseOffset: %d lastOffset: %d count: %d baseSequence: %d lastSequence: %d producerId: %d producerEpoch: %d partitionLeaderEpoch: %d isTransactional: %t isControl: %t deleteHorizonMs: %s",
		b.BaseOffset(), b.LastOffset(), b.Count(), b.BaseSequence(), b.LastSequence(), b.ProducerID(), b.ProducerEpoch(), b.LeaderEpoch(), b.IsTransactional(), b.IsControl(), optionalLong(horizon))
	d.printf(" position: %d %s: %d size: %d magic: %d compresscodec: %s crc: %d isvalid: %t\n",
		at, b.TimestampType(), b.MaxTimestamp(), b.Size(), b.Magic(), b.Codec(), b.CRC(), b.Check() == nil)
	if !d.deep {
		return nil
	}
	return b.Each(d.codecs, record.OutputLimit(len(b)), func(r record.Record) error {
		sequence := int32(-1)
		if b.BaseSequence() >= 0 {
			sequence = record.AddSequence(b.BaseSequence(), int32(r.Offset-b.BaseOffset()))
		}
		var keys []string
		for it := r.Headers.Iter(); ; {
			h, ok := it.Next()
			if !ok {
				break
			}
			keys = append(keys, string(h.Key))
		}
		more := fmt.Sprintf(" sequence: %d headerKeys: [%s]", sequence, strings.Join(keys, ","))
		if b.IsControl() {
			more += control(r)
		}
		d.record(name, r, b.TimestampType(), last, more, b.IsControl())
		return nil
	})
}

// record prints a record. more holds the fields that only its format has.
func (d *dumpRun) record(name string, r record.Record, t record.TimestampType, last *int64, more string, control bool) {
	if r.Offset != *last+1 {
		d.disagree(gap, name, *last, r.Offset)
	}
	*last = r.Offset
	size := func(b []byte) int {
		if b == nil {
			return -1
		}
		return len(b)
	}
	before := "| "
	if !d.has("skip-record-metadata") {
		d.printf("| offset: %d %s: %d keySize: %d valueSize: %d%s", r.Offset, t, r.Timestamp, size(r.Key), size(r.Value), more)
		before = " "
	}
	if d.contents && !control {
		key, value := d.decode(r)
		if key != nil {
			d.printf("%skey: %s", before, *key)
			before = " "
		}
		if value != nil {
			d.printf("%spayload: %s", before, *value)
		}
	}
	d.println("")
}

// control describes a control record.
func control(r record.Record) string {
	kind, err := record.ParseControl(r.Key)
	if err != nil {
		return " controlType: UNKNOWN(-1)"
	}
	if kind == record.ControlAbort || kind == record.ControlCommit {
		epoch, err := record.ParseEndTxn(r.Value)
		if err != nil {
			epoch = -1
		}
		return fmt.Sprintf(" endTxnMarker: %s coordinatorEpoch: %d", strings.ToUpper(kind.String()), epoch)
	}
	return fmt.Sprintf(" controlType: %s(%d)", strings.ToUpper(kind.String()), int16(kind))
}

// oldBatch prints a message of magic 0 or 1, which contains others if it is compressed.
func (d *dumpRun) oldBatch(name string, at int64, b []byte, last *int64) error {
	const head = 18 // bytes before the timestamp
	if len(b) < head+8 {
		return fmt.Errorf("a message of %d bytes", len(b))
	}
	crc, magic, attributes := binary.BigEndian.Uint32(b[12:]), b[16], b[17]
	kind, when := record.NoTimestampType, int64(-1)
	if magic == 1 {
		kind, when = record.TimestampType(attributes>>3&1), int64(binary.BigEndian.Uint64(b[head:]))
	}
	good := crc32.ChecksumIEEE(b[16:]) == crc
	d.printf("offset: %d position: %d %s: %d size: %d magic: %d compresscodec: %s crc: %d isvalid: %t\n", binary.BigEndian.Uint64(b), at, kind, when, len(b), magic, record.Codec(attributes&7), crc, good)
	if !d.deep {
		return nil
	}
	it := record.Messages(b, d.codecs, record.OutputLimit(len(b)))
	defer it.Close()
	var r record.Record
	for it.Next(&r) {
		if it.Codec() != record.None {
			good, crc = true, innerCRC(it.Magic(), r)
		}
		d.record(name, r, it.TimestampType(), last, fmt.Sprintf(" isValid: %t crc: %d", good, crc), false)
	}
	return it.Err()
}

// innerCRC returns the CRC of a message inside a compressed one. The iterator has checked it.
func innerCRC(magic int8, r record.Record) uint32 {
	b := []byte{byte(magic), 0}
	if magic == 1 {
		b = binary.BigEndian.AppendUint64(b, uint64(r.Timestamp))
	}
	for _, f := range [][]byte{r.Key, r.Value} {
		n := int32(len(f))
		if f == nil {
			n = -1
		}
		b = append(binary.BigEndian.AppendUint32(b, uint32(n)), f...)
	}
	return crc32.ChecksumIEEE(b)
}

// indexEntry is an offset and the position of its batch in the segment.
type indexEntry struct{ offset, position int64 }

// offsetIndex prints an index of offsets: Kafka's, with an offset and a position of 4 bytes each, or klamm's.
func (d *dumpRun) offsetIndex(name string) error {
	start, err := startOffset(name)
	if err != nil {
		return err
	}
	b, err := text.ReadFileBytes(name, text.MaxDocument)
	if err != nil {
		return err
	}
	entries, klamm := indexEntries(b, start)
	if len(entries) == 0 {
		d.println(name + " is empty.")
		return nil
	}
	if d.has("index-sanity-check") {
		if end := entries[len(entries)-1].offset; !klamm && len(b)%8 != 0 || end < start {
			return saysf("Corrupt index found, index file (%s) has non-zero size but the last offset is %d and the base offset is %d", name, end, start)
		}
		d.println(name + " passed sanity check.")
		return nil
	}
	offsets := map[int64]int64{} // that an entry for a position must have
	if _, err := dump.Batches(strings.TrimSuffix(name, ".index")+".log", math.MaxInt64, func(at int64, b []byte) error {
		offsets[at] = lastOffset(b)
		if klamm {
			offsets[at] = int64(binary.BigEndian.Uint64(b))
		}
		return nil
	}); err != nil && !errors.Is(err, dump.ErrDamaged) {
		return err
	}
	for i, e := range entries {
		if e.offset == start && i > 0 {
			return nil // reserved space
		}
		if there, ok := offsets[e.position]; !ok || there != e.offset {
			d.disagree(wrongOffset, name, e.offset, there)
		}
		if !d.has("verify-index-only") {
			d.printf("offset: %d position: %d\n", e.offset, e.position)
		}
	}
	return nil
}

// lastOffset returns the last offset of a batch of any magic.
func lastOffset(b []byte) int64 {
	if record.Magic(b) < 2 {
		return int64(binary.BigEndian.Uint64(b))
	}
	return record.Batch(b).LastOffset()
}

// indexEntries returns the entries of an index, and whether it is klamm's (docs/reference/format/segments.md).
func indexEntries(b []byte, start int64) (entries []indexEntry, klamm bool) {
	const head, checksum = 28, 4

	add := func(b []byte, size int) {
		for ; len(b) >= size; b = b[size:] {
			entries = append(entries, indexEntry{start + int64(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint32(b[4:]))})
		}
	}

	for len(b) >= head && string(b[:4]) == "KLIX" {
		klamm = true
		end := head + 16*int(min(int64(binary.BigEndian.Uint32(b[24:])), int64(len(b)-head)/16))
		add(b[head:end], 16)
		b = b[min(end+checksum, len(b)):]
	}
	if !klamm {
		add(b, 8)
	}
	return entries, klamm
}

// timeIndex prints Kafka's index of timestamps: 8 bytes of time and 4 of an offset each.
func (d *dumpRun) timeIndex(name string) error {
	start, err := startOffset(name)
	if err != nil {
		return err
	}
	b, err := text.ReadFileBytes(name, text.MaxDocument)
	if err != nil {
		return err
	}
	if d.has("index-sanity-check") {
		if len(b)%12 != 0 {
			return saysf("Time index file %s is corrupt, found %d bytes which is neither positive nor a multiple of 12.", name, len(b))
		}
		d.println(name + " passed sanity check.")
		return nil
	}
	type batch struct{ last, time int64 }
	var batches []batch
	if _, err := dump.Batches(strings.TrimSuffix(name, ".timeindex")+".log", math.MaxInt64, func(_ int64, b []byte) error {
		time := int64(-1)
		if record.Magic(b) >= 2 {
			time = record.Batch(b).MaxTimestamp()
		}
		batches = append(batches, batch{lastOffset(b), time})
		return nil
	}); err != nil && !errors.Is(err, dump.ErrDamaged) {
		return err
	}
	before := int64(-1)
	for i := 0; len(b) >= 12; i, b = i+1, b[12:] {
		time, offset := int64(binary.BigEndian.Uint64(b)), start+int64(binary.BigEndian.Uint32(b[8:]))
		if offset == start && i > 0 {
			return nil // reserved space
		}
		at := slices.IndexFunc(batches, func(b batch) bool { return b.last >= offset })
		switch {
		case at < 0:
			d.disagree(missingBatch, name, offset, -1)
		case batches[at].last != offset:
			d.disagree(missingBatch, name, offset, batches[at].last)
		case batches[at].time != time:
			d.disagree(wrongTime, name, time, batches[at].time)
		case before >= time:
			d.disagree(disordered, name, time, before)
		}
		if !d.has("verify-index-only") {
			d.printf("timestamp: %d offset: %d\n", time, offset)
		}
		before = time
	}
	return nil
}

// aborted prints Kafka's index of aborted transactions, with entries of 34 bytes.
func (d *dumpRun) aborted(name string) error {
	b, err := text.ReadFileBytes(name, text.MaxDocument)
	if err != nil {
		return err
	}
	for ; len(b) >= 34; b = b[34:] {
		d.printf("version: %d producerId: %d firstOffset: %d lastOffset: %d lastStableOffset: %d\n", binary.BigEndian.Uint16(b),
			int64(binary.BigEndian.Uint64(b[2:])), int64(binary.BigEndian.Uint64(b[10:])), int64(binary.BigEndian.Uint64(b[18:])), int64(binary.BigEndian.Uint64(b[26:])))
	}
	return nil
}

// producers prints Kafka's snapshot of producers: a version, a CRC32C and entries of 46 bytes.
func (d *dumpRun) producers(name string) error {
	b, err := text.ReadFileBytes(name, text.MaxDocument)
	if err != nil {
		return err
	}
	if len(b) < 10 || crc32.Checksum(b[6:], crc32.MakeTable(crc32.Castagnoli)) != binary.BigEndian.Uint32(b[2:]) {
		fmt.Fprintf(d.err, "Snapshot file '%s' is corrupted (CRC is no longer valid).\n", name)
		return nil
	}
	const size = 46
	for b = b[10:]; len(b) >= size; b = b[size:] {
		i64 := func(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
		i32 := func(at int) int32 { return int32(binary.BigEndian.Uint32(b[at:])) }
		d.printf("producerId: %d producerEpoch: %d coordinatorEpoch: %d currentTxnFirstOffset: %s lastTimestamp: %d",
			i64(0), int16(binary.BigEndian.Uint16(b[8:])), i32(34), optionalLong(i64(38)), i64(26))
		if last := i64(14); last >= 0 {
			d.printf(" firstSequence: %d lastSequence: %d lastOffset: %d offsetDelta: %d timestamp: %d", record.AddSequence(i32(10), -i32(22)), i32(10), last, i32(22), i64(26))
		}
		d.println("")
	}
	return nil
}
