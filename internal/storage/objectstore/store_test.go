package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// forEachStore runs a test on an empty store of each kind.
func forEachStore(t *testing.T, test func(*testing.T, Store)) {
	t.Run("memory", func(t *testing.T) { test(t, NewMemory()) })
	t.Run("directory", func(t *testing.T) { test(t, NewDirectory(t.TempDir(), "")) })
	t.Run("bucket", func(t *testing.T) { test(t, new(fakeS3).open(t)) })
	t.Run("directory with prefix", func(t *testing.T) {
		root := t.TempDir()
		put(t, NewDirectory(root, ""), "tiers/other", "not ours")
		test(t, NewDirectory(root, "tiers/prod-"))
	})
}

func put(t *testing.T, s Store, key, content string) {
	t.Helper()
	if err := s.Put(t.Context(), key, strings.NewReader(content), int64(len(content))); err != nil {
		t.Error(err)
	}
}

func keys(t *testing.T, s Store, prefix string) (found []string) {
	t.Helper()
	err := s.List(t.Context(), prefix, func(o Object) error {
		found = append(found, o.Key)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestReadsReturnWhatWasPutOrSayWhyNot(t *testing.T) {
	forEachStore(t, func(t *testing.T, s Store) {
		content := strings.Repeat("0123456789", 60_000)
		put(t, s, "a/b", "replaced")
		put(t, s, "a/b", content)
		put(t, s, "a/empty", "")
		size := int64(len(content))

		for key, want := range map[string]string{"a/b": content, "a/empty": ""} {
			if got, err := s.Get(t.Context(), key, size); err != nil || string(got) != want {
				t.Errorf("Get(%s) returned %d bytes, %v", key, len(got), err)
			}
		}
		if _, err := s.Get(t.Context(), "a/b", size-1); !errors.Is(err, ErrTooLarge) {
			t.Errorf("over the limit: %v", err)
		}

		into := make([]byte, 4)
		if err := s.GetRange(t.Context(), "a/b", size-4, into); err != nil || string(into) != "6789" {
			t.Errorf("the last bytes: %q, %v", into, err)
		}
		for _, offset := range []int64{size - 3, size, size + 100} {
			if err := s.GetRange(t.Context(), "a/b", offset, into); !errors.Is(err, ErrTooShort) {
				t.Errorf("at %d: %v", offset, err)
			}
		}

		for _, key := range []string{"a/c", "a", "a/b/c"} {
			_, err := s.Get(t.Context(), key, size)
			for _, err := range []error{err, s.GetRange(t.Context(), key, 0, into)} {
				if !errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), "read "+key+" in ") {
					t.Errorf("read %s: %v", key, err)
				}
			}
		}
	})
}

func TestListIsSortedByKeyAndStopsAtAnError(t *testing.T) {
	forEachStore(t, func(t *testing.T, s Store) {
		all := []string{"a-b", "a.b", "a/b", "a/c/d", "a0", "b"}
		for _, key := range slices.Backward(all) {
			put(t, s, key, key)
		}

		for prefix, want := range map[string][]string{"": all, "a": all[:5], "a/": all[2:4], "a/c": all[3:4],
			"c/": nil} {
			if got := keys(t, s, prefix); !slices.Equal(got, want) {
				t.Errorf("prefix %q: got %v, want %v", prefix, got, want)
			}
		}

		stop := errors.New("stop")
		err := s.List(t.Context(), "a/c/", func(o Object) error {
			if o.Size != 5 || o.Modified.IsZero() {
				t.Errorf("listed %+v", o)
			}
			return stop
		})
		if err != stop {
			t.Errorf("List returned %v", err)
		}

		for range 2 {
			if err := s.List(t.Context(), "a/",
				func(o Object) error { return s.Delete(t.Context(), o.Key) }); err != nil {
				t.Error(err)
			}
			if err := s.Delete(t.Context(), "a/b"); err != nil {
				t.Error(err)
			}
		}
		if got := keys(t, s, ""); !slices.Equal(got, []string{"a-b", "a.b", "a0", "b"}) {
			t.Errorf("left %v", got)
		}
	})
}

func TestFailedPutLeavesNoObject(t *testing.T) {
	forEachStore(t, func(t *testing.T, s Store) {
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if err := s.Put(canceled, "a", strings.NewReader("x"), 1); !errors.Is(err, context.Canceled) {
			t.Errorf("canceled: %v", err)
		}
		if err := s.Put(t.Context(), "a", strings.NewReader("x"), 2); err == nil {
			t.Error("a short body was accepted")
		}
		for _, key := range []string{"", "/a", "a/", "a//b", "../a", "a/.b", `a\b`, "\xff", strings.Repeat("a", 769)} {
			if err := s.Put(t.Context(), key, bytes.NewReader(nil), 0); err == nil {
				t.Errorf("the key %q was accepted", key)
			}
		}
		if got := keys(t, s, ""); got != nil {
			t.Errorf("left %v", got)
		}
	})
}

func TestDirectoryWritesWhileDeletionsRemoveEmptyFolders(t *testing.T) {
	root := t.TempDir()
	s := NewDirectory(root, "")

	var wg sync.WaitGroup
	for writer := range 4 {
		wg.Go(func() {
			key := fmt.Sprint("a/b/", writer)
			for range 5 {
				put(t, s, key, "x")
				if err := s.Delete(t.Context(), key); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()

	if _, err := os.Stat(filepath.Join(root, "a")); err == nil {
		t.Error("an empty folder is left")
	}
}

func TestMissingDirectoryIsNotAnEmptyStore(t *testing.T) {
	s := NewDirectory(filepath.Join(t.TempDir(), "unmounted"), "")
	_, err := s.Get(t.Context(), "a", 1)
	for _, err := range []error{
		err,
		s.Put(t.Context(), "a", bytes.NewReader(nil), 0),
		s.List(t.Context(), "", nil),
		s.Delete(t.Context(), "a"),
	} {
		if !errors.Is(err, ErrNoBucket) || !strings.Contains(err.Error(), "rsm.config.storage.root") {
			t.Error(err)
		}
	}
}
