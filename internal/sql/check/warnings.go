package check

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// Warnf adds a warning, unless the statement has it already.
func (c *Checker) Warnf(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(c.Warnings, warning) {
		c.Warnings = append(c.Warnings, warning)
	}
}

// warnAboutCast warns if ksqlDB's CAST overflows with a constant. Other overflows show at run time.
func (c *Checker) warnAboutCast(value *Expr, to types.Type) {
	if !to.IsInteger() || !value.Type.IsNumber() {
		return
	}

	if value.Op == OpConstant && value.Value.V != nil && types.Overflows(value.Value.V, to) {
		c.Warnf("CAST to %s %v", to, types.ErrOverflowed)
	}
}
