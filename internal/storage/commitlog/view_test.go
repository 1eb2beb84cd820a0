package commitlog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/testing/seeds"
)

func viewBytes(v *View, from int64) (all []byte, err error) {
	err = v.Read(from, func(b record.Batch) error {
		all = append(all, b...)
		return nil
	})
	return all, err
}

func logBytes(t *testing.T, l *Log, from, end int64) (all []byte) {
	var s Slice
	defer s.Release()
	for ; from < end; from = s.NextOffset() {
		if err := l.Read(&s, from, end, 1<<20, true, ReadBytes); err != nil {
			t.Fatal(err)
		}
		all = append(all, s.Bytes()...)
	}
	return all
}

func committedCompactor(t *testing.T, seed uint64) *compactor {
	c := newCompactor(t, seed)
	c.purge(t)
	for range 60 {
		c.write(t)
	}
	c.l.SetHighWatermark(c.l.Bounds().End)
	return c
}

func TestAViewOutlivesCompactionAndTrims(t *testing.T) {
	c := committedCompactor(t, seeds.For(t))
	v := c.l.View()
	defer v.Close()
	from := c.r.Int64N(v.End)
	whole, part := logBytes(t, c.l, v.Start, v.End), logBytes(t, c.l, from, v.End)

	c.purge(t)
	if bytes.Equal(logBytes(t, c.l, v.Start, v.End), whole) {
		t.Fatal("compaction has changed nothing")
	}
	if err := c.l.AdvanceStart(c.l.HighWatermark()); err != nil {
		t.Fatal(err)
	}

	for offset, want := range map[int64][]byte{v.Start: whole, from: part} {
		if got, err := viewBytes(v, offset); err != nil || !bytes.Equal(got, want) {
			t.Errorf("from offset %d, the view has %d bytes (%v), and the log had %d", offset, len(got), err, len(want))
		}
	}
}

func TestAViewEndsAtTheHighWatermark(t *testing.T) {
	c := committedCompactor(t, 1)
	committed := c.l.Bounds().End
	want := logBytes(t, c.l, 0, committed)
	if err := c.l.Append([]*Entry{{Records: bytes.Clone(want[:record.Batch(want).Size()])}}, c.l.LastEpoch(), c.now); err != nil {
		t.Fatal(err)
	}

	v := c.l.View()
	defer v.Close()
	if got, err := viewBytes(v, 0); v.End != committed || err != nil || !bytes.Equal(got, want) {
		t.Errorf("the view ends at %d with %d bytes (%v), want %d with %d", v.End, len(got), err, committed, len(want))
	}
}

func TestAViewFailsOnceItCannotBeTrusted(t *testing.T) {
	for name, spoil := range map[string]func(*compactor, *View) error{
		"closed":    func(_ *compactor, v *View) error { v.Close(); return nil },
		"truncated": func(c *compactor, v *View) error { return c.l.Truncate(v.End - 10) },
		"reset":     func(c *compactor, v *View) error { return c.l.ResetTo(v.End) },
		"deleted":   func(c *compactor, _ *View) error { return c.d.Delete(ID{Topic: "t"}) },
	} {
		c := committedCompactor(t, 1)
		v := c.l.View()
		if err := spoil(c, v); err != nil {
			t.Fatal(err)
		}

		if _, err := viewBytes(v, 0); !errors.Is(err, ErrViewEnded) {
			t.Errorf("%s: got %v", name, err)
		}
		v.Close()
	}
}

func TestAViewSkipsNoDamage(t *testing.T) {
	c := committedCompactor(t, 1)
	v := c.l.View()
	defer v.Close()

	segments := c.l.Segments()
	segment := segments[len(segments)-2]
	f, err := c.m.Open(segment.Path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("damage"), record.HeaderSize-10); err != nil {
		t.Fatal(err)
	}
	_ = f.Close()

	for _, when := range []string{"found", "known"} {
		if _, err := viewBytes(v, 0); err == nil {
			t.Errorf("damage that is %s is no error", when)
		}
	}
	if _, err := viewBytes(v, segment.End); err != nil {
		t.Errorf("after the damage: %v", err)
	}
}

func TestAViewYieldsToAFullDisk(t *testing.T) {
	c := committedCompactor(t, 1)
	v := c.l.View()
	defer v.Close()

	c.d.space.SetFull(errors.New("the test has filled the disk"))
	if v.Crowds() {
		t.Error("a view that keeps no file is in the way")
	}
	if err := c.l.AdvanceStart(v.End); err != nil {
		t.Fatal(err)
	}
	if !v.Crowds() {
		t.Error("a view that keeps deleted files is not in the way")
	}
}
