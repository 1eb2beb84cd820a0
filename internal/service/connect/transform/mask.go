package transform

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

func maskField(config settings) (partTransform, error) {
	names, replacement, defaults := config.List("fields"), config.String("replacement"), config.defaults
	masking := byShape(func(_ *connect.Record, v *connect.Struct) (_ *connect.Struct, err error) {
		masked := &connect.Struct{Schema: v.Schema, Values: fieldValues(v, defaults)}
		for i, f := range v.Schema.Fields {
			if slices.Contains(names, f.Name) {
				if masked.Values[i], err = mask(masked.Values[i], replacement); err != nil {
					return nil, fmt.Errorf("field %s: %w", f.Name, err)
				}
			}
		}
		return masked, nil
	}, func(_ *connect.Record, v map[string]any) (_ map[string]any, err error) {
		masked := maps.Clone(v)
		for _, name := range names {
			if masked[name], err = mask(v[name], replacement); err != nil {
				return nil, fmt.Errorf("field %s: %w", name, err)
			}
		}
		return masked, nil
	})

	return hiding(config, names, masking), nil
}

func mask(v any, replacement string) (any, error) {
	t := values.TypeOf(v)
	d, isDecimal := v.(connect.Decimal)
	switch {
	case v == nil:
		return nil, nil
	case isDecimal:
		r, ok := new(big.Rat).SetString(cmp.Or(replacement, "0"))
		if ok = ok && !strings.ContainsAny(replacement, "eE"); ok && r.Mul(r, powerOfTen(d.Scale)).IsInt() {
			return connect.Decimal{Unscaled: r.Num(), Scale: d.Scale}, nil
		}
		return nil, fmt.Errorf("the replacement is no decimal with the scale %d", d.Scale)
	case t == connect.TypeString:
		return replacement, nil
	case isNumber(t):
		return cast(nil, cmp.Or(replacement, "0"), t)
	case replacement != "":
		return nil, fmt.Errorf("a replacement works only for strings and numbers, and the field's type is %s", values.Describe(v))
	}
	switch v.(type) {
	case bool:
		return false, nil
	case time.Time:
		return time.UnixMilli(0).UTC(), nil
	case []any:
		return []any{}, nil
	case map[string]any:
		return map[string]any{}, nil
	case connect.Map:
		return connect.Map{}, nil
	}
	return nil, fmt.Errorf("a value of type %s cannot be masked; drop it with ReplaceField", values.Describe(v))
}
