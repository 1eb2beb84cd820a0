package function

import (
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

var errNumberTemplate = errors.New("a template for numbers can have FM, and then 9, 0, commas and a point, and then " +
	"a percent sign; add other text with ||")

// formatNumber is TO_CHAR for the templates that only place digits. A number that does not fit becomes #.
func formatNumber(x any, template string) (any, error) {
	if len(template) > types.MaxPrecision {
		return nil, errNumberTemplate
	}

	template, compact := strings.CutPrefix(strings.ToUpper(template), "FM")
	places := strings.TrimRight(template, " %")
	suffix := template[len(places):]
	places = strings.ReplaceAll(strings.ReplaceAll(places, "G", ","), "D", ".")

	wholePlaces, fractionPlaces, _ := strings.Cut(places, ".")
	isValid := strings.Trim(wholePlaces, "90,") == "" && strings.Trim(fractionPlaces, "90") == ""
	if !isValid || wholePlaces == "" || wholePlaces[0] == ',' {
		return nil, errNumberTemplate
	}

	converted, err := types.StandardCast(types.Of(types.KindDouble), types.Numeric())(x)
	if err != nil {
		return nil, err
	}

	rounded := converted.(types.Decimal).Round(len(fractionPlaces), types.HalfUp)
	digits, isNegative := strings.CutPrefix(rounded.String(), "-")
	text := placeDigits(digits, wholePlaces, fractionPlaces, compact)
	if isNegative {
		text = "-" + text
	}
	if !compact {
		width := 1 + len(strings.TrimSuffix(places, "."))
		text = strings.Repeat(" ", max(width-len(text), 0)) + text
	}

	return text + suffix, nil
}

// placeDigits returns a number without a sign in its places, without padding on the left.
func placeDigits(digits, wholePlaces, fractionPlaces string, compact bool) string {
	whole, fraction, hasFraction := strings.Cut(digits, ".")
	switch {
	case len(whole) > len(wholePlaces)-strings.Count(wholePlaces, ","):
		whole = strings.Repeat("#", len(wholePlaces))
		fraction = strings.Repeat("#", len(fraction))
	case whole == "0" && hasFraction:
		whole = ""
	}

	if compact {
		kept := max(len(strings.TrimRight(fraction, "0")), strings.LastIndex(fractionPlaces, "0")+1)
		fraction = fraction[:kept]
		if whole == "" && fraction == "" {
			whole = "0"
		}
	}

	var text string
	for i := len(wholePlaces) - 1; i >= 0 && (whole != "" || strings.Contains(wholePlaces[:i+1], "0")); i-- {
		switch {
		case wholePlaces[i] == ',':
			text = "," + text
		case whole == "":
			text = "0" + text
		default:
			text = whole[len(whole)-1:] + text
			whole = whole[:len(whole)-1]
		}
	}

	if hasFraction {
		return text + "." + fraction
	}
	return text
}

// parseNumber fails for a text that does not fit the template, where Postgres would read a part of it.
func parseNumber(text, template string) (any, error) {
	if len(text)+len(template) > maxPatternBytes {
		return nil, errPatternTooLarge
	}

	template = strings.NewReplacer("FM", "", "G", ",", "D", ".", "0", "9").Replace(strings.ToUpper(template))
	if strings.Trim(template, "9,.SL$") != "" {
		return nil, sqlstate.FeatureNotSupported.Errorf(
			"the template can have 9, 0, S, L, commas or G, and a point or D")
	}

	if strings.Contains(template, ",") {
		text = strings.ReplaceAll(text, ",", "")
	}
	text = strings.Trim(text, " $")

	places, fractionPlaces, hasPoint := strings.Cut(template, ".")
	digits, _, hasFraction := strings.Cut(strings.TrimLeft(text, "+-"), ".")
	d, err := types.ParseDecimal(text)
	if err != nil || len(digits) > strings.Count(places, "9") || hasFraction &&
		!hasPoint || strings.ContainsAny(text, "eE") {
		return nil, fmt.Errorf("%w a number in this template", types.ErrInvalidText)
	}

	return d.Round(min(d.Scale, strings.Count(fractionPlaces, "9")), types.Down).Fit(types.Numeric())
}
