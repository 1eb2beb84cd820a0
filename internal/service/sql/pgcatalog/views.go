package pgcatalog

import (
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// viewTables returns the tables of pg_catalog that describe views. As in Postgres, each view has a rule, and that rule
// depends on the view and on its inputs.
func viewTables() []*table {
	return []*table{{
		name:       "pg_views",
		definition: `schemaname text 'public', viewname text, viewowner text, definition text`,
		only:       "v",
		ofRelation: func(s *snapshot, r *relation) record {
			return record{"viewname": r.name, "viewowner": s.User, "definition": r.definition()}
		},
	}, {
		name: "pg_matviews",
		definition: `schemaname text 'public', matviewname text, matviewowner text, tablespace text,
			hasindexes bool false, ispopulated bool true, definition text`,
		only: "m",
		ofRelation: func(s *snapshot, r *relation) record {
			return record{"matviewname": r.name, "matviewowner": s.User, "definition": r.definition()}
		},
	}, {
		name: "pg_rewrite", oid: 2618,
		definition: `oid oid, rulename text '_RETURN', ev_class oid, ev_type text '1', ev_enabled text 'O',
			is_instead bool true, ev_qual text, ev_action text`,
		only:       "vm",
		ofRelation: func(_ *snapshot, r *relation) record { return record{"oid": r.ruleOID(), "ev_class": r.oid} },
	}, {
		name: "pg_depend",
		definition: `classid oid 2618, objid oid, objsubid int 0, refclassid oid 1259, refobjid oid,
			refobjsubid int 0, deptype text 'n'`,
		ofAll: dependencyRecords,
	}}
}

func dependencyRecords(relations []*relation) (records []record) {
	declared, topics := map[string]*relation{}, map[string]*relation{}
	for _, r := range relations {
		if r.kind == topicKind {
			topics[r.exact] = r
		} else {
			declared[r.exact] = r
		}
	}

	for _, r := range relations {
		if r.view == nil {
			continue
		}
		records = append(records, record{"objid": r.ruleOID(), "refobjid": r.oid, "deptype": "i"})

		seen := map[*relation]bool{}
		for _, in := range r.view.Inputs {
			input := declared[in.Name]
			if in.Undeclared != nil {
				input = topics[in.Undeclared.Topic]
			}

			if input != nil && !seen[input] {
				seen[input] = true
				records = append(records, record{"objid": r.ruleOID(), "refobjid": input.oid})
			}
		}
	}

	return records
}

// relkind returns the letter that pg_class has for the relation.
func (r *relation) relkind() string {
	switch {
	case r.view == nil:
		return "r"
	case r.view.Kind == syntax.View:
		return "v"
	}

	return "m"
}

// ruleOID returns the OID of a view's rule. Every relation has a higher one.
func (r *relation) ruleOID() int64 { return r.oid - firstRelationOID }

// definition returns the query of a view, or nil for another relation.
func (r *relation) definition() any {
	if r.view == nil {
		return nil
	}

	return " " + r.view.Query() + ";"
}

func (s *snapshot) viewFunctions() (list definitions) {
	byOID := s.ofRelation((*relation).definition)
	list.add("PG_GET_VIEWDEF", "oid BIGINT, options ANY... -> STRING", byOID)
	list.add("PG_GET_VIEWDEF", "name STRING, options ANY... -> STRING", func(args []any) (any, error) {
		oid, err := s.requireOID(types.ClassObject, args[0].(string))
		if err != nil {
			return nil, err
		}
		return byOID([]any{oid})
	})

	return list
}
