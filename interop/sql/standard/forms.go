package main

import "strings"

// forms has the ways to write each kind of expression, with | between them. A kind in braces stands for an expression
// of that kind. None of these can fail, because the servers may compute the parts of a query in another order.
var forms = map[string]string{
	"int": `({int} + {int}) | ({int} - {int}) | ({int} * {digit}) | ({int} / {divisor}) | ({int} % {divisor})
		| (- {int})
		| ({int} / nullif({int}, 0)) | abs({int}) | mod({int}, {divisor}) | length({text}) | char_length({text})
		| octet_length({text}) | position({text} in {text}) | strpos({text}, {text}) | ascii({text}) | ({date} - {date})
		| CAST({numeric} AS int) | {double}::integer | {bool}::int | cardinality({array}) | array_length({array}, 1)
		| ({array})[{digit}] | array_position({array}, {int}) | ({json} ->> 'n')::int | {int}::text::int4`,
	"bigint": `({bigint} + {int}) | ({int} - {bigint}) | ({bigint} * {digit}) | ({bigint} / {divisor}) | {int}::bigint
		| ({bigint} % {divisor}) | abs({bigint}) | {numeric}::int8`,
	"numeric": `({numeric} + {numeric}) | ({numeric} - {int}) | ({numeric} * 1.5) | ({numeric} * {digit})
		| abs({numeric})
		| ({numeric} % {divisor}) | round({numeric}) | round({numeric}, {digit}) | trunc({numeric}, 1) | ceil({numeric})
		| floor({numeric}) | {int}::numeric | {double}::numeric | {numeric}::numeric(20, 1) | sign({numeric})
		| round({numeric} / nullif({numeric}, 0), 3) | div({numeric}, {divisor}) | extract({datepart} from {date})
		| extract({datepart} from {instant}) | extract({timepart} from {clock}) | extract({timepart} from {interval})
		| extract(day from {interval})`,
	"double": `({double} + {double}) | ({double} - {int}) | ({double} * {digit}) | ({double} / 4) | ({double} + 0.5)
		| abs({double}) | round({double}) | ceiling({double}) | floor({double}) | trunc({double}) | sign({double})
		| {int}::float8 | CAST({int} AS double precision) | round({int}) | date_part('{datepart}', {instant})`,
	"text": `({text} || {text}) | ({text} || {int}) | ({bool} || {text}) | upper({text}) | lower({text})
		| initcap({text})
		| concat({text}, {int}, {bool}, {date}) | concat_ws({text}, {text}, {bigint}) | substring({text} from {int})
		| substring({text} from {digit} for abs({int})) | substr({text}, {int}, 2) | substring({text} for 2)
		| substring({text} from '{regexp}') | left({text}, {int}) | right({text}, {int}) | trim({text}) | rtrim({text})
		| trim(both 'a' from {text}) | trim(leading from {text}) | trim(trailing 'bc' from {text})
		| ltrim({text}, {text})
		| lpad({text}, {digit}) | rpad({text}, {digit}, {text}) | replace({text}, {text}, {text}) | reverse({text})
		| translate({text}, 'abc', 'x€') | repeat({text}, {digit}) | split_part({text}, {text}, {divisor}) | md5({text})
		| regexp_replace({text}, '{regexp}', '<\&\1>') | regexp_replace({text}, '{regexp}', '-', 'gi') | {int}::text
		| {date}::text | {instant}::text | {clock}::text | {interval}::text | {bool}::text | {array}::text
		| {json}::text
		| {text}::varchar(2)::text | array_to_string({array}, ',') | array_to_string(string_to_array({text}, 'a'), '/')
		| string_to_array({text}, 'b')::text | ({json} ->> '{key}') | ({json} ->> {digit}) | ({json} #>> '{list,1}')
		| jsonb_typeof({json}) | to_char({instant}, '{template}') | to_char({date}, '{template}')
		| to_char({clock}, '{template}') | to_char({numeric}, '{places}') | to_char({int}, '{places}')`,
	"bool": `({int} {compare} {int}) | ({bigint} {compare} {numeric}) | ({double} {compare} {numeric})
		| ({text} {compare} {text}) | ({date} {compare} {instant}) | ({instant} {compare} {clock})
		| ({interval} {compare} {interval}) | ({bool} {compare} {bool}) | ({array} {compare} {array}) | ({int} = '3')
		| ({date} < '2024-02-29') | ({int} {compare} NULL) | ({bool} AND {bool}) | ({bool} OR {bool}) | (NOT {bool})
		| ({bool} AND NOT {bool} OR {bool}) | ({any} IS {not} NULL) | ({bool} IS {not} {truth})
		| ({int} < {int} IS {not} {truth}) | ({int} IS {not} DISTINCT FROM {int}) | ({text} IS DISTINCT FROM {text})
		| ({int} {not} BETWEEN {int} AND {numeric}) | ({date} BETWEEN {date} AND {date})
		| ({int} {not} IN ({int}, {int}))
		| ({int} {not} IN (0, 1, 2, 3, 5, NULL)) | ({text} {not} IN ('a', 'ab', 'abc', '', 'B'))
		| ({numeric} IN (1, 2.5))
		| ({text} {not} LIKE '{like}') | ({text} {not} ILIKE '{like}') | ({text} LIKE 'a!%%' ESCAPE '!')
		| ({text} {match} '{regexp}') | starts_with({text}, {text}) | ({int} {compare} ANY ({array}))
		| ({int} {compare} ALL ({array})) | ({int} = ANY ('{1,2,3}')) | {int}::boolean | ({uuid} {compare} {uuid})
		| ({json} @> {json}) | ({json} ? '{key}') | ({array} && {array}) | ({array} <@ {array})
		| (({instant}, {instant}) OVERLAPS ({instant}, {clock}))`,
	"date": `({date} + {digit}) | ({date} - {digit}) | {instant}::date | date({clock}) | {date}::text::date
		| make_date(2024, 2, 1 + abs({digit})) | to_date(to_char({date}, 'DD Mon YYYY'), 'DD Mon YYYY')`,
	"instant": `({instant} + {interval}) | ({instant} - {interval}) | date_trunc('{unit}', {instant})
		| date_trunc('{unit}', {date}) | date_trunc('{unit}', {instant}, '{zone}') | ({clock} AT TIME ZONE '{zone}')
		| date_bin('{width}', {instant}, timestamptz '2001-01-01 00:01+00') | {date}::timestamptz | {clock}::timestamptz
		| to_timestamp({double} + 1700000000) | {instant}::text::timestamptz | ({instant} + '1 day')
		| to_timestamp(to_char({instant}, 'YYYYMMDD HH12:MI:SS.MS PM'), 'YYYYMMDD HH12:MI:SS.MS PM')`,
	"clock": `({clock} + {interval}) | ({date} + {interval}) | ({date} - {interval}) | ({interval} + {date})
		| date_trunc('{unit}', {clock}) | ({instant} AT TIME ZONE '{zone}') | {date}::timestamp | {instant}::timestamp
		| ({date} + {instant}::time)`,
	"interval": `({interval} + {interval}) | ({interval} - {interval}) | (- {interval}) | ({interval} * {digit})
		| ({instant} - {instant}) | ({clock} - {date}) | age({instant}, {instant}) | date_trunc('hour', {interval})
		| ({instant}::time - {clock}::time) | {interval}::text::interval | justify_hours({interval})
		| justify_days({interval}) | justify_interval({interval})`,
	"uuid": `md5({text})::uuid | upper({uuid}::text)::uuid`,
	"array": `ARRAY[{int}, {int}] | ({array} || {array}) | ({array} || {int}) | array_prepend({int}, {array})
		| {array}::text::int[]`,
	"json": `({json} -> '{key}') | ({json} -> {digit}) | to_jsonb({text}) | to_jsonb({array})
		| jsonb_build_object('n', {digit}, 'a', {text}, 'list', {json}) | jsonb_build_array({int}, {bool})
		| jsonb_extract_path({json}, 'list', '1') | ({json} || {json}) | jsonb_strip_nulls({json})
		| to_jsonb({instant})`,
}

// commonForms are for every kind, which replaces T.
const commonForms = `coalesce({T}, {T}) | nullif({T}, {T}) | CASE WHEN {bool} THEN {T} END
	| CASE WHEN {bool} THEN {T} WHEN {bool} THEN NULL ELSE {T} END | CASE {int} WHEN {int} THEN {T} ELSE {T} END`

// outerForms can fail or are not exact, so they are only whole columns of a result.
const outerForms = `{int} / {int} | {bigint} % {int} | {numeric} / {numeric} | {int} / {numeric} | {double} / {double}
	| 100.0 * {int} / 7 | {int} * 500000000 | {int} + 2147483640 | -2147483640 - {int} | {bigint} * 2000000000000000000
	| ({bigint} * 1000000000)::int | {numeric}::numeric(3, 2) | ({double} * 1e9)::int | {double} * 1e308 | {text}::int
	| {text}::boolean | ({double} / 3)::text | ({double} * 1e14)::text | ({double} / 7)::numeric | sqrt({double})
	| ln({double}) | log({double}) | exp({double} / 1000) | power({double}, 2) | {digit} ^ 3 | {interval} / {int}
	| {interval} * ({double} / 3) | extract(epoch from {instant}) | extract(epoch from {interval})
	| date_part('{timepart}', {interval}) | extract({datepart} from {interval}) | substring({text} from 2 for {int})
	| greatest({int}, {numeric}) | least({text}, {text}) | greatest({date}, {instant}) | jsonb_array_length({json})
	| width_bucket({double}, -4, 4, 4) | regexp_match({text}, '{regexp}')
	| encode(decode(md5({text}), 'hex'), 'base64') | {instant}::time | jsonb_pretty({json}) | {json} - '{key}'
	| {json} - {digit} | {json} #- '{path}' | jsonb_set({json}, '{path}', {json}, {bool})
	| jsonb_insert({json}, '{path}', {json}, {bool}) | regexp_split_to_array({text}, '{regexp}', 'i')
	| regexp_count({text}, '{regexp}') | regexp_substr({text}, '{regexp}', 1, {digit}) | quote_nullable({any})
	| format('%s %L', {any}, {any}) | overlay({text} placing {text} from {digit} for {digit})`

// aggregateForms are the aggregates that also work over a window.
const aggregateForms = `count(*) | count({any}) | sum({int}) | sum({bigint}) | sum({numeric}) | sum({double})
	| sum({interval}) | avg({int}) | avg({bigint}) | avg({numeric}) | avg({double}) | min({sortable}) | max({text})
	| max({instant}) | min({numeric}) | max({double}) | bool_and({bool}) | bool_or({bool}) | every({bool})
	| stddev({int}) | stddev_pop({numeric}) | variance({bigint}) | var_pop({int}) | var_samp({double})
	| covar_pop({double}, {double})`

// groupForms are the other aggregates.
const groupForms = `count(DISTINCT {sortable}) | count(DISTINCT {numeric}) | sum(DISTINCT {int})
	| avg(DISTINCT {numeric})
	| round(avg({numeric}), 2) | round(100.0 * count({any}) / nullif(count(*), 0), 1) | avg({interval})
	| sum({bigint}) / nullif(count(*), 0) | coalesce(sum({int}), 0) | stddev_samp({double})`

// orderedForms are the aggregates with clauses.
const orderedForms = `string_agg({text}, ',' ORDER BY {id}) | array_agg({int} ORDER BY {sortable} {order}, {id})
	| jsonb_agg({text} ORDER BY {id} DESC) | percentile_cont({fraction}) WITHIN GROUP (ORDER BY {double})
	| percentile_cont({fraction}) WITHIN GROUP (ORDER BY {int} DESC) | mode() WITHIN GROUP (ORDER BY {sortable})
	| percentile_disc({fraction}) WITHIN GROUP (ORDER BY {sortable}) | count(*) FILTER (WHERE {bool})
	| percentile_disc({fraction}) WITHIN GROUP (ORDER BY {text} DESC) | sum({int}) FILTER (WHERE {bool})
	| count(DISTINCT {int}) FILTER (WHERE {bool}) | array_agg({int} ORDER BY {id}) FILTER (WHERE {bool})`

// literals has the values of each kind, which the tables have too, and the words that forms choose from.
var literals = map[string]string{
	"int":     `0 | 1 | 2 | 3 | 5 | 12 | (-1) | (-7)`,
	"bigint":  `0::bigint | 2::bigint | 3::bigint | 40::bigint | (-9)::bigint`,
	"numeric": `0.00 | 1.00 | 2.50 | 0.05 | 19.99 | 1234.56 | (-0.50) | (-3.35)`,
	"double":  `0::float8 | 0.5::float8 | 2.5::float8 | 3::float8 | 100.25::float8 | (-1.5)::float8`,
	"text": `''::text | 'a'::text | 'ab'::text | 'abc'::text | 'B'::text | ' a b '::text | 'a%c'::text | '12'::text
		| 'x€y,"z"'::text | 'no'::text | 'banana_Split'::text`,
	"bool": `TRUE | FALSE`,
	"date": `date '2024-02-29' | date '2023-12-31' | date '2024-01-31' | date '2021-01-03' | date '1969-07-20'
		| date '2000-03-26'`,
	"instant": `timestamptz '2024-03-31 01:30:00+00' | timestamptz '2024-10-27 02:30:00.25+02'
		| timestamp with time zone '2023-12-31 23:59:59.999999Z' | timestamptz '1969-12-31 12:00:01-05'
		| timestamptz '2024-02-29 00:00:00+00' | timestamptz '2024-03-09 02:30:00.000001'
		| timestamptz '2024-11-03 01:30'`,
	"clock": `timestamp '2024-03-31 02:30' | timestamp '2024-10-27T02:30:00' | timestamp '2000-01-31 13:04:05.5'
		| timestamp '1969-12-31 23:59:59.123456'`,
	"interval": `interval '1 day' | interval '90 days' | interval '3' month | interval '1' year | interval '-36 hours'
		| interval '1 year 2 mons -3 days 04:05:06.5' | interval '1-6' year to month | interval '1.5 weeks'
		| interval '2 3:04' day to minute | interval 'P1DT2H' | '15m'::interval | interval '2 hours ago'
		| interval '0' | interval '1 microsecond'`,
	"uuid": `uuid 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11' | uuid 'a0eebc999c0b4ef8bb6d6bb9bd380a11'
		| uuid '{B0000000-00000000-00000000-00000001}'`,
	"array": `ARRAY[1, 2, 3] | ARRAY[5] | ARRAY[2, NULL] | ARRAY[]::int[] | '{0, -1}'::int[]`,
	"json": `'{"n": 1, "a": "x", "list": [1, "two", {"n": 3}]}'::jsonb | '[1.50, null, [2]]'::jsonb
		| '{"list":{"a":null},"a":true}'::jsonb | jsonb '"a\"b"'`,

	"digit":    `0 | 1 | 2 | 3 | 4 | (-1) | (-2)`,
	"divisor":  `1 | 2 | 3 | 7 | (-2)`,
	"fraction": `0 | 0.25 | 0.5 | 0.9 | 1`,
	"compare":  `= | <> | != | < | <= | > | >=`,
	"match":    `~ | ~* | !~ | !~*`,
	"not":      `NOT | `,
	"truth":    `TRUE | FALSE | UNKNOWN`,
	"order":    ` | ASC | DESC | NULLS FIRST | DESC NULLS LAST`,
	"like":     `a% | %b% | _ | %a%a_% | a\%% | % | %c | ab | %\_s%`,
	"regexp":   `a | ^a.*c$ | [ab]+ | (a)(n)? | \d+ | \ya\y | a.*?a | [[:upper:]] | b(.)`,
	"key":      `n | a | list`,
	"path":     `{"n"} | {list,1} | {list,-9} | {list,2,n} | {list,a} | {2,7} | {-1} | {x,y} | {}`,
	"datepart": `year | quarter | month | week | day | dow | isodow | doy | isoyear | decade | century`,
	"timepart": `hour | minute | second | milliseconds | microseconds`,
	"unit":     `second | minute | hour | day | week | month | quarter | year | decade | century`,
	"width":    `15 minutes | 1 day | 7 seconds | 36 hours | 7 us`,
	"zone":     `UTC | Europe/Berlin | America/New_York | Asia/Kolkata | UTC+3 | CET`,
	"template": `YYYY-MM-DD | HH24:MI:SS.MS | FMDay, FMDDth Month YY | Dy mon DAY | IYYY-"W"IW-ID | HH12:MI am TZ
		| YYYY"Q"Q DDD D W WW | FMMM/FMDD US J | OF TZH:TZM`,
	"places": `999 | 990.00 | FM999,990.00 | 9,999.99 | FM999.99 | 0000 | FM990.0%`,
	"join":   `JOIN | LEFT JOIN | RIGHT JOIN | FULL JOIN`,
	"setop":  `UNION | UNION ALL | INTERSECT | INTERSECT ALL | EXCEPT | EXCEPT ALL`,
	"frame": ` | ROWS 2 PRECEDING | ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING | ROWS BETWEEN 3 PRECEDING AND 1 PRECEDING
		| ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING
		| ROWS BETWEEN 1 PRECEDING AND 2 FOLLOWING EXCLUDE CURRENT ROW`,
	"peerframe": ` | RANGE BETWEEN 2 PRECEDING AND 1 FOLLOWING | GROUPS BETWEEN 1 PRECEDING AND CURRENT ROW
		| RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING | GROUPS 1 PRECEDING EXCLUDE TIES
		| RANGE UNBOUNDED PRECEDING EXCLUDE GROUP`,
}

// choicesOf splits a list at each | that stands alone.
func choicesOf(list string) []string {
	choices := strings.Split(strings.ReplaceAll(strings.ReplaceAll(list, "\t", ""), "\n", " "), " | ")
	for i := range choices {
		choices[i] = strings.TrimSpace(choices[i])
	}

	return choices
}
