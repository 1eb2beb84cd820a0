package schema_test

import (
	"math/big"
	"testing"

	"github.com/klamm/klamm/internal/data/schema"
)

func TestTwosComplementIsShortestAndReversible(t *testing.T) {
	for n, want := range map[int64]string{0: "\x00", 127: "\x7f", 128: "\x00\x80", -1: "\xff", -128: "\x80", -129: "\xff\x7f"} {
		if got := schema.TwosComplement(big.NewInt(n), 0); string(got) != want || schema.FromTwosComplement(got).Int64() != n {
			t.Errorf("%d is %x, want %x", n, got, want)
		}
		if got := schema.TwosComplement(big.NewInt(n), 3); len(got) != 3 || schema.FromTwosComplement(got).Int64() != n {
			t.Errorf("%d in three bytes is %x", n, got)
		}
	}
}
