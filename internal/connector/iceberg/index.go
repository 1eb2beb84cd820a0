package iceberg

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"

	ice "github.com/apache/iceberg-go"
	"github.com/cockroachdb/pebble/v2"

	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// batchBytes is how many bytes of entries are collected before they are written.
const batchBytes = 8 << 20

// index maps each key of a table to its row. An entry counts only while the view has its file, and that row is not deleted. So
// nothing has to be removed when files are rewritten: reading the keys of each file that is new to the index is enough.
type index struct {
	all    *indexes
	prefix []byte
	view   *snapshot.View

	// files has the files whose rows all have entries, by their numbers in those entries. 0 stands for none.
	files    map[uint64]*snapshot.File
	numbers  map[*snapshot.File]uint64
	lastFile uint64
}

// indexEntry is what an index knows about a key.
type indexEntry struct {
	// file is nil if the table has no row with the key.
	file     *snapshot.File
	position int64
	// origin is where the row, or a delete that the index remembers, came from. Otherwise its partition is -1.
	origin rows.Origin
}

func newIndex(all *indexes, number uint32, view *snapshot.View) *index {
	return &index{
		all:     all,
		prefix:  binary.BigEndian.AppendUint32(nil, number),
		view:    view,
		files:   map[uint64]*snapshot.File{},
		numbers: map[*snapshot.File]uint64{},
	}
}

// sync reads the keys of the view's files that the index lacks.
func (x *index) sync(ctx context.Context, store *warehouse.Files, encoder *rows.Encoder) error {
	maps.DeleteFunc(x.files, func(_ uint64, f *snapshot.File) bool { return !x.view.Has(f) })
	maps.DeleteFunc(x.numbers, func(f *snapshot.File, _ uint64) bool { return !x.view.Has(f) })

	w := x.newWriter()
	defer w.close()

	added := map[*snapshot.File]uint64{}
	for _, f := range x.view.Files(ice.EntryContentData) {
		if x.numbers[f] != 0 {
			continue
		}

		x.lastFile++
		added[f] = x.lastFile

		err := f.Read(ctx, store, func(content io.ReaderAt, size int64) error {
			return encoder.Keys(content, size, func(position int64, key []byte, from rows.Origin) error {
				if f.Deleted().Has(position) {
					return nil
				}
				return w.set(key, x.lastFile, position, from)
			})
		})
		if err != nil {
			return err
		}
	}

	return x.register(w, added)
}

// add enters the changes of a commit.
// It passes over the files that the view lacks, as when another task has committed the same records first.
//
// remembersDeletes keeps the origin of the deletes in a backlog. An older change of such a key can still come from another
// partition, and would otherwise bring the row back.
func (x *index) add(committed []*pending, remembersDeletes bool) error {
	w := x.newWriter()
	defer w.close()

	added := map[*snapshot.File]uint64{}
	numbers := map[*newFile]uint64{}

	for _, r := range committed {
		number, isKnown := numbers[r.file]
		if !isKnown && r.file != nil {
			if f := x.view.File(r.file.location); f != nil {
				x.lastFile++
				number, added[f] = x.lastFile, x.lastFile
			}
			numbers[r.file] = number
		}

		var err error
		switch {
		case r.isSuperseded:
		case number != 0, r.file == nil && r.isBacklog && remembersDeletes:
			err = w.set(r.key, number, r.position, r.origin)
		case r.file == nil && r.old.file != nil:
			err = w.remove(r.key)
		}
		if err != nil {
			return err
		}
	}

	return x.register(w, added)
}

// register notes that files are complete in the index, once their last entries are written.
func (x *index) register(w *indexWriter, added map[*snapshot.File]uint64) error {
	if err := w.flush(); err != nil {
		return err
	}

	for f, number := range added {
		x.files[number], x.numbers[f] = f, number
	}
	return nil
}

// get looks up a single key.
func (x *index) get(key []byte) (found indexEntry, err error) {
	err = x.read(func(r *indexReader) (err error) {
		found, err = r.get(string(key))
		return err
	})
	return found, err
}

// read calls f with a reader, which is quickest for keys in ascending order.
func (x *index) read(f func(*indexReader) error) error {
	iterator, err := x.all.db.NewIter(nil)
	if err != nil {
		return indexError(err)
	}

	err = f(&indexReader{index: x, iterator: iterator})
	return errors.Join(err, indexError(iterator.Close()), x.all.err())
}

// close frees the index's space. A failure only leaves entries that nothing reads.
func (x *index) close() {
	end := binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(x.prefix)+1)
	_ = x.all.db.DeleteRange(x.prefix, end, pebble.NoSync)
}

type indexReader struct {
	*index
	iterator *pebble.Iterator
	key      []byte
}

func (r *indexReader) get(key string) (indexEntry, error) {
	missing := indexEntry{origin: rows.Origin{Partition: -1}}

	r.key = append(append(r.key[:0], r.prefix...), key...)
	if !r.iterator.SeekPrefixGE(r.key) || !bytes.Equal(r.iterator.Key(), r.key) {
		return missing, indexError(r.iterator.Error())
	}

	value, err := r.iterator.ValueAndErr()
	if err != nil {
		return missing, indexError(err)
	}

	var numbers [4]int64
	for i := range numbers {
		n, size := binary.Varint(value)
		numbers[i], value = n, value[size:]
	}

	found := indexEntry{
		file:     r.files[uint64(numbers[0])],
		position: numbers[1],
		origin:   rows.Origin{Partition: int32(numbers[2]), Micros: numbers[3]},
	}
	if numbers[0] != 0 && (found.file == nil || found.file.Deleted().Has(found.position)) {
		return missing, nil
	}
	return found, nil
}

// indexWriter writes entries in batches.
type indexWriter struct {
	*index
	batch      *pebble.Batch
	key, value []byte
}

func (x *index) newWriter() *indexWriter { return &indexWriter{index: x, batch: x.all.db.NewBatch()} }

func (w *indexWriter) set[K string | []byte](key K, file uint64, position int64, from rows.Origin) error {
	w.key = append(append(w.key[:0], w.prefix...), key...)

	w.value = w.value[:0]
	for _, n := range [...]int64{int64(file), position, int64(from.Partition), from.Micros} {
		w.value = binary.AppendVarint(w.value, n)
	}

	return w.flushIfFull(w.batch.Set(w.key, w.value, nil))
}

func (w *indexWriter) remove(key string) error {
	w.key = append(append(w.key[:0], w.prefix...), key...)
	return w.flushIfFull(w.batch.Delete(w.key, nil))
}

func (w *indexWriter) flushIfFull(err error) error {
	if err != nil || w.batch.Len() < batchBytes {
		return indexError(err)
	}
	return w.flush()
}

func (w *indexWriter) flush() error {
	if w.batch.Empty() {
		return nil
	}

	err := w.all.write(w.batch)
	w.close()
	w.batch = w.all.db.NewBatch()
	return err
}

func (w *indexWriter) close() { _ = w.batch.Close() } // it fails only if it is called twice
