SELECT id, UCASE(userId) AS name FROM orders EMIT CHANGES LIMIT 2;
--> id, name: 1, ANN | 2, BOB

CREATE STREAM readings (k VARCHAR KEY, n INT) WITH (KAFKA_TOPIC='readings', VALUE_FORMAT='JSON', PARTITIONS=1);
SELECT * FROM readings WHERE n = 2 EMIT CHANGES;
--> warning: the option 'PARTITIONS' has no effect in Weir
--> k, n: k1, 2

CREATE STREAM large AS SELECT id, amount FROM orders WHERE amount >= 30 EMIT CHANGES;
--> id, amount: 2, 40.0 | 3, 30.0

CREATE STREAM large WITH (KAFKA_TOPIC='large-orders') AS SELECT id FROM orders WHERE amount >= 30;
--> output "large" to stream large-orders
--> id: 2 | 3

CREATE STREAM large AS SELECT * FROM orders WHERE amount >= 20; CREATE TABLE counts AS SELECT userId, COUNT(*) n FROM large GROUP BY userId;
--> userId, n: bob, 1 | ann, 1 | ann, 2

SELECT userId, WINDOWSTART, COUNT(*) n FROM orders WINDOW TUMBLING (SIZE 1 MINUTE) WHERE id < 5 GROUP BY userId EMIT FINAL;
--> userId, WINDOWSTART, n: ann, 1772359200000, 2 | bob, 1772359200000, 1 | ann, 1772359260000, 1

SELECT TIMESTAMPTOSTRING(WINDOWEND, 'HH:mm') e, SUM(amount) s FROM orders WINDOW HOPPING (SIZE 2 MINUTES, ADVANCE BY 1 MINUTE)
WHERE userId = 'ann' GROUP BY userId EMIT CHANGES;
--> e, s: 10:01, 40.0 | 10:02, 60.0 | 10:03, 20.0

SELECT userId, COUNT(*) n FROM orders WINDOW SESSION (60 SECONDS) GROUP BY userId EMIT CHANGES;
--> userId, n: bob, 1 | ann, 3 | cy, 1

SELECT userId, WINDOWEND - WINDOWSTART ms FROM orders WINDOW SESSION (60 SECONDS) GROUP BY userId HAVING COUNT(*) = 1 EMIT FINAL;
--> userId, ms: bob, 0 | cy, 0

SELECT userId, LATEST_BY_OFFSET(amount) l, EARLIEST_BY_OFFSET(amount) e FROM orders GROUP BY userId EMIT CHANGES;
--> userId, l, e: ann, 10.0, 10.0 | bob, 40.0, 40.0 | ann, 30.0, 10.0 | ann, 20.0, 10.0 | cy, 5.0, 5.0

SELECT COLLECT_LIST(id) l, COLLECT_SET(userId) s, COUNT_DISTINCT(userId) n FROM orders WINDOW TUMBLING (SIZE 1 HOUR) EMIT FINAL;
--> l, s, n: [1,3,2,4,5], ["ann","bob","cy"], 3

SELECT o.id, method FROM orders o INNER JOIN payments p WITHIN 1 MINUTE ON o.id = p.id EMIT CHANGES;
--> id, method: 1, card | 4, cash

SELECT o.id FROM orders o LEFT JOIN payments p WITHIN 1 HOURS ON o.id = p.id WHERE p.id IS NULL EMIT CHANGES;
--> id: 3 | 5

SELECT id, country FROM orders LEFT JOIN users ON orders.userId = users.userId EMIT CHANGES;
--> id, country: 1, DE | 2, US | 3, DE | 4, DE | 5, null

SELECT customer->address->city, items[1]->sku, tags[-1] t FROM carts EMIT CHANGES;
--> city, sku, t: Bonn, a, sale | null, null, null

SELECT customer->address->city, COUNT(*) n FROM carts GROUP BY customer->address->city EMIT CHANGES;
--> city, n: Bonn, 1 | null, 1

SELECT EXTRACTJSONFIELD(doc, '$.a.n') a, ARRAY_CONTAINS(tags, 'sale') b, ARRAY_LENGTH(tags) c, ARRAY_JOIN(tags, '/') d FROM carts;
--> a, b, c, d: 5, true, 2, new/sale | null, false, 0, ""

SELECT STRUCT(cartId := id, host := SPLIT(url, '/')[3]) s, LEN(url) n, REGEXP_EXTRACT('\d+', url) r, INSTR(url, 'chairs') i FROM carts WHERE id = 1;
--> s, n, r, i: {"cartId":1,"host":"shop.example"}, 39, 42, 27

SELECT FORMAT_TIMESTAMP(created, 'MM-dd HH:mm', 'Asia/Tokyo') a, PARSE_TIMESTAMP('2026-03-01 10', 'yyyy-MM-dd HH') b FROM carts WHERE id = 1;
--> a, b: 02-01 08:30, 10:00:00

CREATE STREAM ids (id INT) WITH (KAFKA_TOPIC='ids', VALUE_FORMAT='DELIMITED');
INSERT INTO ids SELECT id FROM orders WHERE id > 4; INSERT INTO ids SELECT id FROM payments;
--> output "ids" to stream ids
--> id: 1 | 4 | 5 | 2

DROP STREAM IF EXISTS nothing; DROP TABLE payments; SELECT * FROM payments;
--> error: there is no stream "PAYMENTS"
--> hint: declare it with CREATE TABLE PAYMENTS (column type, …) WITH ('stream' = 'name')

SELECT userId, COUNT(*) FROM orders GROUP BY userId EMIT FINAL;
--> error: without a window, no result is final
--> hint: add WINDOW TUMBLING (SIZE 1 MINUTE), or write EMIT CHANGES

CREATE TABLE people (id INT PRIMARY KEY, name STRING) WITH (KAFKA_TOPIC='people'); SELECT * FROM people a JOIN people b ON a.id = b.id;
--> error: a table that changes can only be joined to a stream on its left
--> hint: write stream [LEFT] JOIN table; a stream has no PRIMARY KEY, and its rows are final

INSERT INTO orders (id) VALUES (1);
--> error: VALUES is not supported
--> hint: put records with weir put, or constant rows into the file of a CREATE REFERENCE TABLE

SELECT EXPLODE(tags) FROM carts;
--> error: there is no function EXPLODE
--> hint: FROM s CROSS JOIN UNNEST(s.array) AS t(x)

SELECT TOPK(amount, 3) FROM orders GROUP BY userId;
--> error: there is no function TOPK
--> hint: QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY x DESC) <= 3

SELECT TRANSFORM(tags, x => UCASE(x)) FROM carts;
--> error: lambdas and named arguments are not supported
--> hint: pass arguments by position; CROSS JOIN UNNEST(array) AS t(x) gives a row for each element

PRINT 'orders' FROM BEGINNING;
--> error: PRINT is not supported
--> hint: write SELECT * FROM stream

SHOW TOPICS;
--> error: SHOW is not supported
--> hint: weirctl stream list shows streams, weir sql discover STREAM their columns

CREATE SOURCE CONNECTOR c WITH ('a' = 'b');
--> error: a connector is not supported
--> hint: put records with weir put, or any client of Kinesis

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
SELECT *, ROWTIME, ROWTIME - 1772359200000 d FROM clicks WHERE ROWTIME > 1772359220000;
--> n, ms, ROWTIME, d: 2, 1772359270250, 10:01:10.250, 70250 | 3, 1772359250250, 10:00:50.250, 50250

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
SELECT FROM_UNIXTIME(WINDOWSTART) w, SUM(n) n FROM clicks WINDOW TUMBLING (SIZE 1 MINUTE);
--> error: this needs a GRACE PERIOD: ksqlDB counts a record that is up to 24 hours late, but here results wait for that period
--> hint: say how late a record may be: WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 1 MINUTE), or WITHIN 1 HOUR GRACE PERIOD 1 MINUTE

CREATE SOURCE STREAM clicks (n INT, s STRING) WITH (TIMESTAMP_FORMAT='dd.MM.yyyy HH:mm:ss', TIMESTAMP='S', KEY_FORMAT='KAFKA', VALUE_FORMAT='JSON');
SELECT FROM_UNIXTIME(MAX(ROWTIME)) t, SUM(n) n FROM clicks WINDOW TUMBLING (SIZE 1 MINUTE, RETENTION 7 DAYS, GRACE PERIOD 20 SECONDS);
--> warning: RETENTION has no effect in Weir
--> t, n: 10:00:50, 4 | 10:01:10, 2

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
CREATE STREAM numbers AS SELECT n FROM clicks;
SELECT WINDOWEND - WINDOWSTART d, SUM(n) n FROM numbers WINDOW SESSION (30 SECONDS, GRACE PERIOD 1 MINUTE);
--> d, n: 0, 1 | 20000, 5

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
SELECT a.n, (b.ROWTIME - a.ROWTIME) / 1000 s FROM clicks a JOIN clicks b WITHIN 45 SECONDS GRACE PERIOD 1 MINUTE ON a.n < b.n;
--> n, s: 1, 40 | 2, -20

CREATE TABLE clicks (n INT, ms TIMESTAMP, WATERMARK FOR ms AS ms);
SELECT SUM(n) n FROM clicks WINDOW HOPPING (SIZE 2 MINUTES, ADVANCE BY 1 MINUTE, GRACE PERIOD 1 MINUTE);
--> n: 4 | 6 | 2

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
SELECT FROM_UNIXTIME(ms) a, FROM_UNIXTIME(1500) b, FROM_UNIXTIME(ms / 1000, 'HH:mm') c, UNIX_TIMESTAMP('1970-01-01 00:00:02') d FROM clicks LIMIT 1;
--> a, b, c, d: 10:00:10.250, 1970-01-01 00:00:01.500, 10:00, 2000

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
SELECT FROM_UNIXTIME(ms / 1000) t FROM clicks LIMIT 1;
--> warning: this is read as milliseconds since 1970, but looks like seconds
--> t: 1970-01-21 12:19:19.210

SELECT FROM_UNIXTIME(WINDOWSTART) a, FROM_UNIXTIME(WINDOWEND, 'HH:mm') b, FROM_UNIXTIME(MAX(ROWTIME)) c FROM orders WINDOW TUMBLING (SIZE 1 HOUR);
--> a, b, c: 10:00:00, 11:00, 10:02:30

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
SELECT TIMESTAMPTOSTRING(ROWTIME, 'HH:mm X') a, TIMESTAMPTOSTRING(ms, 'HH:mm z Z X XXX', 'Europe/Berlin') b,
FORMAT_TIMESTAMP(ROWTIME, 'HH:mm X', 'America/St_Johns') c FROM clicks LIMIT 1;
--> a, b, c: 10:00 Z, 11:00 CET +0100 +01 +01:00, 06:30 -0330

SELECT STRINGTOTIMESTAMP('1970 10', 'yyyy HH', 'Asia/Tokyo') a, PARSE_TIMESTAMP('2026-03 10+02', 'yyyy-MM HHX', 'Asia/Tokyo') b FROM carts LIMIT 1;
--> a, b: 3600000, 08:00:00

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
SELECT MAX(ms) - MIN(ms) d FROM clicks EMIT CHANGES;
--> d: 0 | 60000 | 60000

CREATE STREAM clicks (n INT, ms BIGINT) WITH (KAFKA_TOPIC='clicks', TIMESTAMP='ms');
SELECT 'No. ' + CAST(AS_VALUE(n) AS STRING) a, MASK('Köln 42-X') b FROM clicks LIMIT 1;
--> a, b: No. 1, Xxxx-nn-X

CREATE STREAM keyed AS SELECT id FROM orders WHERE id > 3 PARTITION BY UCASE(userId), id EMIT CHANGES;
--> id: 4 | 5

CREATE STREAM a WITH (KAFKA_TOPIC='a') AS SELECT id FROM carts; CREATE STREAM b AS SELECT id FROM carts;
--> warning: the rows of "b" are neither read nor stored
--> output "a" to stream a
--> id: 1 | 2

CREATE STREAM a AS SELECT id FROM carts; CREATE STREAM again (id INT) WITH (KAFKA_TOPIC='A'); CREATE STREAM b AS SELECT id FROM again;
--> error: this reads a stream of the cluster, which the query "a" does not write
--> hint: select FROM that query by its name, or give it WITH (KAFKA_TOPIC = 'name')

SELECT userId, COUNT(*) FROM orders GROUP BY userId PARTITION BY userId;
--> error: rows that are grouped or updated have their partition key already
--> hint: remove it, or INSERT INTO a table with PRIMARY KEY (k)

CREATE STREAM s (t BIGINT) WITH (KAFKA_TOPIC='s', TIMESTAMP='time');
--> error: there is no column "time"
--> hint: there are "t"

CREATE STREAM s (t STRING) WITH (KAFKA_TOPIC='s', TIMESTAMP_FORMAT='yyyy');
--> error: TIMESTAMP_FORMAT needs a column
--> hint: add TIMESTAMP = 'column'

CREATE STREAM s (t STRING) WITH (KAFKA_TOPIC='s', TIMESTAMP='t', TIMESTAMP_FORMAT='YYYY');
--> error: the letter Y is not supported in a time format
--> hint: use Java's pattern letters, as in 'yyyy-MM-dd HH:mm:ss.SSS'; put literal letters in doubled quotes, as in ''T''

CREATE TABLE s WITH (TIMESTAMP='ts') LIKE orders;
--> error: this table has two event times
--> hint: remove TIMESTAMP or the WATERMARK

CREATE STREAM s WITH (TIMESTAMP='created') AS SELECT * FROM carts;
--> error: the time of an output's records cannot be set
--> hint: move TIMESTAMP to the CREATE STREAM of the input

CREATE SOURCE STREAM s (id INT) WITH (KAFKA_TOPIC='s'); INSERT INTO s SELECT id FROM carts;
--> error: a SOURCE is read-only
--> hint: remove SOURCE

CREATE TYPE address AS STRUCT<city STRING>;
--> error: CREATE TYPE is not supported
--> hint: write STRUCT<name type, …> in each column

CREATE STREAM keyed (k VARCHAR KEY, n VARCHAR) WITH (KAFKA_TOPIC='keyed', KEY_FORMAT='JSON', VALUE_FORMAT='JSON');
SELECT k FROM keyed WHERE n <> 'many';
--> k: ann | bob

CREATE STREAM keyed (shop INT KEY, userId VARCHAR KEY, n VARCHAR) WITH (KAFKA_TOPIC='keyed', KEY_FORMAT='JSON', VALUE_FORMAT='JSON');
SELECT shop, userId FROM keyed;
--> shop, userId: null, null | null, null | 7, cy

CREATE STREAM big WITH (KAFKA_TOPIC='big', KEY_FORMAT='JSON') AS SELECT id FROM orders WHERE amount > 30;
--> warning: the partition keys of an output are plain text, not JSON
--> output "big" to stream big
--> id: 2

-- alone
CREATE STREAM t (id INT) WITH (KAFKA_TOPIC='t', TIMESTAMP='ts');
CREATE STREAM o WITH (KAFKA_TOPIC='o') AS SELECT * FROM t;
--> error: there is no column "ts"
--> hint: there are "id"
