// Package remains looks for what is left of records in files and objects, whatever their format.
package remains

import (
	"bytes"
	"math"
	"path"
	"sync"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

var codecs = sync.OnceValue(func() *record.Codecs { return record.NewCodecs(1) })

// Texts passes some bytes to visit, and then the key and the value of each record in the compressed batches that begin
// anywhere in them.
func Texts(data []byte, visit func(text []byte)) {
	visit(data)

	const magicAt, magic = 16, 2
	for at := 0; at+record.HeaderSize < len(data); at++ {
		skip := bytes.IndexByte(data[at+magicAt:], magic)
		if skip < 0 {
			return
		}

		at += skip
		b, _, err := record.Next(data[at:])
		if err != nil || b.Codec() == record.None || b.Check() != nil {
			continue
		}
		_ = b.Each(codecs(), record.MinOutputLimit, func(r record.Record) error { // an intact batch can be decoded
			visit(r.Key)
			visit(r.Value)
			return nil
		})
	}
}

// Contains reports whether some bytes have a text, compressed or not.
func Contains(data []byte, wanted string) (found bool) {
	Texts(data, func(text []byte) { found = found || bytes.Contains(text, []byte(wanted)) })
	return found
}

// Files passes each file below a directory to visit. It passes over those that are removed meanwhile.
func Files(fs disk.FS, dir string, visit func(name string, data []byte)) {
	entries, _ := fs.List(dir)
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		if entry.IsDir() {
			Files(fs, name, visit)
		} else if data, err := disk.ReadFile(fs, name, math.MaxInt32); err == nil {
			visit(name, data)
		}
	}
}

// FilesWith returns the files below a directory that have a text, compressed or not.
func FilesWith(fs disk.FS, dir, wanted string) (names []string) {
	Files(fs, dir, func(name string, data []byte) {
		if Contains(data, wanted) {
			names = append(names, name)
		}
	})
	return names
}
