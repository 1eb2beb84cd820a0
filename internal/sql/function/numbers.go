package function

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

func defineNumbers(s section) {
	for _, f := range []struct {
		name, doc string
		f         func(float64) float64
	}{
		{"ACOS", "Returns the inverse cosine, in radians.", math.Acos},
		{"ASIN", "Returns the inverse sine, in radians.", math.Asin},
		{"ATAN", "Returns the inverse tangent, in radians.", math.Atan},
		{"CBRT", "Returns the cube root.", math.Cbrt},
		{"COS", "Returns the cosine of an angle in radians.", math.Cos},
		{"COSH", "Returns the hyperbolic cosine.", math.Cosh},
		{"COT", "Returns the cotangent of an angle in radians.", func(x float64) float64 { return 1 / math.Tan(x) }},
		{"DEGREES", "Converts radians to degrees.", func(x float64) float64 { return x * (180 / math.Pi) }},
		{"EXP", "Returns e to the power of x.", math.Exp},
		{"LN", "Returns the natural logarithm.", math.Log},
		{"RADIANS", "Converts degrees to radians.", radians},
		{"SIN", "Returns the sine of an angle in radians.", math.Sin},
		{"SINH", "Returns the hyperbolic sine.", math.Sinh},
		{"SQRT", "Returns the square root.", math.Sqrt},
		{"TAN", "Returns the tangent of an angle in radians.", math.Tan},
		{"TANH", "Returns the hyperbolic tangent.", math.Tanh},
	} {
		s.add(f.name, f.doc, variant("x DOUBLE -> DOUBLE", withOne(f.f)))
	}
	s.add("ATAN2", "Returns the angle of the point (x, y), in radians.", variant("y DOUBLE, x DOUBLE -> DOUBLE", withTwo(math.Atan2)))
	s.add("POWER", "Returns base to the power of exponent.", variant("base DOUBLE, exponent DOUBLE -> DOUBLE", withTwo(math.Pow)))
	s.add("LOG", "Returns the logarithm to a base, or the natural one.",
		variant("x DOUBLE -> DOUBLE", withOne(math.Log)), variant("base DOUBLE, x DOUBLE -> DOUBLE", withTwo(logarithm)))
	s.add("PI", "Returns π.", variant("-> DOUBLE", body(func([]any) (any, error) { return math.Pi, nil })))
	s.add("RANDOM", "Returns a random number from 0 up to, and not including, 1.",
		variant("-> DOUBLE", body(func([]any) (any, error) { return rand.Float64(), nil })))
	s.add("ABS", "Returns the number without its sign.", variant("x NUMBER -> NUMBER", withOne(func(x any) any {
		if sign(x) < 0 {
			return Negate(x)
		}
		return x
	})))
	s.add("SIGN", "Returns -1, 0 or 1.", variant("x NUMBER -> INTEGER", withOne(sign)))
	s.add("CEIL", "Rounds up to a whole number, and keeps the type.", variant("x NUMBER -> NUMBER", whole(math.Ceil, types.Ceiling)))
	s.add("FLOOR", "Rounds down to a whole number, and keeps the type.", variant("x NUMBER -> NUMBER", whole(math.Floor, types.Floor)))
	s.add("ROUND", "Rounds to the nearest whole number, or to some places after the point. A half is rounded upwards, so -1.5 becomes -1.",
		rounding(types.HalfToCeiling)...)
	s.add("TRUNC", "Drops the fraction, or all except some places after the point.", rounding(types.Down)...)
	s.add("GREATEST", "Returns the highest argument that is not NULL.", variant("first ORDERED, rest ORDERED... -> ORDERED", pick(1)).withNulls())
	s.add("LEAST", "Returns the lowest argument that is not NULL.", variant("first ORDERED, rest ORDERED... -> ORDERED", pick(-1)).withNulls())
	s.add("GEO_DISTANCE", "Returns the distance between two points on the earth, in kilometers or, with the unit 'MI', in miles.",
		variant("lat1 DOUBLE, lon1 DOUBLE, lat2 DOUBLE, lon2 DOUBLE, unit STRING? -> DOUBLE", body(geoDistance)).withNulls())
}

// Negate returns a number with the other sign.
func Negate(v any) any {
	switch v := v.(type) {
	case int32:
		return -v
	case int64:
		return -v
	case float64:
		return -v
	}
	return v.(types.Decimal).Neg()
}

// sign returns 0 for NaN, as Postgres and Java do.
func sign(x any) int32 {
	if f, _ := x.(float64); math.IsNaN(f) {
		return 0
	}

	return int32(types.Compare(x, int32(0)))
}

func radians(degrees float64) float64 { return degrees * (math.Pi / 180) }

func logarithm(base, x float64) float64 {
	if base <= 0 || base == 1 {
		return math.NaN()
	}
	return math.Log(x) / math.Log(base)
}

func whole(ofFloat func(float64) float64, mode types.Rounding) binder {
	return withOne(func(x any) any {
		switch x := x.(type) {
		case float64:
			return ofFloat(x)
		case types.Decimal:
			return x.Round(0, mode).Round(x.Scale, mode)
		}
		return x
	})
}

func rounding(mode types.Rounding) []*Variant {
	toPlaces := func(d types.Decimal, places int32) types.Decimal {
		return d.Round(min(max(int(places), -types.MaxPrecision), d.Scale), mode).Round(d.Scale, mode)
	}
	return []*Variant{
		variant("x BIGINT -> BIGINT", withOne(func(x int64) int64 { return x })),
		variant("x DOUBLE -> BIGINT", withOne(func(x float64) int64 {
			if floor := math.Floor(x); mode == types.HalfToCeiling {
				x = floor + math.Floor(2*(x-floor))
			}
			return types.Truncate(x)
		})),
		variant("x DECIMAL -> DECIMAL", withOne(func(x types.Decimal) types.Decimal { return x.Round(0, mode) })).returning(
			func(args []types.Type) types.Type {
				return types.DecimalOf(max(args[0].Precision-args[0].Scale, 1), 0)
			}),
		variant("x DOUBLE, places INTEGER -> DOUBLE", withTwo(func(x float64, places int32) float64 {
			d, err := types.DecimalFromFloat(x)
			if err != nil {
				return x
			}
			return toPlaces(d, places).Float()
		})),
		variant("x DECIMAL, places INTEGER -> DECIMAL", withTwo(toPlaces)).returning(func(args []types.Type) types.Type { return args[0] }),
	}
}

func pick(sign int) binder {
	return body(func(args []any) (any, error) { return extremeOf(args, sign), nil })
}

func extremeOf(values []any, sign int) (result any) {
	for _, v := range values {
		if v != nil && (result == nil || types.Compare(v, result)*sign > 0) {
			result = v
		}
	}
	return result
}

func geoDistance(args []any) (any, error) {
	if slices.ContainsFunc(args[:4], isNull) {
		return nil, nil
	}
	lat1, lon1, lat2, lon2 := args[0].(float64), args[1].(float64), args[2].(float64), args[3].(float64)
	if max(math.Abs(lat1), math.Abs(lat2)) > 90 || max(math.Abs(lon1), math.Abs(lon2)) > 180 {
		return nil, errors.New("a latitude must be from -90 to 90, and a longitude from -180 to 180")
	}
	radius := 6371.0
	switch strings.ToUpper(optional(args, 4, "KM")) {
	case "KM", "KILOMETER", "KILOMETERS", "KILOMETRE", "KILOMETRES":
	case "MI", "MILE", "MILES":
		radius = 3959
	default:
		return nil, errors.New("the unit must be KM or MI")
	}
	haversine := func(degrees float64) float64 { return math.Pow(math.Sin(radians(degrees)/2), 2) }
	h := haversine(lat2-lat1) + haversine(lon2-lon1)*math.Cos(radians(lat1))*math.Cos(radians(lat2))
	return 2 * radius * math.Asin(math.Sqrt(min(h, 1))), nil
}
