CREATE TABLE types (
  id int PRIMARY KEY, bo boolean, t1 tinyint(1), ti tinyint, tu tinyint unsigned, si smallint, su smallint unsigned, mi mediumint,
  ye year, mu mediumint unsigned, i int, iu int unsigned, b1 bit(1), b9 bit(9), b64 bit(64), bi bigint, bu bigint unsigned, z int(5) zerofill,
  f float, d double, f2 float(7,2), de decimal(10,2), dl decimal(65,30), d0 decimal(20), du decimal(9,9) unsigned,
  c char(5), cl char(100), v varchar(10), vl varchar(1000), la varchar(10) CHARACTER SET latin1, u2 varchar(10) CHARACTER SET utf16,
  tt tinytext, te text, mt mediumtext, lt longtext, bn binary(4), vb varbinary(10), tb tinyblob, bl blob, lb longblob,
  e enum('a','b,c','it''s','é'), s set('x','y','z'), j json,
  da date, tm time, tm1 time(1), tm3 time(3), tm6 time(6), dt datetime, dt3 datetime(3), dt6 datetime(6),
  ts timestamp NULL, ts3 timestamp(3) NULL, ts6 timestamp(6) NULL, g geometry, p point, last varchar(3) CHARACTER SET latin1
);
INSERT INTO types (id) VALUES (1);
INSERT INTO types VALUES (
  2, true, 5, -128, 255, -32768, 65535, -8388608, 2155, 16777215, -2147483648, 4294967295, 1, 258, 0x8000000000000102,
  -9223372036854775808, 18446744073709551615, 42, 1.2345678, -1e300, 12345.67, -12345678.90,
  -12345678901234567890123456789012345.123456789012345678901234567890, 12345678901234567890, 0.000000001,
  'ab ', 'ü', 'grüß ', REPEAT('€', 300), 'é€', '😀a', 'a', '😀', 'c', 'd', 'a', 0x00ff, 'x', 0xfffe00, 'z',
  'b,c', 'x,z', '{"b": [1, -2.5, true, null, "x\\n\\"é", {}], "aa": {"c": 12345678901234, "d": 1e100, "e": 18446744073709551615, "f": 1.0}}',
  '9999-12-31', '-838:59:59', '-00:00:01.5', '-12:34:56.789', '838:59:58.000001', '1000-01-01 00:00:00', '2024-02-29 12:34:56.78',
  '1969-12-31 23:59:59.999999', '2038-01-19 03:14:07', '2024-02-29 12:34:56.7', '1970-01-01 00:00:01.00001',
  ST_GeomFromText('LINESTRING(0 0, 1 1)', 3857), POINT(1.5, -2), 'ÿ'
);
INSERT INTO types (id, bo, b1, b9, de, c, v, bn, bl, e, s, j, da, tm, tm6, dt, ts3, ye) VALUES
  (3, false, 0, 0, 0, '', '', '', '', 'é', '', '"text"', '1970-01-01', '23:59:59', '00:00:00.5', '2000-01-01', '2000-01-01', 1901);
CREATE TABLE defaults (
  id int AUTO_INCREMENT PRIMARY KEY, i int NOT NULL DEFAULT -5, bo boolean DEFAULT true, b1 bit(1) DEFAULT b'1', b9 bit(9) DEFAULT b'100000010',
  d double DEFAULT 1.5, de decimal(5,2) NOT NULL DEFAULT 1.5, v varchar(10) NOT NULL DEFAULT 'it''s', n varchar(10) DEFAULT 'NULL',
  e enum('a','b') DEFAULT 'b', s set('x','y') DEFAULT 'x,y', da date DEFAULT '2020-01-02', tm time DEFAULT '01:02:03', ye year DEFAULT 2020,
  dt datetime DEFAULT '2020-01-02 03:04:05', now datetime(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6), tn timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP,
  ts timestamp NULL DEFAULT '2020-01-02 03:04:05', x int DEFAULT (1 + 1), twice int AS (i * 2) STORED, thrice int AS (i * 3) VIRTUAL
);
INSERT INTO defaults () VALUES ();
SET sql_mode = '';
CREATE TABLE zeros (id int PRIMARY KEY, da date, dt datetime, ts timestamp NULL, ye year, rda date NOT NULL, rdt datetime NOT NULL);
INSERT INTO zeros VALUES (1, 0, 0, 0, 2000, 0, 0); -- the year 0 fails Debezium on MariaDB
CREATE TABLE orders (line int, id int, note text, PRIMARY KEY (id, line));
INSERT INTO orders VALUES (1, 1, 'a'), (2, 1, 'b');
CREATE TABLE `no-key` (a int, `b c` text);
INSERT INTO `no-key` VALUES (1, 'a');
CREATE TABLE uniq (a int, b varchar(10) NOT NULL, UNIQUE KEY (b));
INSERT INTO uniq VALUES (1, 'a');
CREATE TABLE bulk (id int PRIMARY KEY, n text);
CREATE TABLE last (id int PRIMARY KEY);
