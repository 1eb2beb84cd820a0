// Package seeds gives random tests their seed. It is the same in every run, so that a test fails only because of a change,
// unless `make long` or a developer asks for another.
package seeds

import (
	"cmp"
	"os"
	"strconv"
	"testing"
)

// For returns the number in the variable KLAMM_TEST_SEED, or 1, and logs it.
func For(tb testing.TB) uint64 {
	tb.Helper()

	text := cmp.Or(os.Getenv("KLAMM_TEST_SEED"), "1")
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		tb.Fatalf("KLAMM_TEST_SEED is %q; set it to the number that a test has logged, or unset it", text)
	}

	tb.Logf("KLAMM_TEST_SEED=%d", seed)
	return seed
}
