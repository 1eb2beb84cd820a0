package pgcatalog

// informationTables returns the tables of information_schema.
func informationTables() []*table {
	const (
		ofTable      = `table_catalog text, table_schema text 'public', table_name text`
		ofConstraint = `constraint_catalog text, constraint_schema text, constraint_name text`
	)

	named := func(s *snapshot, r *relation) record {
		return record{"table_catalog": s.Database, "udt_catalog": s.Database, "table_name": r.name}
	}

	return []*table{{
		name:       "schemata",
		definition: `catalog_name text, schema_name text 'public', schema_owner text`,
		records: func(s *snapshot) []record {
			return []record{{"catalog_name": s.Database, "schema_owner": s.User}}
		},
	}, {
		name: "tables",
		definition: ofTable + `, table_type text, self_referencing_column_name text, reference_generation text,
			user_defined_type_catalog text, user_defined_type_schema text, user_defined_type_name text,
			is_insertable_into text, is_typed text 'NO', commit_action text`,
		ofRelation: func(s *snapshot, r *relation) record {
			values := named(s, r)
			values["table_type"] = "BASE TABLE"
			if r.view != nil { // Postgres leaves materialized views out, which hides them from many tools
				values["table_type"] = "VIEW"
				values["is_insertable_into"] = "NO"
			}
			return values
		},
	}, {
		name: "columns",
		definition: ofTable + `, column_name text, ordinal_position int, column_default text, is_nullable text 'YES',
			data_type text, character_maximum_length int, character_octet_length int, numeric_precision int,
			numeric_precision_radix int, numeric_scale int, datetime_precision int, interval_type text,
			interval_precision int, character_set_name text, collation_catalog text, collation_schema text,
			collation_name text, domain_catalog text, domain_schema text, domain_name text, udt_catalog text,
			udt_schema text 'public', udt_name text, is_identity text 'NO', identity_generation text,
			is_generated text 'NEVER', generation_expression text, is_updatable text 'NO'`,
		ofRelation:  named,
		ofAttribute: columnRecord,
	}, {
		name:       "views",
		definition: ofTable + `, view_definition text, check_option text 'NONE', is_updatable text 'NO'`,
		only:       "v",
		ofRelation: func(s *snapshot, r *relation) record {
			values := named(s, r)
			values["view_definition"] = r.definition()
			return values
		},
	},
		{name: "table_constraints", definition: ofConstraint + "," + ofTable + `, constraint_type text,
			is_deferrable text, initially_deferred text, enforced text`},
		{name: "key_column_usage", definition: ofConstraint + "," + ofTable + `, column_name text,
			ordinal_position int, position_in_unique_constraint int`},
		{name: "constraint_column_usage", definition: ofTable + ", column_name text," + ofConstraint},
		{name: "check_constraints", definition: ofConstraint + ", check_clause text"},
		{name: "referential_constraints", definition: ofConstraint + `, unique_constraint_catalog text,
			unique_constraint_schema text, unique_constraint_name text, match_option text, update_rule text,
			delete_rule text`},
		{name: "routines", definition: `specific_catalog text, specific_schema text, specific_name text,
			routine_catalog text, routine_schema text, routine_name text, routine_type text, data_type text`},
		{name: "sequences", definition: `sequence_catalog text, sequence_schema text, sequence_name text,
			data_type text`},
	}
}

func columnRecord(number int32, a attribute) record {
	values := record{
		"column_name": a.name, "ordinal_position": number, "data_type": a.typ.format(a.modifier), "udt_name": a.typ.name,
	}
	setDigits := func(precision, radix int32, scale any) {
		values["numeric_precision"] = precision
		values["numeric_precision_radix"] = radix
		values["numeric_scale"] = scale
	}

	switch a.typ.name {
	case "int4", "int8":
		setDigits(8*a.typ.size, 2, int32(0))
	case "float8":
		setDigits(53, 2, nil)
	case "numeric":
		if precision, scale, ok := digitsOf(a.modifier); ok {
			setDigits(precision, 10, scale)
		}
	case "date":
		values["datetime_precision"] = int32(0)
	case "time", "timestamp", "timestamptz":
		values["datetime_precision"] = int32(3)
		if a.hasMicros {
			values["datetime_precision"] = int32(6)
		}
	}

	return values
}
