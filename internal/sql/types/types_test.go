package types_test

import (
	"bytes"
	"errors"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// everyKind is a row with each tag of the internal format, and storedRow is its encoding in version 1.
func everyKind() types.Row {
	return types.Row{
		nil, false, true, int32(-1), int64(1) << 40, 1.5, "é", []byte{0},
		types.Decimal{Unscaled: big.NewInt(150), Scale: 2}, types.Decimal{Unscaled: big.NewInt(-256)},
		types.Date(1), types.Time(2), types.Timestamp(-3), []any{nil}, types.Struct{"s"}, types.Map{{Key: "k", Value: int32(1)}},
	}
}

const storedRow = "\x20\x00\x01\x02\x03\x01\x04\x80\x80\x80\x80\x80\x40\x05\x3f\xf8\x00\x00\x00\x00\x00\x00\x06\x04é\x07\x02\x00" +
	"\x08\x04\x02\x96\x09\x00\x04\x01\x00\x0a\x02\x0b\x04\x0c\x05\x0d\x02\x00\x0e\x02\x06\x02s\x0f\x02\x06\x02k\x03\x02"

func TestStoredRowsKeepTheirFormat(t *testing.T) {
	if got := types.AppendRow(nil, everyKind()); string(got) != storedRow {
		t.Errorf("the encoding has changed to %q", got)
	}
	row, err := types.DecodeRow([]byte(storedRow), len(everyKind())+1)
	if err != nil || !types.Equal(row, append(everyKind(), nil)) {
		t.Errorf("got %v, %v", row, err)
	}
}

func FuzzDecodeRow(f *testing.F) {
	mutate.Add(f, 300, []byte(storedRow))
	f.Fuzz(func(t *testing.T, data []byte) {
		row, err := types.DecodeRow(data, 0)
		checkRowDecoder(t, data, row, err)
		if err != nil {
			return
		}
		encoded := types.AppendRow(nil, row)
		if again, err := types.DecodeRow(encoded, 0); err != nil || !bytes.Equal(types.AppendRow(nil, again), encoded) {
			t.Fatalf("%q does not survive: %v", data, err)
		}
	})
}

// checkRowDecoder compares a RowDecoder that has been used before with the results of DecodeRow.
func checkRowDecoder(t *testing.T, data []byte, want types.Row, wantErr error) {
	for width := len(want); width <= len(want)+1; width++ {
		var decoder types.RowDecoder
		earlier := slices.Repeat(types.Row{int64(1000)}, width)
		lent, _ := decoder.Decode(types.AppendRow(nil, earlier), 0)
		kept := slices.Clone(lent)

		got, err := decoder.Decode(data, width)
		if !errors.Is(err, wantErr) {
			t.Fatalf("%q: got the error %v, want %v", data, err, wantErr)
		}
		if !slices.Equal(kept, earlier) {
			t.Fatalf("%q has changed the values of the row before it to %v", data, kept)
		}

		padded := make(types.Row, width)
		copy(padded, want)
		if err == nil && !bytes.Equal(types.AppendRow(nil, got), types.AppendRow(nil, padded)) {
			t.Fatalf("%q: got %v, want %v", data, got, padded)
		}
	}
}

func TestDecimalsRoundAsFractionsDo(t *testing.T) {
	const seed = 1
	r := rand.New(rand.NewPCG(seed, 0))
	exact := func(d types.Decimal) *big.Rat {
		x, _ := new(big.Rat).SetString(d.String())
		return x
	}
	floor := func(x *big.Rat) *big.Rat { return new(big.Rat).SetInt(new(big.Int).Div(x.Num(), x.Denom())) }
	neg := func(x *big.Rat) *big.Rat { return new(big.Rat).Neg(x) }
	nearest := func(x *big.Rat) *big.Rat { return floor(new(big.Rat).Add(x, big.NewRat(1, 2))) }
	mirrored := func(f func(*big.Rat) *big.Rat) func(*big.Rat) *big.Rat {
		return func(x *big.Rat) *big.Rat {
			if x.Sign() < 0 {
				return neg(f(neg(x)))
			}
			return f(x)
		}
	}
	for range 2000 {
		d := types.Decimal{Unscaled: big.NewInt((r.Int64N(4001) - 2000) * 5), Scale: r.IntN(4)}
		for mode, whole := range map[types.Rounding]func(*big.Rat) *big.Rat{
			types.Floor: floor, types.Ceiling: func(x *big.Rat) *big.Rat { return neg(floor(neg(x))) },
			types.Down: mirrored(floor), types.HalfToCeiling: nearest, types.HalfUp: mirrored(nearest),
		} {
			if got, want := d.Round(0, mode), whole(exact(d)); exact(got).Cmp(want) != 0 {
				t.Fatalf("seed %d: %v in mode %d is %v, want %v", seed, d, mode, got, want)
			}
		}
	}
}

func TestALargeMapKeepsTheLastValueOfEachKey(t *testing.T) {
	var m types.Map
	for i := range int64(100) {
		m = append(m, types.Entry{Key: i % 40, Value: i})
	}
	if m = m.Distinct(); len(m) != 40 || m.Get(int64(0)) != int64(80) || m.Get(int64(39)) != int64(79) {
		t.Errorf("got %v", m)
	}
}

// Small decimals are computed as int64, which must give what big numbers give.
func TestDecimalsAgreeWithFractions(t *testing.T) {
	const seed = 1
	rng := rand.New(rand.NewPCG(seed, 0))

	random := func() types.Decimal { return types.NewDecimal(int64(rng.Uint64())>>rng.IntN(64), rng.IntN(20)) }
	exact := func(d types.Decimal) *big.Rat {
		r, _ := new(big.Rat).SetString(d.String())
		return r
	}

	for range 5000 {
		a, b := random(), random()
		x, y := exact(a), exact(b)

		if exact(a.Add(b)).Cmp(new(big.Rat).Add(x, y)) != 0 || exact(a.Sub(b)).Cmp(new(big.Rat).Sub(x, y)) != 0 ||
			exact(a.Mul(b)).Cmp(new(big.Rat).Mul(x, y)) != 0 || a.Compare(b) != x.Cmp(y) ||
			exact(a.Round(a.Scale+b.Scale, types.Down)).Cmp(x) != 0 {
			t.Fatalf("seed %d: %s and %s", seed, a, b)
		}
	}
}
