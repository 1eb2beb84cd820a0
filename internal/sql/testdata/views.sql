-- Queries with what the generator lacks. Each runs as a materialized view, and has certain rows.

-- Keys of the result.
SELECT * FROM t0;
SELECT k FROM t0 WHERE a > 0;
SELECT s, d, e FROM t0;
SELECT rowtime, rowoffset, rowpartition, a FROM s0;
SELECT t0.k, t1.c FROM t0 LEFT JOIN t1 USING (a);
SELECT t1.a, t1.b, count(t0.k) FROM t1 LEFT JOIN t0 USING (a) GROUP BY t1.a, t1.b;
SELECT x.a, x.n FROM t1 LEFT JOIN (SELECT a, count(*) AS n FROM t0 GROUP BY a) x ON x.n = t1.b GROUP BY 1, 2;
SELECT 1 AS one, NULL AS nothing;
SELECT * FROM (VALUES (1, 'x'), (1, 'x'), (2, NULL)) x (a, name) JOIN t0 USING (a);

-- Aggregates.
SELECT a, sum(d) AS d, avg(d) AS mean, sum(e) AS e, avg(e) AS f, avg(c) AS c, bool_and(b > 0), bool_or(b > 2) FROM t0 GROUP BY a;
SELECT s, min(d), max(e), min(at) AS first, max(s) AS last, max(ARRAY[a, b]) AS pair FROM t0 GROUP BY s;
SELECT a, min(s), max(at), count(DISTINCT s), sum(DISTINCT c) FROM s0 GROUP BY a;
SELECT sum(DISTINCT d) AS d, avg(DISTINCT e), sum(a * interval '1 day') AS days, var_pop(e), stddev(a) FROM t0;
SELECT a, string_agg(s, ',' ORDER BY d DESC, k), array_agg(DISTINCT b ORDER BY b) FILTER (WHERE c > 0) FROM t0 GROUP BY a;
SELECT b, percentile_cont(0.5) WITHIN GROUP (ORDER BY d), mode() WITHIN GROUP (ORDER BY s), jsonb_agg(e ORDER BY k) FROM t0 GROUP BY b;
SELECT a, array_agg(b), latest_by_offset(s), earliest_by_offset(c), collect_list(b) FROM s0 GROUP BY a;
SELECT string_agg(s, '|') FROM (SELECT s FROM t0 ORDER BY e, k DESC) x;
SELECT count(*) FROM t0 GROUP BY CASE WHEN b > 1 THEN a * interval '1 day' ELSE a * interval '24 hours' END;
SELECT a, windowstart, count(*), max(b) FROM s0 WINDOW HOPPING (SIZE 10 SECONDS, ADVANCE BY 5 SECONDS) GROUP BY a;

-- Order.
SELECT k, e FROM t0 ORDER BY e DESC NULLS LAST, s, d DESC, k LIMIT 3;
SELECT a, b FROM s0 ORDER BY a LIMIT 2;
SELECT k FROM t0 ORDER BY at, k OFFSET 2;
SELECT k FROM t0 ORDER BY k LIMIT 5000;
SELECT DISTINCT ON (a) a, s FROM s0 ORDER BY a, at DESC;
SELECT DISTINCT ON (k) k, s FROM t0;
SELECT * FROM (SELECT a, s, row_number() OVER (PARTITION BY a ORDER BY at DESC) AS n FROM s0) x WHERE n = 1;
SELECT * FROM (SELECT b, rank() OVER w AS r, dense_rank() OVER w AS n FROM t0 WINDOW w AS (ORDER BY b)) x WHERE r < 4;
SELECT * FROM (SELECT b, dense_rank() OVER (ORDER BY b DESC) AS n FROM s0) x WHERE 2 >= n;
SELECT k, lag(s) OVER w, ntile(2) OVER w, sum(e) OVER (w ROWS 1 PRECEDING), cume_dist() OVER w FROM t0 WINDOW w AS (PARTITION BY a ORDER BY k);
SELECT a, lead(b) OVER (ORDER BY a) FROM s0;
SELECT rowoffset, lag(b, 2, -1) OVER w, lead(s) OVER w, lag(c, -1) OVER w AS next FROM s0 WINDOW w AS (PARTITION BY a % 2 ORDER BY at DESC);
SELECT k, lag(k) OVER w, lead(k, 3) OVER w, lag(k, NULL) OVER w AS nothing FROM t0 WINDOW w AS (ORDER BY b NULLS FIRST, s DESC, k);
SELECT k, sum(c) OVER w, array_agg(k) OVER w, nth_value(k, 2) OVER w FROM t0 WINDOW w AS (ORDER BY b, k ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING);
SELECT k, first_value(k) OVER (ORDER BY a, k ROWS BETWEEN 1 FOLLOWING AND 2 FOLLOWING), max(k) OVER (ORDER BY a, k ROWS BETWEEN 3 PRECEDING AND 2 PRECEDING) FROM t0;
SELECT k, count(*) OVER (ORDER BY b GROUPS BETWEEN 1 PRECEDING AND 1 FOLLOWING EXCLUDE TIES) FROM t0;
SELECT b, count(*) OVER (ORDER BY b DESC GROUPS BETWEEN 2 FOLLOWING AND 2 FOLLOWING) FROM t0;
SELECT k, sum(k) OVER (ORDER BY c DESC RANGE BETWEEN 1 PRECEDING AND 1 FOLLOWING), min(k) OVER (ORDER BY e RANGE 0.5 PRECEDING) FROM t0;
SELECT at, count(*) OVER (ORDER BY at RANGE interval '2 seconds' PRECEDING), sum(a) OVER (ORDER BY at RANGE CURRENT ROW) FROM s0;
SELECT k, avg(d) OVER (ORDER BY at RANGE interval '1 month' PRECEDING), sum(d) OVER (ORDER BY k ROWS 40 PRECEDING) FROM t0;
SELECT a, ARRAY(SELECT k FROM t0 WHERE t0.b <= t1.a ORDER BY k DESC) FROM t1;
SELECT k, ARRAY(SELECT n + 1 FROM unnest(ARRAY[b, a, k]) n WHERE n > 0) FROM t0;

-- Joins and subqueries.
SELECT k, n, i FROM t0, unnest(ARRAY[a, b]) WITH ORDINALITY u (n, i);
SELECT k, n FROM t0 LEFT JOIN LATERAL generate_series(1, a) n ON true;
SELECT k, n FROM t0, LATERAL (VALUES (a), (b + 1)) x (n);
SELECT k FROM t0 WHERE e > (SELECT avg(e) FROM t0);
SELECT k FROM t0, (SELECT max(b) AS top FROM t1) x WHERE top <> d;
SELECT k, s > ALL (SELECT s FROM s0) AS last FROM t0;
SELECT k FROM t0 WHERE s NOT IN (SELECT s FROM t0 WHERE k < 2);
SELECT x.k, y.k AS other FROM t0 x JOIN t0 y ON x.e = y.a;

-- The time.
SELECT a, count(*) FROM s0 WHERE rowtime > now() - interval '3 seconds' GROUP BY a;
SELECT k FROM t0 WHERE now() - at < interval '3 seconds';
SELECT k FROM t0 WHERE extract(epoch FROM now() - at) > a;
SELECT k FROM t0 WHERE at::date = now()::date OR at IS NULL;
SELECT k FROM t0 WHERE at >= date_trunc('day', now());
SELECT k FROM t0 WHERE at - interval '1 month' > now() - interval '1 month';
SELECT count(*) FILTER (WHERE at < now()), sum(CASE WHEN at NOT BETWEEN now() AND now() + interval '2 seconds' THEN a END) FROM t0;
SELECT t1.a, k FROM t1 FULL JOIN t0 ON t0.a = t1.a AND at <= now();
SELECT k, t1.a FROM t0 JOIN t1 ON at + t1.b * interval '1 second' > now();
SELECT a, at FROM s0 WHERE at - interval '1 month' > now() - interval '1 month';
SELECT a, at FROM s0 WHERE at <= now() AND current_date = at::date;
SELECT a, at FROM s0 WHERE date_trunc('minute', at) = date_trunc('minute', now() - interval '3 seconds');
SELECT a, at FROM s0 WHERE at AT TIME ZONE 'Asia/Tokyo' >= date_trunc('month', now() AT TIME ZONE 'Asia/Tokyo');
SELECT a, at FROM s0 WHERE extract(epoch FROM at) * 1000 > extract(epoch FROM now()) * 1000 - 3 * 1000;
SELECT a FROM t1 WHERE now() < timestamptz '2026-04-01 00:00:00Z';

-- Errors, which come and go with their rows.
SELECT k, 6 / a AS share FROM t0;
SELECT k FROM t0 WHERE 6 / (a + b) > 1;
SELECT b, 10 / sum(a) AS share FROM t0 GROUP BY b;
SELECT sum(s::int) FILTER (WHERE k = 1) FROM t0;
SELECT k, t1.a FROM t0 LEFT JOIN t1 ON t0.a = t1.a AND 4 / (t0.b + t1.b) > 1;
SELECT a, (SELECT k FROM t0 WHERE t0.a = t1.a AND t0.b = t1.b) FROM t1;
SELECT k, nth_value(b, a) OVER (ORDER BY k) FROM t0;
SELECT k, lag(6 / a) OVER (PARTITION BY k % 2 ORDER BY k) FROM t0 WHERE k < 5;
SELECT k, lead(k) OVER (ORDER BY 6 / (a + b + c), k) FROM t0;
SELECT k, nth_value(b, a + c) OVER (ORDER BY k ROWS 2 PRECEDING) FROM t0;
