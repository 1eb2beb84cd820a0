package engine

import (
	"errors"

	"github.com/klamm/klamm/internal/service/sql/syntax"
)

// inspect carries out the statements that change nothing in the catalog.
func (x *execution) inspect(syntax.Statement) (Result, error) {
	return nil, errors.New("this statement is not supported yet")
}
