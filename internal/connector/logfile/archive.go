package logfile

import (
	"bufio"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// maxZstdWindow limits the memory that a file can demand. It is the limit of the zstd program too.
const maxZstdWindow = 128 << 20

// archive is the content of a compressed file. A read that begins before the last one decompresses the file from its start.
type archive struct {
	file        io.ReaderAt
	compression string

	decoder io.ReadCloser // nil until the first read
	err     error         // what the decoder has ended with
	start   int64         // the offset of kept
	kept    []byte        // what was decompressed, from the offset of the last read on
}

// ReadAt implements io.ReaderAt, but not for concurrent use.
func (a *archive) ReadAt(p []byte, offset int64) (int, error) {
	if a.decoder == nil || offset < a.start {
		if err := a.restart(); err != nil {
			return 0, err
		}
	}

	dropped := min(offset-a.start, int64(len(a.kept)))
	a.kept = slices.Delete(a.kept, 0, int(dropped))
	a.start += dropped
	if a.start < offset && a.err == nil {
		dropped, a.err = io.CopyN(io.Discard, a.decoder, offset-a.start)
		a.start += dropped
	}

	// io.ReadFull would report the end as it reports a truncated file.
	a.kept = slices.Grow(a.kept, max(0, len(p)-len(a.kept)))
	for len(a.kept) < len(p) && a.err == nil {
		var n int
		n, a.err = a.decoder.Read(a.kept[len(a.kept):len(p)])
		a.kept = a.kept[:len(a.kept)+n]
	}

	if n := copy(p, a.kept); n < len(p) {
		return n, a.err
	}
	return len(p), nil
}

// size decompresses the file to measure it.
func (a *archive) size() (int64, error) {
	if _, err := a.ReadAt(make([]byte, 1), math.MaxInt64); !errors.Is(err, io.EOF) {
		return 0, err
	}
	return a.start, nil
}

// release frees the decoder and its memory.
func (a *archive) release() {
	if a.decoder != nil {
		_ = a.decoder.Close() // it repeats the error of a read
	}
	*a = archive{file: a.file, compression: a.compression}
}

func (a *archive) restart() error {
	a.release()
	input := bufio.NewReaderSize(io.NewSectionReader(a.file, 0, math.MaxInt64), 64<<10)

	switch a.compression {
	case ".gz":
		decoder, err := gzip.NewReader(input)
		if err != nil {
			return err
		}
		a.decoder = decoder
	case ".zst":
		decoder, err := zstd.NewReader(input, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
		if err != nil {
			return err
		}
		a.decoder = decoder.IOReadCloser()
	case ".bz2":
		a.decoder = io.NopCloser(bzip2.NewReader(input))
	default:
		return fmt.Errorf("%s is not supported; compress logs with gzip, zstd or bzip2", a.compression)
	}
	return nil
}
