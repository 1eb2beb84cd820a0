package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Range allows whole numbers from min to max, both included.
func Range(min, max int64) func(string) error {
	return func(value string) error {
		n, err := strconv.ParseInt(value, 10, 64)
		if err == nil && n >= min && n <= max {
			return nil
		}
		if max == math.MaxInt64 {
			return fmt.Errorf("Value must be at least %d", min)
		}
		return fmt.Errorf("Value must be from %d to %d", min, max)
	}
}

// AtLeast allows whole numbers that are not less than min.
func AtLeast(min int64) func(string) error { return Range(min, math.MaxInt64) }

// Positive allows whole numbers greater than 0.
func Positive() func(string) error { return AtLeast(1) }

// NotNegative allows 0 and greater whole numbers.
func NotNegative() func(string) error { return AtLeast(0) }

// RangeFloat allows numbers from min to max, both included.
func RangeFloat(min, max float64) func(string) error {
	return func(value string) error {
		f, err := strconv.ParseFloat(value, 64)
		if err == nil && f >= min && f <= max {
			return nil
		}
		if max == math.MaxFloat64 {
			return fmt.Errorf("Value must be at least %s", FormatDouble(min, 64))
		}
		return fmt.Errorf("Value must be from %s to %s", FormatDouble(min, 64), FormatDouble(max, 64))
	}
}

// OneOf allows only these values, in exactly this spelling.
func OneOf(values ...string) func(string) error {
	return func(value string) error {
		if slices.Contains(values, value) {
			return nil
		}
		return fmt.Errorf("String must be one of: %s", strings.Join(values, ", "))
	}
}

// ListOf allows lists of these values, each at most once, including the empty list. Without values it allows
// any elements.
func ListOf(values ...string) func(string) error {
	return func(value string) error {
		seen := map[string]bool{}
		for _, v := range SplitList(value) {
			switch {
			case v == "":
				return fmt.Errorf("the list has an empty element; remove the extra comma")
			case seen[v]:
				return fmt.Errorf("%s is in the list twice", v)
			case len(values) > 0 && !slices.Contains(values, v):
				return fmt.Errorf("each element must be one of: %s", strings.Join(values, ", "))
			}
			seen[v] = true
		}
		return nil
	}
}

// NotEmpty allows every string and list that is not empty.
func NotEmpty() func(string) error {
	return func(value string) error {
		if value == "" {
			return fmt.Errorf("the value must not be empty")
		}
		return nil
	}
}

// All allows what all checks allow. It fails with the error of the first check that does not.
func All(checks ...func(string) error) func(string) error {
	return func(value string) error {
		for _, c := range checks {
			if err := c(value); err != nil {
				return err
			}
		}
		return nil
	}
}

// Any allows what at least one of the checks allows, as in Any(OneOf("-1"), Positive()).
func Any(checks ...func(string) error) func(string) error {
	return func(value string) error {
		texts := make([]string, 0, len(checks))
		for _, c := range checks {
			err := c(value)
			if err == nil {
				return nil
			}
			texts = append(texts, err.Error())
		}
		return fmt.Errorf("%s", strings.Join(texts, ", or "))
	}
}
