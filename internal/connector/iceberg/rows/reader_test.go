package rows

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	ice "github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"
)

// store counts the requests to a file, and fails from one of them on.
type store struct {
	io.ReaderAt
	requests, bytes, failFrom int
}

var errStore = errors.New("the store is down")

func (s *store) ReadAt(p []byte, offset int64) (int, error) {
	s.requests++
	s.bytes += len(p)
	if s.failFrom > 0 && s.requests >= s.failFrom {
		return 0, errStore
	}
	return s.ReaderAt.ReadAt(p, offset)
}

// largeValue has a column whose dictionary overflows, one with a small dictionary, a list, and random bytes.
func largeValue(i int64) object {
	noise := make([]byte, 64)
	must(rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16)}).Read(noise))

	return object{
		"growing": fmt.Sprintf("%060d", i/2),
		"few":     i % 7,
		"list":    slices.Repeat([]any{object{"n": i % 100}}, int(i+1)%3),
		"noise":   noise,
	}
}

func TestLargeFileIsReadInFewRequests(t *testing.T) {
	const count = 100_000
	tb := newTable(t, Options{Key: []string{ColumnKey}})
	input := func(i int64) Input { return Input{Key: i, Value: largeValue(i)} }
	must(tb.encode(input(0)))

	dir := t.TempDir()
	w := tb.encoder.NewWriter(dir)
	for i := range int64(count) {
		w.Add(must(tb.encode(input(i))).Data)
		if i == count*4/5 {
			wantEqual(t, w.Spill(), nil)
			wantEqual(t, w.Buffered(), 0)
		}
	}
	estimate := w.Size()
	f := must(w.Finish())
	defer f.Close()

	wantEqual(t, len(must(os.ReadDir(dir))), 0)
	wantEqual(t, estimate > f.Size()*9/10 && estimate < f.Size()*11/10, true)
	wantEqual(t, len(must(f.DataFile("file", ice.PartitionSpec{}, nil)).SplitOffsets()), 2)

	var visited int
	check := func(position int64, data []byte) error {
		if visited++; visited < 100 || position%97 == 0 {
			wantEqual(t, tb.show(data), tb.show(must(tb.encode(input(position))).Data))
		}
		return nil
	}

	s := &store{ReaderAt: f}
	wantEqual(t, tb.encoder.Read(s, f.Size(), check), nil)
	wantEqual(t, fmt.Sprint(visited, s.requests <= 3), "100000 true")

	visited = 0
	positions := []int64{0, 1, 1, 5000, 5001, 9000, 40_000, 79_999, 80_000, 80_001, count - 1}
	wantEqual(t, tb.encoder.ReadAt(f, f.Size(), positions, check), nil)
	wantEqual(t, visited, len(positions)-1)
	wantError(t, tb.encoder.ReadAt(f, f.Size(), []int64{count}, check), "none at position")

	s = &store{ReaderAt: f}
	wantEqual(t, tb.encoder.ReadAt(s, f.Size(), []int64{70_000}, check), nil)
	t.Logf("one row took %d requests and %d of %d bytes", s.requests, s.bytes, f.Size())
	wantEqual(t, s.bytes < int(f.Size())/2, true)

	s = &store{ReaderAt: f}
	wantEqual(t, tb.encoder.Keys(s, f.Size(), func(int64, []byte, Origin) error { return nil }), nil)
	wantEqual(t, s.bytes < int(f.Size())/3, true)

	for failFrom := 1; failFrom <= 3; failFrom++ {
		err := tb.encoder.Read(&store{ReaderAt: f, failFrom: failFrom}, f.Size(), check)
		wantEqual(t, errors.Is(err, errStore) && !errors.Is(err, ErrForeign), true)
	}
}

func TestReadFollowsFieldIDs(t *testing.T) {
	tb := newTable(t, Options{})
	f := tb.write(must(tb.encode(Input{Value: object{"a": "x", "b": "y", "c": []any{object{"d": []any{true, false}}, nil}}})))

	// Another program swaps two names, and replaces the only field of a struct.
	root := tb.encoder.root
	root.children[0].field.Name, root.children[1].field.Name = "b", "a"
	root.children[2].children[0].children[0] = &column{field: ice.NestedField{ID: 99, Name: "d"}, kind: kindLong}
	slices.Reverse(root.children)
	tb.use(ice.NewSchema(1, root.icebergFields()...))

	wantEqual(t, tb.read(f, f.Size())[0], `a="y" b="x" c=[{} null]`)
}

func TestFilesThatCouldBeMisreadAreForeign(t *testing.T) {
	withID := func(node parquet.Node) parquet.Node { return parquet.FieldID(node, 1) }

	for i, test := range []struct {
		stored parquet.Node
		column string
		spec   string
	}{
		{parquet.Int(64), "long", ""},
		{withID(parquet.Leaf(parquet.Int96Type)), "timestamp", ""},
		{withID(parquet.Timestamp(parquet.Nanosecond)), "timestamptz", ""},
		{withID(parquet.Uint(32)), "long", ""},
		{withID(parquet.Int(64)), "int", ""},
		{withID(parquet.Decimal(3, 9, parquet.Int32Type)), "decimal(9,2)", ""},
		{withID(parquet.Repeated(parquet.Int(64))), "long", ""},
		{parquet.FieldID(parquet.Int(64), 2), "long", "v"},
	} {
		var file bytes.Buffer
		wantEqual(t, parquet.NewWriter(&file, parquet.NewSchema("table", parquet.Group{"v": test.stored})).Close(), nil)

		schema := ice.NewSchema(0, ice.NestedField{ID: 1, Name: "v", Type: parseType(test.column, 0)})
		e := must(NewEncoder(schema, must(ParseSpec(test.spec, schema)), Options{}))
		if err := e.Read(bytes.NewReader(file.Bytes()), int64(file.Len()), nil); !errors.Is(err, ErrForeign) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

// testdata/write.py wrote the files.
func TestReadsFilesOfPyArrow(t *testing.T) {
	list := &ice.ListType{ElementID: 11, Element: &ice.StructType{FieldList: []ice.NestedField{
		{ID: 12, Name: "x", Type: ice.Float64Type{}},
		{ID: 20, Name: "added", Type: ice.StringType{}},
	}}}
	fields := []ice.NestedField{
		{ID: 10, Name: "list", Type: list},
		{ID: 13, Name: "map", Type: &ice.MapType{KeyID: 14, KeyType: ice.StringType{}, ValueID: 15, ValueType: ice.Int64Type{}}},
	}
	for i, name := range strings.Fields("long boolean string decimal(20,2) decimal(18,2) timestamptz timestamp time uuid") {
		fields = append(fields, ice.NestedField{ID: i + 1, Name: fmt.Sprint("c", i+1), Type: parseType(name, 0)})
	}
	tb := newTable(t, Options{}, fields...)

	want := []string{
		`c1=-1 c2=true c3="é" c4=-10.99 c5=1234567890123.45 c6=1 c7=2000 c8=3 c9=0x30313233343536373839616263646566 ` +
			`list=[{x=1.5} null {}] map=["k" 1 "l" null]`,
		`c1=2`,
		`c1=3 c2=false c3="" list=[] map=[]`,
	}
	paths := must(filepath.Glob("testdata/*.parquet"))
	wantEqual(t, len(paths), 3)

	for _, path := range paths {
		data := must(os.ReadFile(path))
		file, size := bytes.NewReader(data), int64(len(data))
		wantEqual(t, slices.Equal(tb.read(file, size), slices.Repeat(want, 1000)), true)

		wantEqual(t, tb.encoder.ReadAt(file, size, []int64{1, 1500, 1502, 2997}, func(position int64, data []byte) error {
			wantEqual(t, tb.show(data), want[position%3])
			return nil
		}), nil)
	}
}

func TestDamagedFileIsAnErrorOrReadsTheSame(t *testing.T) {
	tb := newTable(t, Options{})
	f := tb.write(must(tb.encode(Input{Value: object{"text": "some text", "list": []any{int64(1), nil}}})))
	data := contents(f)
	want := tb.read(f, f.Size())[0]

	// The footer has no checksum, so damage to it must only not crash the reader.
	pages := int(f.splits[0])
	for _, s := range f.statistics {
		pages += int(s.bytes)
	}

	for i := range data {
		for _, bit := range []byte{1, 4, 0x80} {
			damaged := bytes.Clone(data)
			damaged[i] ^= bit
			_ = tb.encoder.Read(bytes.NewReader(damaged), f.Size(), func(_ int64, row []byte) error {
				if i < pages && tb.show(row) != want {
					t.Errorf("damage to byte %d gives %s", i, tb.show(row))
				}
				return nil
			})
		}
	}
}

func FuzzRead(f *testing.F) {
	tb := newTable(f, Options{Key: []string{ColumnKey}})
	row := must(tb.encode(Input{Key: int64(1), Value: object{"a": decimal("1", 0), "b": []any{object{"c": "x"}, nil}}}))
	f.Add(contents(tb.write(row, row, row)))
	must(tb.encode(Input{Key: int64(1), Value: object{"b": []any{object{"added": true}}}}))

	// Whatever is read must be a row that can be written again.
	f.Fuzz(func(t *testing.T, data []byte) {
		w := tb.encoder.NewWriter(t.TempDir())
		err := tb.encoder.Read(bytes.NewReader(data), int64(len(data)), func(position int64, row []byte) error {
			if w.Add(row); position > 1000 {
				return errStore
			}
			return nil
		})

		copied := must(w.Finish())
		defer copied.Close()
		if err == nil {
			wantEqual(t, tb.encoder.Read(copied, copied.Size(), func(int64, []byte) error { return nil }), nil)
		}
	})
}

func TestPositionDeletesKeepWholePaths(t *testing.T) {
	path := func(i int) string {
		return fmt.Sprintf("s3://bucket/%s/%d.parquet", strings.Repeat("d", 900), i/10_000)
	}

	w := NewDeleteWriter(t.TempDir())
	for i := range 30_000 {
		wantEqual(t, w.Add(path(i), int64(i)), nil)
	}
	wantError(t, w.Add(path(0), 0), "not sorted")
	f := must(w.Finish())
	defer f.Close()

	d := must(f.DataFile("file", ice.PartitionSpec{}, nil))
	wantEqual(t, d.ContentType(), ice.EntryContentPosDeletes)
	wantEqual(t, string(d.LowerBoundValues()[2147483546]), path(0))
	wantEqual(t, string(d.UpperBoundValues()[2147483546]), path(29_999))
	wantEqual(t, len(d.SplitOffsets()), 2)

	next := 0
	wantEqual(t, ReadDeletes(f, f.Size(), func(name string, position int64) error {
		wantEqual(t, name == path(next) && position == int64(next), true)
		next++
		return nil
	}), nil)
	wantEqual(t, next, 30_000)
}
