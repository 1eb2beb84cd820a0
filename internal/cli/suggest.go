package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
)

// flagError returns the failure for an invalid flag, and suggests the most similar one.
func flagError(c *cobra.Command, err error) error {
	f := app.Usage(c, "%s", flagText(err))
	if near := nearestFlag(c, err); near != "" {
		f.Why = "did you mean " + near + "?"
	}
	return f
}

// flagText describes what is wrong with a flag.
func flagText(err error) string {
	var value *pflag.InvalidValueError
	var none *pflag.ValueRequiredError
	var unknown *pflag.NotExistError
	switch {
	case errors.As(err, &value):
		return fmt.Sprintf("--%s %s: %s", value.GetFlag().Name, value.GetValue(), valueText(value))
	case errors.As(err, &none):
		return fmt.Sprintf("--%s needs a value", none.GetFlag().Name)
	case errors.As(err, &unknown) && len(unknown.GetSpecifiedName()) == 1:
		return "unknown flag: -" + unknown.GetSpecifiedName()
	}
	return err.Error()
}

// valueText describes what is wrong with a flag's value.
func valueText(err *pflag.InvalidValueError) string {
	kind, text := "", err.GetValue()

	// The library's own errors for its types do not say whether a number is too large.
	var cause error
	switch t := err.GetFlag().Value.Type(); {
	case t == "bool":
		kind = "true or false"
		_, cause = strconv.ParseBool(text)
	case strings.HasPrefix(t, "float"):
		kind = "a number"
		_, cause = strconv.ParseFloat(text, 64)
	case slices.Contains([]string{"uint", "uint16", "uint32", "uint64"}, t):
		kind = "a whole number, 0 or greater"
		_, cause = strconv.ParseUint(text, 0, 64)
	case slices.Contains([]string{"int", "int16", "int32", "int64"}, t):
		kind = "a whole number"
		_, cause = strconv.ParseInt(text, 0, 64)
		cause = cmp.Or(cause, strconv.ErrRange) // of a narrower type
	}

	switch cause = cmp.Or(cause, err.Unwrap()); {
	case errors.Is(cause, strconv.ErrRange):
		return "out of range"
	case errors.Is(cause, strconv.ErrSyntax):
		return "not " + cmp.Or(kind, "a whole number")
	default:
		return cause.Error()
	}
}

// nearestFlag returns the flag of c that is most similar to the unknown one in err, or "".
func nearestFlag(c *cobra.Command, err error) string {
	var missing *pflag.NotExistError
	if !errors.As(err, &missing) || len(missing.GetSpecifiedName()) < 2 {
		return ""
	}
	var names []string
	see := func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	}
	c.NonInheritedFlags().VisitAll(see)
	c.InheritedFlags().VisitAll(see)
	if own := map[string]string{"from-beginning": "-o start", "max-messages": "-n", "topic": "TOPIC, without a flag"}[missing.GetSpecifiedName()]; own != "" && c.Flags().Lookup("offset") != nil {
		return own // flags of kafka-console-consumer
	}
	near := failure.Nearest(missing.GetSpecifiedName(), names)
	if near == "" {
		return ""
	}
	return "--" + near
}
