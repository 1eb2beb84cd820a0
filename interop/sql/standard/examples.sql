-- Queries that the generator does not write. PostgreSQL and Klamm have to give the same answer, or both refuse.

-- Numbers
SELECT round(100.0 * 1 / 3, 1)::text, (1.0 / 3)::text, (2 / 3.0)::text, (1e3)::text, (1.50 * 2.0)::text, 7 / 2, -7 % 3;
SELECT (123456789.123 / 0.007)::text, (0.00001 / 7)::text, (99999999999999999999 / 7)::text, 1.5e-3::text;
SELECT 2.5::int, 3.5::int, (-2.5)::int, 2.5::float8::int, 3.5::float8::int, round(-2.5), round(2.5::float8), round(1250, -2);
SELECT sum(x)::text, avg(x) FROM (VALUES (9223372036854775807), (9223372036854775807), (-5)) v(x);
SELECT 1e15::float8::text, 1e14::float8::text, 0.0001::float8::text, 0.00001::float8::text, 'Infinity'::float8::text;
SELECT 2 ^ 3 ^ 2, -2 ^ 2, 2 * 3 ^ 2, floor(log(1000)), '5' + 1, 1 + NULL, ' 12 '::int, 'on'::boolean, '0'::bool;
SELECT -2147483648 / -1;
SELECT -(-9223372036854775807 - 1);
SELECT abs(-2147483648);
SELECT 9223372036854775807 + 1;
SELECT 1.0 / 0;
SELECT 1::float8 / 0;
SELECT '1.5'::int;
SELECT 'maybe'::boolean;
SELECT 'a' + 'b';
SELECT coalesce(id, 1 / (id - id)), CASE WHEN id = 0 THEN 0 ELSE 10 / id END FROM few;
SELECT count(*), count(i), sum(i), avg(i), min(s), bool_or(f), string_agg(s, ','), array_agg(i), stddev(i) FROM nothing;

-- NULL
SELECT NULL = NULL, NULL < 1, 1 IN (2, NULL), 1 NOT IN (2, NULL), NULL IN (1), 'a' || NULL, concat('a', NULL), NULL LIKE 'a';
SELECT 1 BETWEEN 2 AND NULL, 3 BETWEEN 2 AND NULL, NULL = ANY ('{}'::int[]), 1 <> ALL (ARRAY[2, NULL]), 1.55 = ANY ('{1.549}');
SELECT NULL IS UNKNOWN, 1 = 1 IS TRUE, NOT NULL IS NULL, 'a' LIKE 'a' = TRUE, date '2024-01-01' + NULL::int;

-- Names
SELECT ID, "id", Few.I, 1 AS One, 2 AS "Two", 3 AS "THREE", 4, 'x', TRUE, 1::int, date '2024-01-01', ARRAY[1] FROM "few";
SELECT x, "X" FROM (SELECT 1 AS "X", 2 AS x) t;
SELECT * FROM (SELECT 1 AS "UP", 2 AS down) t;
SELECT "UP" FROM (SELECT 1 AS "UP") t;
SELECT * FROM few;
SELECT * FROM few a JOIN few b USING (id);
SELECT a.id, b.id, a.* FROM few a, few b WHERE a.id = b.id + 1;
SELECT pg_catalog.upper(s), trim(s), s::varchar(1), 'abc'::char::text, CASE WHEN f THEN 1 ELSE i END, a[1] FROM few;

-- Times
SELECT date '1998-12-01' - interval '90' day, date '2024-01-31' + interval '1' month, date '2024-02-29' + interval '1 year';
SELECT interval '1.5 years', interval '1.5 months', interval '0.5 days', interval '1 day 2:03:04' hour, interval '100';
SELECT interval '-1 2:03:04', interval '@ 1 minute', interval '1:02.5', interval '3:04' minute to second, interval '1h30m';
SELECT interval 'P1Y2M3DT4H5M6S', interval '1 mon' / 7, interval '1 day' = interval '24 hours', 2 * interval '1.5 s';
SELECT interval '1 fortnight';
SELECT time '23:00' + interval '2 hours', time '01:00' - time '02:30', extract(epoch from time '01:02:03.5');
SELECT '2024-03-01 23:00-05'::date, '2024-03-01 10:00+02'::timestamp, '2024-03-01 10:00 UTC'::timestamptz, 'epoch'::timestamp;
SELECT '1999-2-01'::date, date '2000-3-1', '2000-03-1 4:05'::timestamp, date '2000-01-05' > '2000-1-4';
SELECT '2024-02-30'::date;
SELECT extract(hour from date '2024-01-01');
SELECT extract(epoch from at)::text, extract(second from at)::text, extract(year from day)::text, extract('dow' from at) FROM few;
SELECT date_trunc('day', at AT TIME ZONE 'Europe/Berlin') AT TIME ZONE 'europe/berlin', at AT TIME ZONE 'utc' FROM few;
SELECT now() = current_timestamp, current_date = now()::date, localtimestamp - now(), now() > now() - interval '1 hour';
SELECT to_timestamp('05 dec 24', 'DD Mon YY'), to_date('2024/3/5', 'YYYY-MM-DD'), to_timestamp(-1.5), make_date(2024, 2, 29);
SELECT to_date('2024-13-01', 'YYYY-MM-DD');
SELECT to_char(0.5, '9.9'), to_char(-0.04, '0.0'), to_char(12345, '999'), to_char(0, 'FM999.99'), to_char(1234.5, '9G999D99');
SELECT g FROM generate_series(date '2024-01-31', date '2024-04-30', interval '1 month') g;
SELECT generate_series(1, 10, 4);
SELECT * FROM generate_series(3, 1);

-- Text, arrays and JSON
SELECT 'a\b' LIKE 'a\\b', 'a\b' LIKE 'a\b' ESCAPE '', 'A_' ILIKE 'a\_', substring('abc' from '(b)(c)'), 'ab' || 1 + 2;
SELECT regexp_replace('abcd', 'a|ab|abc', 'x'), regexp_replace('a b', '\m', '<', 'g'), regexp_like('A', 'a', 'i');
SELECT '\x00ff'::bytea, 'ab'::bytea || 'c', '\x61'::bytea::text, length('€'::bytea), chr(8364), E'a\tb\\\d\u20ac''\x41';
SELECT '{a,"b c",NULL,"NULL",""}'::text[], ARRAY[TRUE, NULL]::text, ARRAY[date '2024-01-01'], ARRAY[interval '1 day'];
SELECT '{"b": 1, "aa": 2, "b": 3}'::jsonb, '{"a": {"b": [5]}}'::jsonb #> '{a,b,0}', ('{"a": 1.5}'::jsonb -> 'a')::int;
SELECT '{"a":'::jsonb;
SELECT * FROM jsonb_array_elements('[1, "a", null]') e(v);
SELECT jsonb_array_elements_text('[1, "a", null]');

-- Lists, rows and grouping sets
SELECT x::bigint IN (1, 2, 3, 4, 5), x::float8 IN (1, 2, 3, 4, 5), x::numeric IN (1, 2, 3, 4, 5) FROM (VALUES (3), (9)) t(x) ORDER BY x;
SELECT count(DISTINCT (a, b)), count((a, b)) FROM (VALUES (1, NULL::int), (1, NULL), (NULL, NULL), (1, 2)) t(a, b);
SELECT a, b, count(*) FROM (VALUES (1, 2), (1, 3)) t(a, b) GROUP BY DISTINCT ROLLUP (a), ROLLUP (a, b) ORDER BY 1, 2;
WITH t AS (VALUES (1), (2)) TABLE t EXCEPT VALUES (1);
SELECT EXISTS (SELECT FROM (VALUES (1)) t), EXISTS (SELECT FROM (VALUES (1)) t WHERE FALSE);
