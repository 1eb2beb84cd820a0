package state

import (
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// model has the value and the timestamp of each key, as text.
type model map[string]string

func text(e Entry) string { return fmt.Sprintf("%s@%d", e.Value, e.Timestamp) }

func (m model) scan(from, to []byte) (entries []string) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		if key >= string(from) && (to == nil || key < string(to)) {
			entries = append(entries, key+"="+m[key])
		}
	}
	return entries
}

func collect(scan iter.Seq[Entry]) (entries []string) {
	for e := range scan {
		entries = append(entries, string(e.Key)+"="+text(e))
	}
	return entries
}

// The cache is so small that it evicts all the time. Partition 1 is a standby, which only sees the changelog.
func TestAStoreMatchesAModelThroughCommitsAbortsAndRestoration(t *testing.T) {
	const cacheBytes = 3000
	rng := rand.New(rand.NewPCG(1, 1))
	db, err := Open(Options{MemoryBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	spec, txn := &Spec{Name: "s"}, db.Begin(cacheBytes)
	defer func() { txn.Close() }()
	store, current, committed := txn.Open(spec, 0), model{}, model{}
	hints := map[string]string{}
	key := func() []byte {
		k := []byte{}
		for range rng.IntN(4) {
			k = append(k, "\x00a\xff"[rng.IntN(3)])
		}
		return k
	}
	for step := range int64(20_000) {
		check := func(what string, got, want []string) {
			if !slices.Equal(got, want) {
				t.Fatalf("step %d, %s:\n got %q\nwant %q", step, what, got, want)
			}
		}
		switch k, n := key(), rng.IntN(100); {
		case n < 35:
			e := Entry{k, []byte(strings.Repeat("v", rng.IntN(20))), step}
			if _, exists := current[string(k)]; !exists && n%2 == 0 {
				store.AssumeAbsent(k)
			}
			store.Put(k, e.Value, step)
			current[string(k)] = text(e)
		case n < 50:
			store.Delete(k, step)
			delete(current, string(k))
		case n < 55:
			if hint := store.Hint(k); hint != nil && string(hint) != hints[string(k)] {
				t.Fatalf("step %d: the hint of %q is %q, want %q", step, k, hint, hints[string(k)])
			}
			hints[string(k)] = fmt.Sprint(step)
			store.SetHint(k, fmt.Append(nil, step))
		case n < 57:
			// The loop does not see its own changes, and the scan inside does.
			var outer []string
			before := current.scan(k, nil)
			for e := range store.Scan(k, nil) {
				if outer = append(outer, string(e.Key)+"="+text(e)); len(outer) == 1 {
					inner := key()
					store.Put(inner, nil, step)
					current[string(inner)] = text(Entry{Timestamp: step})
					check("inner", collect(store.Scan(inner, nil)), current.scan(inner, nil))
				}
			}
			check("outer", outer, before)
		case n < 85:
			want, exists := current[string(k)]
			if e, ok := store.Get(k); ok != exists || ok && text(e) != want {
				t.Fatalf("step %d: %q is %q (%t), want %q", step, k, text(e), ok, want)
			}
		case n < 93:
			to := [][]byte{nil, key()}[rng.IntN(2)]
			backward := collect(store.ScanBackward(k, to))
			slices.Reverse(backward)
			check("backward", backward, current.scan(k, to))
			check("forward", collect(store.Scan(k, to)), current.scan(k, to))
			check("committed", collect(db.Committed(spec, 0).Scan(k, to)), committed.scan(k, to))
		case n < 99:
			var changelog []Entry
			txn.Changes(func(_ *Store, e Entry) {
				changelog = append(changelog, Entry{e.Key, slices.Clone(e.Value), e.Timestamp})
			})
			position := Position{Offset: step}
			if err := txn.Commit(func(*Store) Position { return position }); err != nil {
				t.Fatal(err)
			}
			if err := db.Restore(spec, 1, changelog, position); err != nil {
				t.Fatal(err)
			}
			committed = maps.Clone(current)
			check("standby", collect(db.Committed(spec, 1).Scan(nil, nil)), committed.scan(nil, nil))
			if got, _, err := db.Position(spec, 0); err != nil || len(changelog) > 0 && got.Offset != step {
				t.Fatalf("step %d: the position is %v, %v", step, got, err)
			}
			if txn.cacheBytes < 0 || txn.cacheBytes > cacheBytes/2 {
				t.Fatalf("step %d: the cache counts %d bytes after a commit", step, txn.cacheBytes)
			}
		default:
			txn.Close()
			if txn = db.Begin(cacheBytes); step%4 == 0 { // an empty store, whose highest key has yet to grow
				spec, committed = &Spec{Name: fmt.Sprint("s", step)}, model{}
			}
			store, current = txn.Open(spec, 0), maps.Clone(committed)
		}
	}
}
