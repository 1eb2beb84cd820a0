-- Times and UUIDs. The suite runs these in several time zones.

-- Text
SELECT timestamptz '2024-03-31 02:30', timestamptz '2024-10-27 02:30', timestamptz '1880-01-01', timestamp '2024-01-01 1:2+05';
SELECT '2024-07-01 12:00 America/New_York'::timestamptz, '2024-07-01 12:00 CET'::timestamptz, '2024-07-01 -0330'::timestamptz;
SELECT '2024-01-01 00:00:00.1234565'::timestamp, '2024-12-31 23:59:59.9999999'::timestamp, '2024-12-31 24:00'::timestamp;
SELECT 'March 5, 2024'::date, '5 Mar 2024'::date, '20240305'::date, '3/5/2024'::date, '2024/03/05 1:05 PM'::timestamp;
SELECT time '24:00', time '01:02:03.000004', time '12:30 am', '2024-01-01 04:05'::time, 'epoch'::timestamptz;
SELECT ARRAY[timestamptz '2024-07-01 12:00:00.000001'], '{2024-07-01 12:00}'::timestamptz[]::text, ARRAY[time '1:02'];
SELECT concat(at), at || '', to_jsonb(at), to_jsonb(clock), to_jsonb(at::time), jsonb_build_array(day, ARRAY[at]) FROM many;
SELECT jsonb_agg(at ORDER BY id), array_to_string(array_agg(at ORDER BY id), ',') FROM many;
SELECT 'infinity'::timestamptz, '-infinity'::timestamp::timestamptz, now() < 'infinity', isfinite(timestamp 'infinity');
SELECT timestamptz 'infinity' + interval '1 day', date_trunc('day', timestamptz '-infinity'), to_jsonb(timestamp 'infinity');
SELECT at::timestamptz(0), clock::timestamp(3), at::time(1), CAST(at AS timestamp(2) with time zone) FROM many;

-- Where both kinds meet
SELECT at FROM many UNION SELECT clock FROM many UNION SELECT day FROM few;
SELECT a.id, b.id FROM many a JOIN (SELECT id, at::timestamp AS at FROM many) b USING (at);
SELECT id, at IN (SELECT at::timestamp FROM few), day IN (at, clock), clock BETWEEN day AND at, coalesce(clock, at) FROM many;
SELECT id, at::timestamp = ANY (ARRAY[at]), at IS DISTINCT FROM at::timestamp, CASE at::timestamp WHEN at THEN 1 END FROM many;
SELECT id, lag(at, 1, clock) OVER (ORDER BY id), count(*) OVER (ORDER BY at RANGE '31 days' PRECEDING) FROM many;
SELECT date_part('epoch', day), day AT TIME ZONE 'Asia/Tokyo', date_trunc('day', clock, 'Asia/Tokyo'), at + time '1:00' FROM many;
SELECT current_date = now()::date, localtimestamp = now(), localtime = now()::time, transaction_timestamp() = now();
SELECT current_timestamp(0) = now()::timestamptz(0), age(current_date - 3), statement_timestamp() <= clock_timestamp();

-- Functions
SELECT generate_series(timestamptz '2024-03-30', '2024-04-01', '1 day');
SELECT generate_series(timestamp '2024-03-30', '2024-03-30 00:00:00.00001', '3 us');
SELECT extract(timezone from at), extract(timezone_hour from at), date_part('timezone_minute', at) FROM many;
SELECT at AT TIME ZONE interval '-3:30', clock AT TIME ZONE '+02', at AT TIME ZONE 'pst', at AT TIME ZONE 'us/eastern' FROM many;
SELECT make_time(1, 2, 3.000004), make_timestamp(2024, 3, 31, 2, 30, 1.5), make_timestamptz(2024, 3, 31, 2, 30, 0);
SELECT make_timestamptz(2024, 1, 1, 0, 0, 0, 'Asia/Tokyo'), make_timestamptz(2024, 1, 1, 0, 0, 0, '+02');
SELECT make_interval(1, 2, 3, 4, 5, 6, 7.5), make_interval(days => i, secs => 0.5), make_interval(1, mins := 2) FROM few;
SELECT to_char(interval '1 year 14 mons 3 days 27:05:06.7', 'YYYY MM DD HH24:MI:SS.MS HH12'), to_char(time '15:04', 'HH:MI AM');
SELECT to_char(interval '-1 year -2 mons -3 days -04:05:06', 'YYYY MM DD HH24:MI:SS'), interval '-25:00'::time;
SELECT to_timestamp('2024-01-02 03:04:05.000006 -03:30', 'YYYY-MM-DD HH24:MI:SS.US TZH:TZM'), to_date('Tue, 2 Jan 2024', 'Dy, DD Mon YYYY');
SELECT (date '2024-01-01', interval '2 days') OVERLAPS (date '2024-01-02', date '2024-01-05');
SELECT count(DISTINCT i) FROM (VALUES (interval '1 day'), ('24 hours'), ('1 mon'), ('30 days')) v(i);

-- UUIDs
SELECT 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'::uuid, uuid '{a0eebc999c0b4ef8bb6d6bb9bd380a11}', md5('a')::uuid::text;
SELECT u = 'A0EEBC999C0B4EF8BB6D6BB9BD380A11', u IN ('A0EEBC999C0B4EF8BB6D6BB9BD380A11', NULL), to_jsonb(u), ARRAY[u] FROM many;
SELECT coalesce(u, 'A0EEBC999C0B4EF8BB6D6BB9BD380A11'), u = ANY ('{A0EEBC999C0B4EF8BB6D6BB9BD380A11}'), u || '' FROM many;
SELECT count(DISTINCT gen_random_uuid()) FROM many;
