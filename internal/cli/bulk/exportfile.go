package bulk

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/storage/disk"
)

// exportFile is the output of export --file, which may have the records of earlier runs.
type exportFile struct {
	*os.File
	binary bool

	// The fields below describe the file as it was opened.
	size    int64
	whole   int64 // the position after the last complete line or block
	unended bool  // the last line is complete, except for its line break
	records int64
	last    map[int32]*kgo.Record // of each partition
	earlier description           // of the last complete run, as far as it is known
}

// openExportFile opens and locks an export. Until that has been complete once, its name ends with .part.
func (e *exporting) openExportFile() (*exportFile, error) {
	path := e.file + ".part"
	found := slices.DeleteFunc([]string{e.file, path}, func(name string) bool {
		_, err := os.Stat(name)
		return err != nil
	})

	exists := &failure.Error{Code: failure.CodeExists}
	switch {
	case len(found) > 0 && !e.resume:
		exists.What = fmt.Sprintf("file %s exists already", found[0])
		exists.Try = "--resume, which continues it, or another --file"
		return nil, exists
	case len(found) > 1:
		exists.What = fmt.Sprintf("both %s and %s exist", e.file, path)
		exists.Try = "rename the one that you do not want to continue"
		return nil, exists
	case len(found) == 1:
		path = found[0]
	}

	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, failure.Input(err, "could not write %s", path)
	}
	if !disk.TryLock(f) {
		_ = f.Close()
		exists.What = "another export is writing to " + path
		exists.Try = "again when it has ended"
		return nil, exists
	}
	return &exportFile{File: f, binary: e.binary, last: map[int32]*kgo.Record{}}, nil
}

// inspect finds out what the file has. sidecar is the name of the description that a JSON export may have.
func (f *exportFile) inspect(topic, sidecar string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	f.size = info.Size()

	var previous *kgo.Record
	err = f.read(func(r *kgo.Record) error {
		if r.Topic != topic {
			return fmt.Errorf("the file has records of topic %s", r.Topic)
		}
		if f.binary && previous != nil && previous.Partition != r.Partition {
			detach(previous)
		}
		if last := f.last[r.Partition]; last == nil || r.Offset > last.Offset {
			f.last[r.Partition] = r
		}

		previous = r
		f.records++
		return nil
	})
	if err != nil || f.binary {
		return err
	}

	// This one would be left over from a file that was removed.
	if f.records == 0 && f.Name()+descriptionSuffix != sidecar {
		if err := os.Remove(sidecar); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	_, err = readNote(sidecar, &f.earlier)
	if f.earlier.Records > f.records {
		f.earlier.Ends = nil
	}
	return err
}

// detach lets go of the block that a record was read from.
func detach(r *kgo.Record) {
	r.Key = bytes.Clone(r.Key)
	r.Value = bytes.Clone(r.Value)
	r.Headers = nil
}

// next returns the offset after the last record of a partition.
func (f *exportFile) next(partition int32) int64 {
	if last := f.last[partition]; last != nil {
		return last.Offset + 1
	}

	return 0
}

// prepareToAppend removes an incomplete line or block from the end.
func (f *exportFile) prepareToAppend() error {
	if f.whole < f.size {
		if err := f.Truncate(f.whole); err != nil {
			return err
		}
	}

	_, err := f.Seek(f.whole, io.SeekStart)
	if err == nil && f.unended {
		_, err = f.WriteString("\n")
	}
	return err
}

// read passes the complete records to each.
func (f *exportFile) read(each func(*kgo.Record) error) error {
	r := bufio.NewReaderSize(io.NewSectionReader(f, 0, f.size), 1<<20)
	switch {
	case f.size == 0:
		return nil
	case f.binary && !isBinary(r):
		return errors.New("not a binary export")
	case f.binary:
		return f.readBlocks(r, each)
	case isBinary(r):
		return errors.New("it is a binary export; add --binary")
	}

	return f.readLines(r, each)
}

func (f *exportFile) readBlocks(r *bufio.Reader, each func(*kgo.Record) error) error {
	blocks, err := newBinaryReader(r)
	for err == nil {
		err = blocks.records(each)
		f.whole = blocks.whole
		f.earlier = blocks.description
	}

	if errors.Is(err, io.EOF) {
		return nil
	}
	if !errors.Is(err, errTorn) && !errors.Is(err, errDamaged) {
		return err
	}

	// A damaged length looks like a torn block, and removing that would remove all later runs too.
	completed, err := hasEndBlock(io.NewSectionReader(f, f.whole, f.size-f.whole))
	if completed {
		return fmt.Errorf("%w in the block at byte %d; keep it, and export to a new file", errDamaged, f.whole)
	}
	return err
}

func (f *exportFile) readLines(r io.Reader, each func(*kgo.Record) error) error {
	const lineStart = `{"topic":`

	lines := text.NewByteLines(r, records.MaxLine)
	for f.whole = 0; ; {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		next := min(f.whole+int64(len(line))+1, f.size)
		isExport := f.whole > 0 || strings.HasPrefix(lineStart, string(line[:min(len(line), len(lineStart))]))
		rec, err := records.ParseJSON(line)
		switch {
		case err != nil && next == f.size && isExport:
			return nil
		case err != nil:
			return fmt.Errorf("byte %d: %w", f.whole, err)
		case !rec.HasOffset || !rec.HasPartition:
			return fmt.Errorf("byte %d: the record has no partition or offset", f.whole)
		}

		if err := each(&rec.Record); err != nil {
			return err
		}
		f.whole = next
		f.unended = !lines.Terminated()
	}
}
