package postgres

import (
	"errors"
	"math/big"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

func integerCodec[T int16 | int32 | int64](t connect.Type) *codec {
	return newCodec(plain(t), "0", func(text string) (any, error) {
		n, err := strconv.ParseInt(text, 10, 64)
		return T(n), syntax(err)
	})
}

func floatCodec[T float32 | float64](t connect.Type, bits int) *codec {
	return newCodec(plain(t), "0", func(text string) (any, error) {
		f, err := strconv.ParseFloat(text, bits)
		return T(f), syntax(err)
	})
}

// parseDecimal keeps the digits after the point as they are.
func parseDecimal(text string) (connect.Decimal, error) {
	whole, fraction, _ := strings.Cut(text, ".")
	unscaled, ok := new(big.Int).SetString(whole+fraction, 10)
	if !ok {
		return connect.Decimal{}, errors.New("a decimal cannot hold NaN or infinity, which need " + debezium.KeyDecimalMode + "=string")
	}
	return connect.Decimal{Unscaled: unscaled, Scale: len(fraction)}, nil
}

// rescale is exact for a column's values. Only a default can have more digits than the scale.
func rescale(d connect.Decimal, scale int) connect.Decimal {
	if shift := int64(scale - d.Scale); shift != 0 {
		factor := new(big.Int).Exp(big.NewInt(10), big.NewInt(max(shift, -shift)), nil)
		if shift > 0 {
			d.Unscaled = factor.Mul(d.Unscaled, factor)
		} else {
			d.Unscaled = factor.Quo(d.Unscaled, factor)
		}
	}
	return connect.Decimal{Unscaled: d.Unscaled, Scale: scale}
}

func numericCodec(config connect.Config, modifier int) *codec {
	if modifier < 0 {
		return decimalCodec(config, nil)
	}
	// The modifier is 4 more than the precision in the upper half, and a signed scale in the lowest 11 bits.
	scale := ((modifier-4)&0x7ff ^ 0x400) - 0x400
	c := decimalCodec(config, &scale)
	if c.schema.Name == connect.DecimalName {
		c.schema.Parameters[database.PrecisionParameter] = strconv.Itoa((modifier - 4) >> 16)
	}
	return c
}

// decimalCodec takes a nil scale for a column whose values each have their own.
func decimalCodec(config connect.Config, scale *int) *codec {
	switch mode := config.String(debezium.KeyDecimalMode); {
	case mode == "double":
		return floatCodec[float64](connect.TypeFloat64, 64)
	case mode == "string":
		special := map[string]string{"NaN": "NAN", "Infinity": "POSITIVE_INFINITY", "-Infinity": "NEGATIVE_INFINITY"}
		return newCodec(plain(connect.TypeString), "0", func(text string) (any, error) {
			if name, ok := special[text]; ok {
				return name, nil
			}
			d, err := parseDecimal(text)
			if err != nil || scale == nil || *scale <= d.Scale {
				return text, err
			}
			return rescale(d, *scale).String(), nil
		})
	case scale != nil:
		return newCodec(connect.DecimalSchema(*scale), "0", func(text string) (any, error) {
			d, err := parseDecimal(text)
			if err != nil {
				return nil, err
			}
			return rescale(d, *scale), nil
		})
	}
	schema := debezium.Named(connect.TypeStruct, "data.VariableScaleDecimal")
	schema.Doc = "Variable scaled decimal"
	schema.Fields = []connect.Field{debezium.Required("scale", connect.TypeInt32), debezium.Required("value", connect.TypeBytes)}
	return newCodec(schema, "0", func(text string) (any, error) {
		if strings.Contains(text, ".") {
			text = strings.TrimRight(text, "0")
		}
		d, err := parseDecimal(text)
		if err != nil {
			return nil, err
		}
		return &connect.Struct{Schema: schema, Values: []any{int32(d.Scale), signedBytes(d.Unscaled)}}, nil
	})
}

// signedBytes returns the shortest two's complement of n.
func signedBytes(n *big.Int) []byte {
	if n.Sign() >= 0 {
		return n.FillBytes(make([]byte, n.BitLen()/8+1))
	}
	data := signedBytes(new(big.Int).Not(n))
	for i := range data {
		data[i] = ^data[i]
	}
	return data
}

// moneyCodec reads the stored integer from a text such as -$1,234.50.
func moneyCodec(config connect.Config) *codec {
	scale := int(config.Int(keyMoneyDigits))
	decimal := decimalCodec(config, &scale)
	symbols := strings.NewReplacer("$", "", ",", "", ".", "")
	return newCodec(decimal.schema, "0", func(text string) (any, error) {
		unscaled, ok := new(big.Int).SetString(symbols.Replace(text), 10)
		if !ok {
			return nil, errSyntax
		}
		if !strings.Contains(text, "$") { // a default such as 5
			return decimal.parse(text)
		}
		return decimal.parse(connect.Decimal{Unscaled: unscaled, Scale: scale}.String())
	})
}
