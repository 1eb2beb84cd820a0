-- Functions and operators that the generator does not write.

-- JSON
SELECT '{"a": 1, "b": [1, 2]}'::jsonb @> '{"b": [2.0]}', '{"a": 1}' <@ '{"a": 1, "b": 2}'::jsonb, '["a"]'::jsonb@>'"a"';
SELECT '[[1]]'::jsonb @> '[1]', '{"a": ["b"]}'::jsonb @> '{"a": "b"}', '1'::jsonb @> '[1]', '[]'::jsonb @> '{}';
SELECT x@>y, x<@y, x?'a', x ?| '{a,z}', x ?& ARRAY['a', 'z'] FROM (SELECT j::jsonb x, j::jsonb - 'n' y FROM many WHERE j LIKE '{%') t;
SELECT '{"a": 1}'::jsonb || '{"a": 2, "b": 3}', '[1]'::jsonb || '2', '{"a": 1}'::jsonb || '[3]', 'x'::text || '[1]'::jsonb;
SELECT '{"a": 1, "b": 2}'::jsonb - 'a', '["a", 1, "a"]'::jsonb - 'a', '[1, 2]'::jsonb - -1, '{"a": 1, "b": 2}'::jsonb - ARRAY['a', 'b'];
SELECT '{"a": [1, 2]}'::jsonb #- '{a,0}', ('{"a": [1, 2]}'::jsonb)['a'][1], ('[1, 2]'::jsonb)['1'], ('{"1": 2}'::jsonb)[1];
SELECT jsonb_set('{"a": [1]}', '{a,5}', '2'), jsonb_set('{"a": 1}', '{b}', '2', false), jsonb_set('[1]', '{-5}', '"x"');
SELECT jsonb_insert('{"a": [1]}', '{a,0}', '2'), jsonb_insert('[1, 3]', '{0}', '2', true), jsonb_insert('{}', '{a}', 'null');
SELECT jsonb_pretty('{"b": [1, {"c": null}, []], "a": {}}'), jsonb_pretty('1'), jsonb_strip_nulls('[{"a": null, "b": [null]}]');
SELECT * FROM jsonb_each('{"a": 1, "b": null, "c": "x"}');
SELECT id, e.key, e.value FROM (SELECT * FROM many WHERE j LIKE '{%') m, jsonb_each_text(j::jsonb) e;
SELECT k, v, n FROM jsonb_each('{"bb": 1, "c": 2}') WITH ORDINALITY e(k, v, n);
SELECT value FROM jsonb_array_elements('[1, "a"]');
SELECT e, e.value FROM jsonb_array_elements_text('[1, "a"]') e;
SELECT jsonb_object_agg(id, s), jsonb_object_agg(id % 2, day ORDER BY id) FROM many;
SELECT jsonb_object('{a,1,b,NULL}'), jsonb_object('{a,b}', '{1,2}'), array_to_json(ARRAY[1, 2])::jsonb;
SELECT to_jsonb(t), row_to_json(t)::jsonb FROM (SELECT id, s AS "Text", at FROM few) t;
SELECT jsonb_agg(t ORDER BY id) FROM (SELECT id, f FROM few) t;
SELECT to_jsonb(x) - 'd' FROM many LEFT JOIN few x USING (id);

-- Text
SELECT format('%s, %I, %L, %L %%', 1.5, 'My name', 'it''s', NULL), format('%2$s %1$s %s', 'a', true), format('|%5s|%-5s|', 'é', 'b');
SELECT quote_ident('a'), quote_ident('select'), quote_ident('a"b'), quote_literal('a\''b'), quote_literal(42), quote_nullable(NULL);
SELECT overlay('abcdef' placing 'XY' from 2), overlay('abcdef' placing 'XY' from 2 for 4), bit_length('ab'), to_hex(255), to_hex(-1);
SELECT regexp_matches('a1 b22', '(\w)(\d+)', 'g');
SELECT regexp_matches('a1 b22', '\d');
SELECT regexp_split_to_table('a, b,,c', ',\s*');
SELECT regexp_split_to_array('a,b,,', ','), regexp_split_to_array('abc', ''), regexp_split_to_array('aXb', 'x', 'i');
SELECT regexp_count('banana', 'an'), regexp_count('banAna', 'a', 3, 'i'), regexp_substr('a1 b22', '\d+', 1, 2), regexp_instr('é1', '\d');
SELECT string_to_table('a,b,,c', ',');
SELECT string_to_array('a,*,c', ',', '*'), 'abc' ^@ 'ab', 'abc' ~~* 'A%', 'abc' !~~ 'a%';
SELECT s, s LIKE ANY (ARRAY['a%', '%c']), s NOT ILIKE ALL (ARRAY['b%', NULL]) FROM many;
SELECT 'abc' SIMILAR TO '%(b|d)_', 'a.c' SIMILAR TO 'a.c', 'abc' NOT SIMILAR TO 'a.c', 'a%' SIMILAR TO '[a-c_]+!%' ESCAPE '!';
SELECT convert_from('\xc3a9', 'UTF8'), convert_to('é', 'utf8'), md5('\x00'::bytea), length('\x0001'::bytea);
SELECT encode(sha256('abc'), 'hex'), sha512('a'::bytea), sha224('a'::bytea), sha384('a'::bytea);
SELECT to_number('12,454.8', '99G999D9'), to_number('-1,234.56', '9,999.99');

-- Arrays and others
SELECT a @> ARRAY[2], a <@ '{1,2,3}', a && ARRAY[2, NULL] FROM many;
SELECT array_remove(a, 2), array_remove(a, NULL), array_replace(a, 2, 7), array_positions(a, 2) FROM many;
SELECT a[1:2], a[2:]::text, a[:1]::text, a[0:i]::text FROM many;
SELECT num_nulls(i, s, at), num_nonnulls(i, s, at) FROM many;
