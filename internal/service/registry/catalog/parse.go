package catalog

import (
	"context"
	"errors"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/footprint"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/process/budget"
)

// Parsed is a parsed schema, whose memory is charged to the account of a request.
type Parsed struct {
	schema.Schema

	cost    footprint.Cost
	account *budget.Account
}

// Parse parses a definition with the schemas that it references, which are looked up in the context in. The caller must release
// the result. An error that is not an *Error says nothing about the schema: ctx has ended, or its account has no room.
func (c *Catalog) Parse(ctx context.Context, in string, d Definition) (*Parsed, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	var imports []schema.Import
	if err := c.collectImports(in, d.References, map[Reference]bool{}, &imports); err != nil {
		return nil, err
	}

	// A text that is too large with any amount of memory gets the error that says so.
	if err := schema.CheckSize(d.Text, imports); err != nil {
		return nil, parseError(err)
	}

	p := &Parsed{cost: footprint.Estimate(d.Type, d.Text, imports), account: budget.FromContext(ctx)}
	if err := p.account.Charge("the schema and its references", p.cost.Bytes); err != nil {
		return nil, err
	}

	var err error
	if p.Schema, err = formats.Parse(d.Type, d.Text, imports); err != nil {
		p.Release()
		return nil, parseError(err)
	}

	return p, nil
}

// Release returns the memory of the schema to its account. It must be called once.
func (p *Parsed) Release() { p.account.Release(p.cost.Bytes) }

func parseError(err error) error {
	if errors.Is(err, schema.ErrTooLarge) {
		return Errorf(SchemaTooLarge, "The schema is too large: %s", err)
	}

	return Errorf(InvalidSchema, "The schema is invalid: %s", err)
}

// collectImports appends the referenced schemas, each after its own imports. seen is false for those in progress.
func (c *Catalog) collectImports(
	context string, references []Reference, seen map[Reference]bool, imports *[]schema.Import,
) error {
	for _, r := range references {
		r.Subject = Qualify(context, r.Subject)
		if done, ok := seen[r]; done {
			continue
		} else if ok {
			return Errorf(InvalidSchema, "The references form a cycle through version %d of subject %q.", r.Version, r.Subject)
		}

		seen[r] = false
		if len(seen) > schema.MaxImports {
			return Errorf(SchemaTooLarge, "The schema references more than %d others.", schema.MaxImports)
		}
		v, _ := c.find(r.Subject, r.Version)
		if v == nil {
			return missingReference(r)
		}
		if err := c.collectImports(v.Schema.Context, v.Schema.References, seen, imports); err != nil {
			return err
		}
		seen[r] = true
		*imports = append(*imports, schema.Import{Name: r.Name, Text: v.Schema.Text})
	}
	return nil
}

func missingReference(r Reference) error {
	return Errorf(InvalidSchema, "Reference %q needs version %d of subject %q, which does not exist. Register that first.",
		r.Name, r.Version, r.Subject)
}
