package check

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// OpAsUUID gives a text the spelling of a UUID, for a comparison with one. Any other text stays, and so equals none.
const OpAsUUID syntax.Operator = "AS UUID"

func isUUID(e *Expr) bool { return e.Type.Kind == types.KindUUID }

// alignUUIDs converts the texts that are compared with a UUID, because that is how most topics hold them. A parameter
// adapts to a column of text instead, so that it can name a key.
func (c *Checker) alignUUIDs(args []*Expr) (err error) {
	if !slices.ContainsFunc(args, isUUID) {
		return nil
	}

	onlyParams := !slices.ContainsFunc(args, func(e *Expr) bool { return isUUID(e) && e.param == 0 })
	for i, e := range args {
		switch {
		case e.Type.Kind != types.KindString:
		case e.Op == OpConstant:
			args[i], err = c.adopt(e, types.Of(types.KindUUID))
		case !onlyParams:
			args[i] = asUUID(e)
		}

		if err != nil {
			return err
		}
	}
	return nil
}

func asUUID(text *Expr) *Expr {
	return &Expr{Op: OpAsUUID, Args: []*Expr{text}, Type: types.Of(types.KindUUID), Standard: true, Source: text.Source}
}

// AsKey returns one side of an equality as the key of a join that keeps running. A topic only takes valid UUIDs, so any
// other text becomes NULL, which matches nothing either.
func (e *Expr) AsKey() *Expr {
	if e.Op != OpAsUUID {
		return e
	}

	key := *e
	key.Op = OpCast
	return &key
}
