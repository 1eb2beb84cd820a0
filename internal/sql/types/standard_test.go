package types_test

import (
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/klamm/klamm/internal/sql/types"
)

// Whatever text gives a value, the value's own text has to give it again.
func FuzzStandardText(f *testing.F) {
	for _, seed := range []string{
		"1 year -2 mons +3 days -04:05:06.7", "P1Y2M3DT4H", "1-6", "@ 1.5 weeks ago", "-", "1e400 years", "1:", "nan",
		`{1, NULL,"a\"b", ""}`, "{,}", `{"`, "2026-1-5 4:05+02", "12:30", `{"b": [1.0], "a": null}`, "-0.50", `\x00`,
		"Mar 5, 2024 1:05:06.1234567 PM Asia/Tokyo", "1880-01-01 24:00", "-infinity", "2024-10-27 2:30 <+02>-02",
		"{A0EEBC99-9C0B4EF8-BB6D6BB9-BD380A11}",
	} {
		f.Add(seed)
	}

	berlin, err := types.FindZone("Europe/Berlin")
	if err != nil {
		f.Fatal(err)
	}

	text := types.Of(types.KindString)
	targets := []types.Type{
		types.Of(types.KindInterval), types.Of(types.KindJSON), types.Of(types.KindDate), types.Of(types.KindTime),
		types.Of(types.KindBytes), types.Of(types.KindDouble), types.LocalTimestamp(), types.Numeric(),
		types.ArrayOf(text), types.Instant().In(berlin), types.WallClock(), types.TimeOfDay(), types.Of(types.KindUUID),
	}

	f.Fuzz(func(t *testing.T, input string) {
		for _, to := range targets {
			parse := types.StandardCast(text, to)
			v, err := parse(input)
			if err != nil {
				continue
			}

			written := types.StandardText(v, &to)
			stored, _ := types.DecodeRow(types.AppendRow(nil, types.Row{v}), 1)
			if again, err := parse(written); err != nil || !types.Equal(again, stored[0]) {
				t.Errorf("%q as %s is written as %q, which gives %v, %v", input, to, written, again, err)
			}
		}
	})
}

func TestQuotientsAreTheNearestWithSixteenDigits(t *testing.T) {
	const seed = 1
	r := rand.New(rand.NewPCG(seed, 0))
	random := func() types.Decimal {
		return types.Decimal{Unscaled: big.NewInt(r.Int64()>>r.IntN(63) | 1), Scale: r.IntN(20)}
	}
	exact := func(d types.Decimal) *big.Rat {
		rat, _ := new(big.Rat).SetString(d.String())
		return rat
	}

	for range 2000 {
		a, b := random().Neg(), random()
		got := a.Divide(b)

		want := new(big.Rat).Quo(exact(a), exact(b)).FloatString(got.Scale)
		if got.String() != want || len(got.Unscaled.String()) < len("-")+16 {
			t.Fatalf("seed %d: %s / %s is %s instead of %s", seed, a, b, got, want)
		}
	}
}
