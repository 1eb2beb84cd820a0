package pgcatalog

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/syntax"
)

// The OIDs of the things that exist once. The definitions of the tables repeat them as defaults.
const (
	userOID    int64 = 10
	schemaOID  int64 = 2200
	catalogOID int64 = 11
)

// catalogTables returns the tables of pg_catalog that have rows.
func catalogTables() []*table {
	return []*table{{
		name: "pg_class", oid: 1259, isReserved: true,
		definition: `oid oid, relname text, relnamespace oid 2200, reltype oid 0, reloftype oid 0, relowner oid 10,
			relam oid 0, relfilenode oid 0, reltablespace oid 0, relpages int 0, reltuples float -1,
			relallvisible int 0, reltoastrelid oid 0, relhasindex bool false, relisshared bool false,
			relpersistence text 'p', relkind text 'r', relchecks int 0, relhasrules bool false,
			relhastriggers bool false, relhassubclass bool false, relrowsecurity bool false,
			relforcerowsecurity bool false, relispopulated bool true, relreplident text 'd',
			relispartition bool false, relrewrite oid 0, relacl text[], reloptions text[], relpartbound text`,
		ofRelation: func(_ *snapshot, r *relation) record {
			return record{"oid": r.oid, "relname": r.name, "relkind": r.relkind(), "relhasrules": r.view != nil}
		},
	}, {
		name: "pg_attribute", oid: 1249,
		definition: `attrelid oid, attname text, atttypid oid, attstattarget int -1, attlen int, attnum int,
			attndims int, attcacheoff int -1, atttypmod int, attbyval bool, attstorage text, attcompression text '',
			attnotnull bool false, atthasdef bool false, atthasmissing bool false, attidentity text '',
			attgenerated text '', attisdropped bool false, attislocal bool true, attinhcount int 0,
			attcollation oid 0, attacl text[], attoptions text[], attfdwoptions text[]`,
		ofRelation:  func(_ *snapshot, r *relation) record { return record{"attrelid": r.oid} },
		ofAttribute: attributeRecord,
	}, {
		name: "pg_type", oid: 1247, isReserved: true,
		definition: `oid oid, typname text, typnamespace oid 11, typowner oid 10, typlen int, typbyval bool,
			typtype text 'b', typcategory text, typispreferred bool false, typisdefined bool true, typdelim text,
			typrelid oid 0, typelem oid 0, typarray oid 0, typinput text, typoutput text, typreceive text,
			typsend text, typstorage text, typnotnull bool false, typbasetype oid 0, typtypmod int -1,
			typndims int 0, typcollation oid 0, typdefaultbin text, typdefault text, typacl text[]`,
		records: typeRecords,
	}, {
		name: "pg_namespace", oid: 2615, isReserved: true,
		definition: `oid oid 2200, nspname text 'public', nspowner oid 10, nspacl text[]`,
		records:    func(*snapshot) []record { return []record{{"oid": catalogOID, "nspname": catalogSchema}, {}} },
	}, {
		name: "pg_database", oid: 1262, isReserved: true,
		definition: `oid oid 16384, datname text, datdba oid 10, encoding int 6, datlocprovider text 'c',
			datistemplate bool false, datallowconn bool true, datconnlimit int -1, dattablespace oid 0,
			datcollate text 'C', datctype text 'C', daticulocale text, datcollversion text, datacl text[]`,
		records: func(s *snapshot) []record { return []record{{"datname": s.Database}} },
	}, {
		name:       "pg_description",
		definition: `objoid oid, classoid oid 1259, objsubid int 0, description text`,
		ofRelation: func(_ *snapshot, r *relation) record { return record{"objoid": r.oid, "description": r.kind} },
	}, {
		name: "pg_tables", isReserved: true, only: "r",
		definition: `schemaname text 'public', tablename text, tableowner text, tablespace text,
			hasindexes bool false, hasrules bool false, hastriggers bool false, rowsecurity bool false`,
		ofRelation: func(s *snapshot, r *relation) record { return record{"tablename": r.name, "tableowner": s.User} },
	}, {
		name: "pg_roles",
		definition: `rolname text, rolsuper bool false, rolinherit bool true, rolcreaterole bool false,
			rolcreatedb bool false, rolcanlogin bool true, rolreplication bool false, rolconnlimit int -1,
			rolvaliduntil time, rolbypassrls bool false, rolconfig text[], oid oid 10`,
		records: func(s *snapshot) []record { return []record{{"rolname": s.User}} },
	}, {
		name: "pg_user",
		definition: `usename text, usesysid oid 10, usecreatedb bool false, usesuper bool false, userepl bool false,
			usebypassrls bool false, valuntil time, useconfig text[]`,
		records: func(s *snapshot) []record { return []record{{"usename": s.User}} },
	}, {
		name:       "pg_settings",
		definition: `name text, setting text, unit text, category text, short_desc text, context text, vartype text`,
		records:    settingRecords,
	}, {
		name: "pg_get_keywords", isReserved: true, isFunction: true,
		definition: `word text, catcode text, barelabel bool, catdesc text, baredesc text`,
		records:    keywordRecords,
	}}
}

func attributeRecord(number int32, a attribute) record {
	dimensions := int32(0)
	if a.typ.element != nil {
		dimensions = 1
	}

	return record{
		"attname": a.name, "attnum": number, "atttypid": a.typ.oid, "atttypmod": a.modifier, "attlen": a.typ.size,
		"attndims": dimensions, "attbyval": a.typ.isByValue(), "attstorage": a.typ.storage(),
	}
}

func settingRecords(s *snapshot) (records []record) {
	for _, name := range slices.Sorted(maps.Keys(s.Parameters)) {
		records = append(records, record{"name": name, "setting": s.Parameters[name]})
	}

	return records
}

// keywordRecords lists the words of Klamm's own grammar.
func keywordRecords(*snapshot) (records []record) {
	for _, word := range syntax.Keywords() {
		values := record{"word": strings.ToLower(word), "catcode": "U", "catdesc": "unreserved"}
		if syntax.Spell(word) != word {
			values["catcode"], values["catdesc"] = "R", "reserved"
		}
		records = append(records, values)
	}

	return records
}

// emptyCatalogTables returns the tables of pg_catalog for what Klamm does not have. Clients join them all the same.
func emptyCatalogTables() []*table {
	return []*table{
		{name: "pg_aggregate", definition: `aggfnoid oid, aggkind text`},
		{name: "pg_am", oid: 2601, definition: `oid oid, amname text, amhandler text, amtype text`},
		{name: "pg_attrdef", oid: 2604, definition: `oid oid, adrelid oid, adnum int, adbin text`},
		{name: "pg_auth_members", definition: `roleid oid, member oid, grantor oid, admin_option bool`},
		{name: "pg_collation", oid: 3456, definition: `oid oid, collname text, collnamespace oid, collowner oid,
			collprovider text, collisdeterministic bool, collencoding int, collcollate text, collctype text,
			colliculocale text, collversion text`},
		{name: "pg_constraint", oid: 2606, definition: `oid oid, conname text, connamespace oid, contype text,
			condeferrable bool, condeferred bool, convalidated bool, conrelid oid, contypid oid, conindid oid,
			conparentid oid, confrelid oid, confupdtype text, confdeltype text, confmatchtype text, conislocal bool,
			coninhcount int, connoinherit bool, conkey int[], confkey int[], conpfeqop oid[], conexclop oid[],
			conbin text`},
		{name: "pg_enum", definition: `oid oid, enumtypid oid, enumsortorder float, enumlabel text`},
		{name: "pg_event_trigger", oid: 3466, definition: `oid oid, evtname text, evtevent text, evtowner oid,
			evtfoid oid, evtenabled text, evttags text[]`},
		{name: "pg_extension", oid: 3079, isReserved: true, definition: `oid oid, extname text, extowner oid,
			extnamespace oid, extrelocatable bool, extversion text, extconfig oid[], extcondition text[]`},
		{name: "pg_foreign_server", oid: 1417, definition: `oid oid, srvname text, srvowner oid, srvfdw oid,
			srvtype text, srvversion text, srvacl text[], srvoptions text[]`},
		{name: "pg_foreign_table", definition: `ftrelid oid, ftserver oid, ftoptions text[]`},
		{name: "pg_index", definition: `indexrelid oid, indrelid oid, indnatts int, indnkeyatts int, indisunique bool,
			indnullsnotdistinct bool, indisprimary bool, indisexclusion bool, indimmediate bool, indisclustered bool,
			indisvalid bool, indcheckxmin bool, indisready bool, indislive bool, indisreplident bool, indkey int[],
			indcollation oid[], indclass oid[], indoption int[], indexprs text, indpred text`},
		{name: "pg_indexes", definition: `schemaname text, tablename text, indexname text, tablespace text,
			indexdef text`},
		{name: "pg_inherits", definition: `inhrelid oid, inhparent oid, inhseqno int, inhdetachpending bool`},
		{name: "pg_language", oid: 2612, definition: `oid oid, lanname text, lanowner oid, lanispl bool,
			lanpltrusted bool`},
		{name: "pg_opclass", oid: 2616, definition: `oid oid, opcmethod oid, opcname text, opcnamespace oid,
			opcowner oid, opcfamily oid, opcintype oid, opcdefault bool, opckeytype oid`},
		{name: "pg_partitioned_table", definition: `partrelid oid, partstrat text, partnatts int, partdefid oid,
			partattrs int[], partexprs text`},
		{name: "pg_policy", oid: 3256, definition: `oid oid, polname text, polrelid oid, polcmd text,
			polpermissive bool, polroles oid[], polqual text, polwithcheck text`},
		{name: "pg_proc", oid: 1255, definition: `oid oid, proname text, pronamespace oid, proowner oid, prolang oid,
			procost float, prorows float, provariadic oid, prokind text, prosecdef bool, proleakproof bool,
			proisstrict bool, proretset bool, provolatile text, proparallel text, pronargs int, pronargdefaults int,
			prorettype oid, proargtypes oid[], proallargtypes oid[], proargmodes text[], proargnames text[],
			proargdefaults text, prosrc text, probin text, proconfig text[], proacl text[]`},
		{name: "pg_publication", oid: 6104, definition: `oid oid, pubname text, pubowner oid, puballtables bool,
			pubinsert bool, pubupdate bool, pubdelete bool, pubtruncate bool, pubviaroot bool`},
		{name: "pg_publication_namespace", definition: `oid oid, pnpubid oid, pnnspid oid`},
		{name: "pg_publication_rel", definition: `oid oid, prpubid oid, prrelid oid, prqual text, prattrs int[]`},
		{name: "pg_range", definition: `rngtypid oid, rngsubtype oid, rngmultitypid oid, rngcollation oid`},
		{name: "pg_sequence", definition: `seqrelid oid, seqtypid oid, seqstart bigint, seqincrement bigint,
			seqmax bigint, seqmin bigint, seqcache bigint, seqcycle bool`},
		{name: "pg_shdescription", definition: `objoid oid, classoid oid, description text`},
		{name: "pg_statistic_ext", oid: 3381, definition: `oid oid, stxrelid oid, stxname text, stxnamespace oid,
			stxowner oid, stxstattarget int, stxkeys int[], stxkind text[], stxexprs text`},
		{name: "pg_tablespace", oid: 1213, definition: `oid oid, spcname text, spcowner oid, spcacl text[],
			spcoptions text[]`},
		{name: "pg_trigger", oid: 2620, definition: `oid oid, tgrelid oid, tgparentid oid, tgname text, tgfoid oid,
			tgtype int, tgenabled text, tgisinternal bool, tgconstrrelid oid, tgconstrindid oid, tgconstraint oid,
			tgdeferrable bool, tginitdeferred bool, tgnargs int, tgattr int[], tgqual text`},
	}
}
