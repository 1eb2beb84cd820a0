package budget

import (
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"regexp"
	"regexp/syntax"
	"runtime"
	"strings"
	"sync"
	"testing"
)

func TestLargeRequestsLeaveRoomForSmallOnes(t *testing.T) {
	pool := New(64 << 20)
	large, other, small := pool.Open(), pool.Open(), pool.Open()
	if err := large.Charge("rows", 56<<20); err != nil {
		t.Fatal(err)
	}

	refusal, _ := errors.AsType[*ExceededError](other.Charge("a schema", 2<<20))
	if refusal == nil || !refusal.Temporary || !strings.Contains(refusal.Error(), "limit of 64 MiB") {
		t.Errorf("beside a large request: got %v", refusal)
	}
	if err := small.Charge("a statement", 1<<20); err != nil {
		t.Errorf("a small request: got %v", err)
	}

	large.Close()
	if refusal, _ := errors.AsType[*ExceededError](other.Charge("a schema", 57<<20)); refusal == nil || refusal.Temporary {
		t.Errorf("a request that never fits: got %v", refusal)
	}
	if pool.Used() != 1<<20 || pool.Refusals() != 2 {
		t.Errorf("the pool has %d bytes in use, and %d refusals", pool.Used(), pool.Refusals())
	}
}

func TestARequestThatGrowsWithoutEndIsNotToldToRetry(t *testing.T) {
	for held, want := range map[int64]int{0: 413, 3 << 20: 413, 30 << 20: 429} {
		pool := New(64 << 20)
		request := pool.Open()
		err := pool.Open().Charge("other work", held)
		for err == nil {
			err = request.Charge("rows", 64<<10)
		}

		if refusal, _ := errors.AsType[*ExceededError](err); refusal.HTTPStatus() != want {
			t.Errorf("beside %d bytes: got status %d, %v", held, refusal.HTTPStatus(), err)
		}
	}
}

func TestAPoolIsNeverOverdrawnAndEndsEmpty(t *testing.T) {
	const seed, limit = 1, 32 << 20

	pool := New(limit)
	var users sync.WaitGroup
	for user := range uint64(8) {
		users.Go(func() {
			rng := rand.New(rand.NewPCG(seed, user))
			account := pool.Open()
			reservation := NewReservation(account)

			for range 2000 {
				_ = reservation.Resize("rows", rng.IntN(8<<20))
				if pool.Used() > limit {
					t.Errorf("seed %d: %d bytes are in use", seed, pool.Used())
				}
			}

			account.Close()
			_ = account.Charge("work that ends late", 1)
			account.Release(1 << 20)
		})
	}
	users.Wait()

	if pool.Used() != 0 {
		t.Errorf("seed %d: %d bytes are left", seed, pool.Used())
	}
}

// retained returns the memory that the result of build keeps.
func retained(build func() any) int64 {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)

	result := build()
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(result)

	return int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

func TestTheEstimateCoversDecodedJSON(t *testing.T) {
	for _, item := range []string{`1,`, `[],`, `{},`, `"a\",b",`, `[[1]],`} {
		text := []byte("[" + strings.Repeat(item, 50_000) + "0]")
		used := retained(func() (v any) {
			_ = json.Unmarshal(text, &v)
			return v
		})

		if used > JSONBytes(text) {
			t.Errorf("%s takes %d bytes, not %d", item, used, JSONBytes(text))
		}
	}
}

func TestABodyWithoutAnEndIsRefused(t *testing.T) {
	_, err := io.ReadAll(New(1 << 20).Open().Request(io.NopCloser(rand.NewChaCha8([32]byte{}))))
	if !errors.As(err, new(*ExceededError)) {
		t.Errorf("got %v", err)
	}
}

func TestTheEstimatesCoverCompiledPatterns(t *testing.T) {
	for _, pattern := range []string{
		strings.Repeat(`(a|bc){1000}`, 10), strings.Repeat(`\pL`, 1000), `^\pL{900}$`,
		strings.Repeat(`(a)`, 500), strings.Repeat(`a?`, 5000),
	} {
		parsed, err := syntax.Parse(pattern, syntax.Perl)
		if err != nil {
			t.Fatal(err)
		}
		instructions, bytes := ProgramSize(parsed)

		program, _ := syntax.Compile(parsed.Simplify())
		if framing := 2; len(program.Inst) > instructions+framing {
			t.Errorf("%.20s has %d instructions, not %d", pattern, len(program.Inst), instructions)
		}
		if used := retained(func() any { return regexp.MustCompile(pattern) }); used > int64(bytes+PatternBytes(pattern)) {
			t.Errorf("%.20s takes %d bytes, not %d", pattern, used, bytes+PatternBytes(pattern))
		}
	}
}

func TestThePartsOfARequestCountTogether(t *testing.T) {
	request := New(64 << 20).Open()
	first, second := request.Child(), request.Child()
	if err := first.Charge("rows", 40<<20); err != nil {
		t.Fatal(err)
	}

	if refusal, _ := errors.AsType[*ExceededError](second.Charge("rows", 40<<20)); refusal == nil || refusal.Temporary {
		t.Errorf("got %v", refusal)
	}

	first.Close()
	if err := second.Charge("rows", 40<<20); err != nil {
		t.Error(err)
	}
}
