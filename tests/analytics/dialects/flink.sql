SELECT userId, `amount` AS `Total` FROM orders WHERE amount > 25;
--> userId, Total: bob, 40.0 | ann, 30.0

SELECT * FROM orders LIMIT 2;
--> id, userId, amount, ts: 1, ann, 10.0, 10:00:05 | 2, bob, 40.0, 10:00:40

SELECT window_start, window_end, SUM(amount) AS total FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
GROUP BY window_start, window_end;
--> window_start, window_end, total: 10:00:00, 10:01:00, 80.0 | 10:01:00, 10:02:00, 20.0 | 10:02:00, 10:03:00, 5.0

SELECT id, window_start, window_time FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE));
--> id, window_start, window_time: 1, 10:00:00, 10:00:59.999 | 3, 10:00:00, 10:00:59.999 | 2, 10:00:00, 10:00:59.999 | 4, 10:01:00, 10:01:59.999 | 5, 10:02:00, 10:02:59.999

SELECT window_start, COUNT(*) n FROM TUMBLE(DATA => TABLE orders, TIMECOL => DESCRIPTOR(ts), SIZE => INTERVAL '1' MINUTE) GROUP BY 1;
--> window_start, n: 10:00:00, 3 | 10:01:00, 1 | 10:02:00, 1

SELECT window_start, COUNT(*) n FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '20' SECONDS))
GROUP BY window_start, window_end;
--> window_start, n: 09:59:20, 1 | 10:00:20, 3 | 10:02:20, 1

SELECT window_end, COUNT(*) n FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
WHERE window_start > TIMESTAMP '2026-03-01 10:00:00' GROUP BY window_start, window_end;
--> window_end, n: 10:02:00, 1 | 10:03:00, 1

SELECT window_start, COUNT(*) n FROM TABLE(HOP(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '2' MINUTES))
GROUP BY window_start, window_end;
--> window_start, n: 09:59:00, 3 | 10:00:00, 4 | 10:01:00, 2 | 10:02:00, 1

SELECT window_start, window_end, COUNT(*) n FROM TABLE(CUMULATE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '2' MINUTES))
GROUP BY window_start, window_end;
--> window_start, window_end, n: 10:00:00, 10:01:00, 3 | 10:00:00, 10:02:00, 4 | 10:02:00, 10:03:00, 1 | 10:02:00, 10:04:00, 1

SELECT userId, window_start, window_end, COUNT(*) n
FROM TABLE(SESSION(TABLE orders PARTITION BY userId, DESCRIPTOR(ts), INTERVAL '30' SECONDS)) GROUP BY userId, window_start, window_end;
--> userId, window_start, window_end, n: ann, 10:00:05, 10:01:00, 2 | bob, 10:00:40, 10:01:10, 1 | ann, 10:01:10, 10:01:40, 1 | cy, 10:02:30, 10:03:00, 1

SELECT userId, TUMBLE_END(ts, INTERVAL '1' MINUTE) AS e, COUNT(*) n FROM orders GROUP BY TUMBLE(ts, INTERVAL '1' MINUTE), userId HAVING COUNT(*) > 1;
--> userId, e, n: ann, 10:01:00, 2

SELECT HOP_START(ts, INTERVAL '1' MINUTE, INTERVAL '2' MINUTE) s, COUNT(DISTINCT userId) n FROM orders GROUP BY HOP(ts, INTERVAL '1' MINUTE, INTERVAL '2' MINUTE);
--> s, n: 09:59:00, 2 | 10:00:00, 2 | 10:01:00, 2 | 10:02:00, 1

CREATE VIEW minutes AS SELECT window_time AS rowtime, SUM(amount) s FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE))
GROUP BY window_start, window_end, window_time;
SELECT window_start, window_end, SUM(s) s FROM TABLE(TUMBLE(TABLE minutes, DESCRIPTOR(rowtime), INTERVAL '2' MINUTES)) GROUP BY window_start, window_end;
--> window_start, window_end, s: 10:00:00, 10:02:00, 100.0 | 10:02:00, 10:04:00, 5.0

SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY n DESC) AS rownum FROM (
SELECT window_start, window_end, userId, COUNT(*) n FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end, userId
)) WHERE rownum <= 2;
--> window_start, window_end, userId, n, rownum: 10:00:00, 10:01:00, ann, 2, 1 | 10:00:00, 10:01:00, bob, 1, 2 | 10:01:00, 10:02:00, ann, 1, 1 | 10:02:00, 10:03:00, cy, 1, 1

SELECT id, rownum FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY amount DESC) AS rownum
FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE))) WHERE rownum < 3;
--> id, rownum: 2, 1 | 3, 2 | 4, 1 | 5, 1

SELECT id FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY userId ORDER BY ts) AS rn FROM orders) WHERE rn = 1;
--> id: 1 | 2 | 5

SELECT id FROM (SELECT *, ROW_NUMBER() OVER (ORDER BY ts DESC) AS rn FROM orders) WHERE rn = 1;
--> id: 1 | 2 | 4 | 5

CREATE VIEW firsts AS SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY userId ORDER BY ts ASC) AS rn FROM orders) WHERE rn = 1;
SELECT window_start, COUNT(*) n FROM TABLE(TUMBLE(TABLE firsts, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end;
--> window_start, n: 10:00:00, 2 | 10:02:00, 1

SELECT SUM(amount) s FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY userId ORDER BY ts DESC) AS rn FROM orders) WHERE rn = 1;
--> s: 10.0 | 50.0 | 70.0 | 60.0 | 65.0

SELECT * FROM (SELECT *, ROW_NUMBER() OVER (ORDER BY s DESC) AS rn FROM (SELECT userId, SUM(amount) s FROM orders GROUP BY userId)) WHERE rn <= 2;
--> userId, s, rn: ann, 10.0, 1 | bob, 40.0, 1 | ann, 10.0, 2 | ann, 40.0, 1 | bob, 40.0, 2 | ann, 60.0, 1

SELECT n, COUNT(*) AS users FROM (SELECT userId, COUNT(*) n FROM orders GROUP BY userId) GROUP BY n;
--> n, users: 1, 1 | 1, 2 | 1, 1 | 2, 1 | 2, 0 | 3, 1 | 1, 2

SELECT id, SUM(amount) OVER (PARTITION BY userId ORDER BY ts RANGE BETWEEN INTERVAL '1' MINUTE PRECEDING AND CURRENT ROW) s FROM orders;
--> id, s: 1, 10.0 | 3, 40.0 | 2, 40.0 | 4, 50.0 | 5, 5.0

SELECT id, COUNT(*) OVER w AS n, MAX(amount) OVER w AS m FROM orders WINDOW w AS (ORDER BY ts ROWS BETWEEN 1 PRECEDING AND CURRENT ROW);
--> id, n, m: 1, 1, 10.0 | 3, 2, 30.0 | 2, 2, 40.0 | 4, 2, 40.0 | 5, 2, 20.0

SELECT o.id, p.method FROM orders o, payments p WHERE o.id = p.id AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '1' MINUTE;
--> id, method: 1, card | 4, cash

SELECT o.id, p.method FROM orders o LEFT JOIN payments p ON o.id = p.id AND o.ts BETWEEN p.ts - INTERVAL '1' MINUTE AND p.ts;
--> id, method: 1, card | 4, cash | 3, null | 2, null | 5, null

SELECT o.id, p.method FROM orders o JOIN payments p ON o.id = p.id;
--> warning: this join keeps rows for ever, so its state grows with its input
--> id, method: 1, card | 4, cash | 2, card

SELECT TUMBLE_START(o.ts, INTERVAL '1' MINUTE) w, SUM(amount) s FROM orders o JOIN payments p
ON o.id = p.id AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '5' MINUTE GROUP BY TUMBLE(o.ts, INTERVAL '1' MINUTE);
--> w, s: 10:00:00, 50.0 | 10:01:00, 20.0

SELECT l.id, r.id AS paid FROM (SELECT * FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE))) l
FULL JOIN (SELECT * FROM TABLE(TUMBLE(TABLE payments, DESCRIPTOR(ts), INTERVAL '1' MINUTE))) r
ON l.id = r.id AND l.window_start = r.window_start AND l.window_end = r.window_end;
--> id, paid: 1, 1 | 4, 4 | 3, null | 2, null | 5, null | null, 2

SELECT country, COUNT(*) n FROM orders o LEFT JOIN users FOR SYSTEM_TIME AS OF o.ts AS u ON o.userId = u.userId
GROUP BY country, TUMBLE(ts, INTERVAL '1' HOUR);
--> country, n: DE, 3 | US, 1 | null, 1

WITH everything AS (SELECT id, ts FROM orders UNION ALL SELECT id, ts FROM payments)
SELECT window_start, COUNT(*) n FROM TABLE(TUMBLE(TABLE everything, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end;
--> window_start, n: 10:00:00, 4 | 10:01:00, 2 | 10:02:00, 1 | 10:03:00, 1

SELECT id FROM orders ORDER BY ts;
--> id: 1 | 3 | 2 | 4 | 5

SELECT customer.name, c.customer.address.city, tags[1] t, items[2].qty, scores['x'] x, CARDINALITY(tags) n FROM carts c;
--> name, city, t, qty, x, n: Ann, Bonn, new, 1, 3, 2 | null, null, null, null, null, 0

SELECT id, tag FROM carts CROSS JOIN UNNEST(tags) AS t (tag);
--> id, tag: 1, new | 1, sale

SELECT id, sku, t.qty * 2 AS twice FROM carts LEFT JOIN UNNEST(items) AS t (sku, qty) ON TRUE;
--> id, sku, twice: 1, a, 4 | 1, b, 2 | 2, null, null

SELECT JSON_VALUE(doc, '$.a.n' RETURNING INT) + 1 a, JSON_VALUE(doc, '$.a') b, JSON_QUERY(doc, 'lax $.list') c, JSON_EXISTS(doc, '$.z') d,
JSON_VALUE(doc, '$.list[1]') e, JSON_VALUE(url, '$.a') f, url IS JSON g FROM carts WHERE id = 1;
--> a, b, c, d, e, f, g: 6, null, [10,20], false, 20, null, false

SELECT JSON_OBJECT(KEY 'id' VALUE id, 'tags' VALUE tags, 's' VALUE doc.s) o, ARRAY[id, NULL] a FROM carts;
--> o, a: {"id":1,"tags":["new","sale"],"s":"say \"hi\""}, [1,null] | {"id":2,"tags":[],"s":null}, [2,null]

SELECT SPLIT_INDEX(url, '/', 3) a, SPLIT_INDEX(url, '/', 9) b, REGEXP_EXTRACT(url, 'ref=(\d+)', 1) c, REGEXP_REPLACE('a1b2', '(\d)', '<$1>') d,
CONCAT('#', id, url) e, CONCAT_WS('-', url, id, 'x') f FROM carts;
--> a, b, c, d, e, f: Köln, null, 42, a<1>b<2>, #1https://shop.example/Köln/chairs?ref=42, https://shop.example/Köln/chairs?ref=42-1-x | null, null, null, a<1>b<2>, null, 2-x

SELECT TRY_CAST(url AS INT) a, TRY_CAST('7' AS INT) b, IF(id > 1, 'y', 'n') c, IFNULL(NULL, id) d, MD5('a') e, LEFT(SHA256('a'), 8) f,
FROM_BASE64(TO_BASE64('Köln')) g FROM carts WHERE id = 1;
--> a, b, c, d, e, f, g: null, 7, n, 1, 0cc175b9c0f1b6a831c399e269772661, ca978112, Köln

SELECT DATE_FORMAT(created, 'dd.MM.yyyy') a, TIMESTAMPADD(MONTH, 1, created) b, TIMESTAMPDIFF(DAY, created, ROWTIME) c, DAYOFWEEK(created) d,
TO_TIMESTAMP_LTZ(1772359230, 0) e, FROM_UNIXTIME(1772359230) f, TIMESTAMPDIFF(MONTH, ROWTIME, created) g, TO_TIMESTAMP('1/3/2026', 'd/M/yyyy') h FROM carts WHERE id = 1;
--> a, b, c, d, e, f, g, h: 31.01.2026, 2026-02-28 23:30:15.250, 28, 7, 10:00:30, 10:00:30, -1, 00:00:00

SELECT CONVERT_TZ('2026-07-01 12:00:00', 'America/New_York', 'Asia/Kolkata') t FROM carts WHERE id = 1;
--> t: 2026-07-01 21:30:00

SELECT LISTAGG(userId) a, LISTAGG(DISTINCT userId, '+') b, LAST_VALUE(id) c FROM orders GROUP BY TUMBLE(ts, INTERVAL '1' DAY);
--> a, b, c: ann,ann,bob,ann,cy, ann+bob+cy, 5

CREATE TABLE totals (userId STRING, total DECIMAL(38,2), PRIMARY KEY (userId) NOT ENFORCED)
WITH ('connector' = 'kinesis', 'stream' = 'user-totals', 'aws.region' = 'us-east-1', 'format' = 'json');
INSERT INTO totals SELECT userId, SUM(amount) FROM orders GROUP BY userId;
--> warning: the option 'aws.region' has no effect in Weir
--> output "totals" to stream user-totals
--> userId, total: ann, 10.0 | bob, 40.0 | ann, 40.0 | ann, 60.0 | cy, 5.0

CREATE TEMPORARY TABLE IF NOT EXISTS readings (twice AS n * 2, n INT, arrived TIMESTAMP_LTZ(3) METADATA FROM 'timestamp' VIRTUAL, p AS PROCTIME());
SELECT * FROM readings LIMIT 1;
--> twice, n, arrived, p: 2, 1, 11:00:00, 11:00:00

CREATE TABLE readings (n INT, p AS PROCTIME()); SELECT TUMBLE_START(p, INTERVAL '1' MINUTE) w, COUNT(*) n FROM readings GROUP BY TUMBLE(p, INTERVAL '1' MINUTE);
--> w, n: 11:00:00, 5 | 11:30:00, 1

CREATE TABLE readings (n INT, t AS TO_TIMESTAMP_LTZ(n * 20, 0), WATERMARK FOR t AS t); SELECT SUM(n) s FROM readings GROUP BY TUMBLE(t, INTERVAL '1' MINUTE);
--> s: 3 | 12 | 6

CREATE TABLE t (a INT) WITH ('connector' = 'jdbc');
--> error: 'connector' = 'jdbc' is not supported
--> hint: write WITH ('stream' = 'name') for a stream of the cluster; weirctl delivery writes streams to files, databases and search

CREATE TABLE t (a INT) WITH ('format' = 'avro');
--> error: 'format' = 'avro' is not supported
--> hint: use 'json', 'csv', 'raw' or 'debezium-json', or with a schema registry 'avro-confluent', 'debezium-avro-confluent' or 'protobuf'

CREATE TABLE t (a BIGINT, WATERMARK FOR a AS a);
--> error: the column of a WATERMARK must be a TIMESTAMP
--> hint: declare it TIMESTAMP, which also reads seconds or milliseconds since 1970, or compute one: t AS TO_TIMESTAMP(…)

CREATE TABLE t (a INT) PARTITIONED BY (a) WITH ('connector' = 'filesystem'); INSERT INTO t SELECT id FROM orders;
--> error: a query cannot write files
--> hint: insert into a stream, and write that to files with weirctl delivery

CREATE FUNCTION f AS 'com.example.F';
--> error: functions in other languages than SQL are not supported
--> hint: write CREATE FUNCTION name (parameter type, …) RETURNS type RETURN expression

SET 'table.local-time-zone' = 'Europe/Berlin';
--> error: SET is not supported
--> hint: --from trim-horizon reads older records, t AT TIME ZONE 'Europe/Berlin' is local time, and WATERMARK … IDLE closes the windows of a quiet input

SELECT COUNT(*) FROM carts GROUP BY TUMBLE(created, INTERVAL '1' MINUTE);
--> error: a window needs a time attribute, but rows do not come in the order of this value
--> hint: use a TIMESTAMP that the input's CREATE TABLE declares with WATERMARK FOR created AS created - INTERVAL '5' SECOND; or use ROWTIME

SELECT * FROM TABLE(HOP(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE, INTERVAL '2' MINUTES));
--> error: this window must be aggregated directly, over a stream
--> hint: GROUP BY window_start, window_end in this SELECT, and join or rank in an outer one

SELECT COUNT(*) FROM orders GROUP BY HOP(ts, INTERVAL '5' MINUTE, INTERVAL '1' MINUTE);
--> error: this window advances by more than its size
--> hint: write FROM TABLE(HOP(TABLE s, DESCRIPTOR(t), INTERVAL '1' MINUTE, INTERVAL '5' MINUTE)): the slide, then the size

SELECT * FROM orders o LEFT JOIN payments p ON o.id = p.id;
--> error: an outer join of streams needs time bounds, to know when a row has no match
--> hint: bound it by time attributes: AND b.t BETWEEN a.t AND a.t + INTERVAL '1' HOUR

SELECT * FROM orders o JOIN payments FOR SYSTEM_TIME AS OF o.ts p ON o.id = p.id;
--> error: this is not a table with one row for each key
--> hint: declare a PRIMARY KEY, or select QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY t DESC) = 1; put further conditions into ON

SELECT * FROM orders MATCH_RECOGNIZE (PARTITION BY userId ORDER BY ts MEASURES A.id AS id PATTERN (A B{2}) DEFINE A AS amount > 1);
--> error: MATCH_RECOGNIZE is not supported
--> hint: compare with earlier rows by LAG(x) OVER (PARTITION BY k ORDER BY t)

SELECT userId, COUNT(*) FROM orders GROUP BY GROUPING SETS ((userId), ());
--> error: GROUPING SETS is not supported
--> hint: write a SELECT for each, with UNION ALL between them

SELECT * FROM orders, LATERAL TABLE(split(userId));
--> error: LATERAL is not supported
--> hint: write CROSS JOIN UNNEST(array) AS t(x), or put the query into FROM, and JOIN it

SELECT MAP['a', 1] FROM orders;
--> EXPR$0: {"a":1} | {"a":1} | {"a":1} | {"a":1} | {"a":1}

CREATE TABLE t (id DOUBLE NULL) COMMENT 'ids';
BEGIN STATEMENT SET; INSERT INTO t SELECT id FROM carts; INSERT INTO t SELECT id FROM orders WHERE id = 5; END;
--> output "t" to stream t
--> id: 1 | 2 | 5

CREATE TABLE t LIKE payments; EXECUTE STATEMENT SET BEGIN INSERT INTO t SELECT * FROM payments WHERE id = 4; END;
--> output "t" to stream t
--> id, method, ts: 4, cash, 10:01:15

CREATE TABLE a (id INT) WITH ('stream' = 'ids'); CREATE TABLE b LIKE a; CREATE TABLE c LIKE a (EXCLUDING OPTIONS);
CREATE TABLE d WITH ('stream' = 'others') LIKE a; CREATE TABLE e (LIKE a INCLUDING ALL); CREATE VIEW v AS SELECT id FROM carts WHERE id = 1;
EXECUTE INSERT INTO b SELECT * FROM v; INSERT INTO c SELECT * FROM v; INSERT INTO d SELECT * FROM v; INSERT INTO e SELECT * FROM v;
--> output "b" to stream ids
--> output "c" to stream c
--> output "d" to stream others
--> output "e" to stream e
--> id: 1 | 1 | 1 | 1

CREATE TABLE base (n INT, twice AS n * 2, k STRING METADATA FROM 'partition-key', ms TIMESTAMP, WATERMARK FOR ms AS ms - INTERVAL '1' MINUTE);
CREATE TABLE clicks (next AS n + 1) LIKE base (INCLUDING METADATA EXCLUDING ALL INCLUDING WATERMARKS); SELECT * FROM clicks ORDER BY ms LIMIT 2;
--> n, k, ms, next: 1, k1, 10:00:10.250, 2 | 3, k1, 10:00:50.250, 4

CREATE TABLE readings (n INT, p AS PROCTIME());
SELECT MIN(t) t, SUM(n) n FROM (SELECT TUMBLE_PROCTIME(p, INTERVAL '1' MINUTE) t, COUNT(*) n FROM readings GROUP BY TUMBLE(p, INTERVAL '1' MINUTE))
GROUP BY TUMBLE(t, INTERVAL '1' HOUR);
--> t, n: 11:00:59.999, 6

CREATE TABLE clicks (s STRING);
SELECT UNIX_TIMESTAMP(s, 'dd.MM.yyyy HH:mm:ss') a, UNIX_TIMESTAMP('1970-01-01 00:01:00') b, FROM_UNIXTIME(UNIX_TIMESTAMP()) c FROM clicks LIMIT 1;
--> a, b, c: 1772359210, 60, 2026-03-30 00:00:00

SELECT UNIX_TIMESTAMP() a, UNIX_TIMESTAMP(ROWTIME) b FROM carts LIMIT 1;
--> warning: UNIX_TIMESTAMP is used in two units: milliseconds for a TIMESTAMP, and otherwise seconds
--> a, b: 1772359200, 1772359200000

SELECT FROM_UNIXTIME(200000000000) FROM carts WHERE id = 1;
--> error: OVERFLOW

CREATE TABLE clicks (ms BIGINT); SELECT MAX(ms) - MIN(ms) d FROM clicks;
--> d: 0 | 60000

SELECT STR_TO_MAP('b=1,a=x=y,,c,b="2"') a, STR_TO_MAP('k:1|l:2', '|', ':')['l'] b, STR_TO_MAP('') c, STR_TO_MAP(url) d FROM carts WHERE id = 2;
--> a, b, c, d: {"":null,"a":"x=y","b":"\"2\"","c":null}, 2, {}, null

CREATE TABLE clicks (n INT, zone STRING); SELECT CONVERT_TZ('2026-03-01 12:00:00', zone, 'UTC') t FROM clicks;
--> t: 06:30:00 | 15:30:00
--> error: INVALID_ARGUMENT

CREATE TABLE clicks (n INT, zone STRING); SELECT CAST(ROWTIME AT TIME ZONE zone AS DATE) d, SUM(n) n FROM clicks WHERE n < 3 GROUP BY d;
--> d, n: 2026-03-30, 1 | 2026-03-29, 2

SELECT DATE_FORMAT(created, 'ss.S ss.SSSSSS') a, TIMESTAMP_TO_CHAR('S', created) b FROM carts LIMIT 1;
--> a, b: 15.2 15.250000, 250

SELECT STR_TO_MAP(url, '[?&]', '=') FROM carts;
--> error: patterns are not supported as delimiters
--> hint: write the characters themselves, such as '|'; REGEXP_REPLACE can unify delimiters first

BEGIN STATEMENT SET; INSERT INTO payments SELECT id, userId, ts FROM orders;
--> error: this STATEMENT SET has no END
--> hint: write END; after its last INSERT

DROP TABLE orders; CREATE TABLE t LIKE orders;
--> error: LIKE needs a table that is declared earlier
--> hint: declare it first: CREATE TABLE name (column type, …)

SELECT TUMBLE_END(ts, INTERVAL '1' HOUR) FROM orders GROUP BY TUMBLE(ts, INTERVAL '1' MINUTE);
--> error: this is not the window of GROUP BY
--> hint: repeat the window's intervals, or select window_start and window_end

SELECT CURRENT_WATERMARK(ts) FROM orders;
--> error: there is no function CURRENT_WATERMARK
--> hint: windows drop late rows by themselves: SELECT * FROM error_stream WHERE ERROR_NAME = 'LATE_ROW'

CREATE VIEW large (number, total) AS SELECT id, amount FROM orders WHERE amount >= 30;
SELECT number, total FROM large;
--> number, total: 2, 40.0 | 3, 30.0

CREATE VIEW large (number, total, tax) AS SELECT id, amount FROM orders;
SELECT * FROM large;
--> error: there are only 2 columns
--> hint: remove the other names

CREATE VIEW timed (t) AS SELECT ts FROM orders;
SELECT COUNT(*) AS n FROM TABLE(TUMBLE(TABLE timed, DESCRIPTOR(t), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end;
--> n: 3 | 1 | 1

SELECT LAST_DAY(ts) AS a, LAST_DAY(DATE '2028-02-29') AS b, LAST_DAY('2026-12-01') AS c FROM orders WHERE id = 1;
--> a, b, c: 2026-03-31, 2028-02-29, 2026-12-31

CREATE FUNCTION LAST_DAY(n INT) RETURNS INT RETURN n + 1;
SELECT LAST_DAY(id) AS own FROM orders WHERE id = 1;
--> own: 2

SELECT id FROM orders WHERE amount = '40.0' OR id IN ('1', '5');
--> id: 1 | 2 | 5

CREATE TABLE keyed (n STRING);
SELECT n FROM keyed WHERE n > 1;
--> n: 2.50
--> error: INVALID_ARGUMENT

SELECT o.id, p.method FROM orders o JOIN payments p ON CAST(o.id AS STRING) = p.id AND p.ts BETWEEN o.ts AND o.ts + INTERVAL '1' MINUTE;
--> id, method: 1, card | 4, cash

-- alone
CREATE TABLE t (a INT) WITH ('connector' = 'upsert-kafka', 'topic' = 't', 'key.format' = 'json', 'value.format' = 'json');
--> error: 'upsert-kafka' takes its key from a PRIMARY KEY
--> hint: declare PRIMARY KEY (k) NOT ENFORCED

-- alone
CREATE TABLE t (a INT) WITH ('connector' = 'kafka', 'topic' = 't', 'scan.startup.mode' = 'specific-offsets');
--> error: 'scan.startup.mode' = 'specific-offsets' is not supported
--> hint: use 'TRIM_HORIZON', 'LATEST' or 'AT_TIMESTAMP', or for a topic 'earliest-offset', 'latest-offset' or 'timestamp'; an application keeps its own position

-- alone
CREATE TABLE t (a INT) WITH ('connector' = 'kafka', 'topic' = 't;u');
--> error: 'topic' = 't;u' is not supported
--> hint: name one stream of the cluster; UNION ALL combines several

-- alone
CREATE TABLE t (a INT) WITH ('connector' = 'kafka', 'topic-pattern' = 't.*');
--> error: 'topic-pattern' = 't.*' is not supported
--> hint: declare a table for each topic, and combine them with UNION ALL

-- alone
CREATE TABLE t (a INT, b INT) WITH ('connector' = 'kafka', 'topic' = 't', 'key.format' = 'raw', 'key.fields' = 'a;b');
--> error: a raw key has one column, not 2
--> hint: use 'key.format' = 'json'

-- alone
CREATE TABLE t (a INT) WITH ('connector' = 'kafka', 'topic' = 't', 'key.format' = 'json', 'key.fields' = 'b');
--> error: the key cannot have the column "b"
--> hint: name a column that is neither computed nor METADATA

-- alone
CREATE TABLE t (a INT, e INT METADATA FROM 'leader-epoch') WITH ('connector' = 'kafka', 'topic' = 't');
--> error: records have no such metadata
--> hint: write METADATA FROM 'timestamp', 'create-time', 'partition', 'offset', 'headers', 'key', 'topic', 'partition-key', 'shard-id' or 'sequence-number'

-- alone
CREATE TABLE s (a INT);
CREATE TABLE t (a INT) WITH ('connector' = 'kafka', 'topic' = 't', 'format' = 'avro-confluent');
INSERT INTO t SELECT a FROM s;
--> error: SQL reads 'avro-confluent', but cannot write it, because Weir registers no schemas
--> hint: write 'json' for this output
