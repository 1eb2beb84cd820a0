package transform

import (
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

const precisionParameter = "connect.decimal.precision"

// decimalType is the size of a decimal. A precision of 0 is unknown.
type decimalType struct{ precision, scale int }

// precisionPlugins returns the common transforms that change the types of decimal fields.
func precisionPlugins() []Plugin {
	number := func(name, value string, least int, doc string) connect.Key {
		return connect.Key{Name: name, Type: connect.KeyInt, Default: value, Doc: doc, Validate: func(text string) error {
			const most = 1000
			if n, _ := strconv.Atoi(text); n < least || n > most {
				return fmt.Errorf("expected %d to %d", least, most)
			}
			return nil
		}}
	}
	maximum := number("precision.max", "", 1, "The highest precision of a decimal field.")
	maximum.Required = true

	return slices.Concat(
		keyAndValue("SetMaximumPrecision", setMaximumPrecision, maximum, useDefaultsKey()),
		keyAndValue("AdjustPrecisionAndScale", adjustPrecisionAndScale,
			number("precision.value", "38", 1, "The new precision."),
			choiceKey("precision.mode", "Which precisions change; max includes undefined.", "none", "undefined", "max"),
			number("precision.undefined.value", "0", 0, "The precision that counts as undefined."),
			number("scale.value", "127", 0, "The new scale."),
			choiceKey("scale.mode", "Which scales change; max includes undefined.", "none", "undefined", "max"),
			number("scale.undefined.value", "127", -127, "The scale that counts as undefined."),
			choiceKey("scale.zero.mode", "What a scale of zero becomes.", "none", "value"),
			choiceKey("scale.negative.mode", "What a negative scale becomes.", "none", "zero", "value"),
			useDefaultsKey()),
	)
}

func setMaximumPrecision(config settings) (partTransform, error) {
	const avroDefault = 64
	limit := int(config.Int("precision.max"))

	return resizeDecimals(config, func(t decimalType) decimalType {
		if t.precision > limit || t.precision == 0 && avroDefault > limit {
			t.precision = limit
		}
		return t
	}, func(d connect.Decimal, _ decimalType) connect.Decimal { return d }), nil
}

func adjustPrecisionAndScale(config settings) (partTransform, error) {
	target := decimalType{precision: int(config.Int("precision.value")), scale: int(config.Int("scale.value"))}
	is := func(key string, modes ...string) bool { return slices.Contains(modes, config.String(key+".mode")) }

	resize := func(t decimalType) decimalType {
		noPrecision := t.precision == int(config.Int("precision.undefined.value"))
		noScale := noPrecision || t.scale == int(config.Int("scale.undefined.value"))
		if noPrecision && is("precision", "undefined", "max") || t.precision > target.precision && is("precision", "max") {
			t.precision = target.precision
		}

		switch {
		case noScale && is("scale", "undefined", "max"),
			t.scale > target.scale && is("scale", "max"),
			t.scale == 0 && is("scale.zero", "value"),
			t.scale < 0 && is("scale.negative", "value"):
			t.scale = target.scale
		case t.scale < 0 && is("scale.negative", "zero"):
			t.scale = 0
		}
		return t
	}

	return resizeDecimals(config, resize, func(d connect.Decimal, t decimalType) connect.Decimal {
		rounded, exact := t.round(d)
		if !exact {
			config.warn("rounded a decimal; to keep its digits, raise precision.value or scale.value")
		}
		return rounded
	}), nil
}

// resizeDecimals returns a transform that gives each decimal field of a struct a new type, and fits its value to that.
func resizeDecimals(
	config settings, resize func(decimalType) decimalType, fit func(connect.Decimal, decimalType) connect.Decimal,
) partTransform {
	derive := func(s *connect.Schema) (*connect.Schema, error) {
		derived := withFields(s)
		for i, f := range s.Fields {
			if old := decimalTypeOf(f.Schema); f.Schema.Name == connect.DecimalName && resize(old) != old {
				derived.Fields[i].Schema = resize(old).schemaLike(f.Schema)
			}
		}
		return derived, nil
	}

	return setFields(config, derive, func(_ *connect.Record, v any, set setter) error {
		fields, ok := v.(*connect.Struct)
		if !ok {
			return fmt.Errorf("expected a struct, found %s; choose a converter that reads a schema", values.Describe(v))
		}

		for i, f := range fields.Schema.Fields {
			if d, ok := fields.Values[i].(connect.Decimal); ok {
				set(f.Name, fit(d, decimalTypeOf(f.Schema)))
			}
		}
		return nil
	})
}

func decimalTypeOf(s *connect.Schema) (t decimalType) {
	t.precision, _ = strconv.Atoi(s.Parameters[precisionParameter]) // it may be missing
	t.scale, _ = values.Scale(s)                                    // a schema without one has no values
	return t
}

func (t decimalType) schemaLike(s *connect.Schema) *connect.Schema {
	resized := *s
	resized.Default = nil
	resized.Parameters = map[string]string{}
	maps.Copy(resized.Parameters, s.Parameters)

	resized.Parameters["scale"] = strconv.Itoa(t.scale)
	if t.precision > 0 {
		resized.Parameters[precisionParameter] = strconv.Itoa(t.precision)
	}
	return &resized
}

// round rounds half up to the precision, and then down to the scale, as the Java transform does.
func (t decimalType) round(d connect.Decimal) (rounded connect.Decimal, exact bool) {
	digits := new(big.Int).Abs(d.Unscaled)
	if excess := len(digits.String()) - t.precision; t.precision > 0 && excess > 0 {
		unit := powerOfTen(excess).Num()
		digits.Add(digits, new(big.Int).Rsh(unit, 1))
		digits.Mul(digits.Quo(digits, unit), unit)
	}
	if d.Unscaled.Sign() < 0 {
		digits.Neg(digits)
	}

	scaled := new(big.Rat).Mul(new(big.Rat).SetInt(digits), powerOfTen(t.scale-d.Scale))
	rounded = connect.Decimal{Unscaled: new(big.Int).Div(scaled.Num(), scaled.Denom()), Scale: t.scale}
	return rounded, scaled.IsInt() && digits.Cmp(d.Unscaled) == 0
}
