package objectstore_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/objectstore"
)

var put = objectstore.PutText

// forEachStore runs a test on an empty store of each kind.
func forEachStore(t *testing.T, test func(*testing.T, objectstore.Store)) {
	t.Run("memory", func(t *testing.T) { test(t, objectstore.NewMemory()) })
	t.Run("directory", func(t *testing.T) { test(t, objectstore.NewDirectory(t.TempDir(), "")) })
	t.Run("directory with prefix", func(t *testing.T) {
		root := t.TempDir()
		put(t, objectstore.NewDirectory(root, ""), "tiers/other", "not ours")
		test(t, objectstore.NewDirectory(root, "tiers/prod-"))
	})

	forEachCloud(t, func(t *testing.T, c *cloud) { test(t, c) })
}

func keys(t *testing.T, s objectstore.Store, prefix string) (found []string) {
	t.Helper()
	err := s.List(t.Context(), prefix, func(o objectstore.Object) error {
		found = append(found, o.Key)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestReadsReturnWhatWasPutOrSayWhyNot(t *testing.T) {
	forEachStore(t, func(t *testing.T, s objectstore.Store) {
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
		if _, err := s.Get(t.Context(), "a/b", size-1); !errors.Is(err, objectstore.ErrTooLarge) {
			t.Errorf("over the limit: %v", err)
		}

		into := make([]byte, 4)
		if err := s.GetRange(t.Context(), "a/b", size-4, into); err != nil || string(into) != "6789" {
			t.Errorf("the last bytes: %q, %v", into, err)
		}
		for _, offset := range []int64{size - 3, size, size + 100} {
			if err := s.GetRange(t.Context(), "a/b", offset, into); !errors.Is(err, objectstore.ErrTooShort) {
				t.Errorf("at %d: %v", offset, err)
			}
		}

		for _, key := range []string{"a/c", "a", "a/b/c"} {
			_, err := s.Get(t.Context(), key, size)
			for _, err := range []error{err, s.GetRange(t.Context(), key, 0, into)} {
				if !errors.Is(err, objectstore.ErrNotFound) || !strings.Contains(err.Error(), "read "+key+" in ") {
					t.Errorf("read %s: %v", key, err)
				}
			}
		}
	})
}

func TestListIsSortedByKeyAndStopsAtAnError(t *testing.T) {
	forEachStore(t, func(t *testing.T, s objectstore.Store) {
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
		err := s.List(t.Context(), "a/c/", func(o objectstore.Object) error {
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
				func(o objectstore.Object) error { return s.Delete(t.Context(), o.Key) }); err != nil {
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
	forEachStore(t, func(t *testing.T, s objectstore.Store) {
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

// everything returns the error of each kind of request.
func everything(ctx context.Context, s objectstore.Store) []error {
	_, err := s.Get(ctx, "a", 10)

	return []error{
		err,
		s.GetRange(ctx, "a", 1, make([]byte, 2)),
		s.List(ctx, "", func(objectstore.Object) error { return nil }),
		s.Put(ctx, "b", strings.NewReader("new"), 3),
		s.Delete(ctx, "c"),
	}
}

func TestThrottledRequestsAreRepeated(t *testing.T) {
	forEachCloud(t, func(t *testing.T, c *cloud) {
		for _, key := range []string{"a", "c", "d"} {
			put(t, c, key, "old")
		}

		c.set(func() { c.throttles = true })
		if err := errors.Join(everything(t.Context(), c)...); err != nil {
			t.Fatal(err)
		}

		c.set(func() { c.throttles = false })
		got, err := c.Get(t.Context(), "b", 10)
		if listed := keys(t, c, ""); string(got) != "new" || !slices.Equal(listed, []string{"a", "b", "d"}) {
			t.Errorf("b has %q, %v; the keys are %v", got, err, listed)
		}
	})
}

func TestExpiredCredentialsAreNamedAndLoseNothing(t *testing.T) {
	forEachCloud(t, func(t *testing.T, c *cloud) {
		put(t, c, "a", "old")
		put(t, c, "c", "old")

		c.set(func() { c.hasExpired = true })
		for _, err := range everything(t.Context(), c) {
			text := strings.ToLower(errorText(err))
			if !errors.Is(err, objectstore.ErrCredentials) || !strings.Contains(text, "; check rsm.config.") ||
				strings.Contains(text, secret) || strings.Contains(text, "\n") {
				t.Errorf("got %v", err)
			}
		}

		c.set(func() { c.hasExpired = false })
		if listed := keys(t, c, ""); !slices.Equal(listed, []string{"a", "c"}) {
			t.Errorf("the keys are %v", listed)
		}
	})
}

func TestATokenThatEndsIsRenewed(t *testing.T) {
	forEachCloud(t, func(t *testing.T, c *cloud) {
		put(t, c, "a", "old")

		c.set(func() { c.oldestToken = c.issued + 1 })
		if err := errors.Join(everything(t.Context(), c)...); err != nil {
			t.Error(err)
		}
	})
}

func TestAProxysPageIsNeitherAnObjectNorItsAbsence(t *testing.T) {
	forEachCloud(t, func(t *testing.T, c *cloud) {
		c.set(func() { c.proxyStatus = http.StatusNotFound })
		for i, err := range everything(t.Context(), c) {
			if err == nil || errors.Is(err, objectstore.ErrNotFound) || strings.Contains(err.Error(), secret) {
				t.Errorf("request %d: %v", i, err)
			}
		}
	})
}

func errorText(err error) string {
	if err == nil {
		return ""
	}

	return err.Error()
}
