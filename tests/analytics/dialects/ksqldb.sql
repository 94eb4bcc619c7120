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

SELECT userId, COUNT(*) FROM orders WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 10 MINUTES) GROUP BY userId;
--> error: GRACE PERIOD is not supported
--> hint: declare the lateness in the input: WATERMARK FOR t AS t - INTERVAL '5' SECOND

SELECT * FROM orders o JOIN payments p WITHIN 1 HOUR GRACE PERIOD 1 MINUTE ON o.id = p.id;
--> error: GRACE PERIOD is not supported
--> hint: declare the lateness in the input: WATERMARK FOR t AS t - INTERVAL '5' SECOND

SELECT userId, COUNT(*) FROM orders GROUP BY userId EMIT FINAL;
--> error: without a window, no result is final
--> hint: add WINDOW TUMBLING (SIZE 1 MINUTE), or write EMIT CHANGES

CREATE STREAM s (t BIGINT) WITH (KAFKA_TOPIC='s', TIMESTAMP='t');
--> error: 'TIMESTAMP' = 't' is not supported
--> hint: declare the column TIMESTAMP, and add WATERMARK FOR t AS t - INTERVAL '5' SECOND to the columns

CREATE TABLE people (id INT PRIMARY KEY, name STRING) WITH (KAFKA_TOPIC='people'); SELECT * FROM people;
--> error: an input cannot have a PRIMARY KEY
--> hint: remove it, and take each key's latest row with QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY ROWTIME DESC) = 1; a table to join comes from a file: WITH ('path' = …)

CREATE STREAM keyed AS SELECT * FROM orders PARTITION BY userId;
--> error: PARTITION BY in this place is not supported
--> hint: set the partition key with CREATE OUTPUT FROM s TO STREAM 'name' FORMAT JSON KEY (k)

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
