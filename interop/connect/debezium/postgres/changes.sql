-- The changes that follow the snapshot. Each line is a transaction.
CREATE TEMP TABLE copied AS SELECT * FROM shop.types; UPDATE copied SET id = id + 10; INSERT INTO shop.types SELECT * FROM copied ORDER BY id;
UPDATE shop.types SET i2 = 3 WHERE id = 2;
DELETE FROM shop.types WHERE id = 1;
INSERT INTO shop.defaults (s, ts, tsz, tso, u, cd) VALUES (NULL, '2020-01-01', '2020-01-01 00:00+00', NULL, 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '2020-01-01');
DELETE FROM shop.defaults WHERE id = 1;
UPDATE shop.orders SET qty = 3; UPDATE shop.orders SET id = 8; DELETE FROM shop.orders;
INSERT INTO shop.docs VALUES (1, 1, repeat('x', 2100), repeat('y', 2100)::bytea, to_jsonb(repeat('z', 2100)), ARRAY[repeat('w', 2100)]);
UPDATE shop.docs SET n = 2;
ALTER TABLE shop.docs REPLICA IDENTITY FULL; UPDATE shop.docs SET n = 3;
INSERT INTO shop."no-key" VALUES (2, 'y'); UPDATE shop."no-key" SET a = 3 WHERE a = 2; DELETE FROM shop."no-key" WHERE a = 1;
INSERT INTO shop.parts VALUES (2);
UPDATE shop.indexed SET b = 3; UPDATE shop.indexed SET a = 2; DELETE FROM shop.indexed;
ALTER TABLE shop.parts ADD COLUMN label text; INSERT INTO shop.parts VALUES (3, 'new');
UPDATE shop.extras SET id = id;
TRUNCATE shop.parts;
INSERT INTO shop.outbox VALUES ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'Order', '7', 'Created', '{"id": 7, "tags": ["a"], "at": {"x": 1.5}, "no": null}');
DELETE FROM shop.outbox;
CREATE TABLE shop.last (id int PRIMARY KEY); INSERT INTO shop.last VALUES (1);
