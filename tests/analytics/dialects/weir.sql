CREATE TABLE readings (n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);
SELECT LISTAGG(n) ns FROM readings GROUP BY TUMBLE(ts, INTERVAL '1' MINUTE);
--> error: INVALID_ARGUMENT | INVALID_ARGUMENT
--> ns: 1,3,2,6

CREATE TABLE readings (n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND IDLE INTERVAL '1' MINUTE);
SELECT LISTAGG(n) ns FROM readings GROUP BY TUMBLE(ts, INTERVAL '1' MINUTE);
--> error: INVALID_ARGUMENT | INVALID_ARGUMENT
--> ns: 1,3,2
--> error: LATE_ROW

CREATE TABLE readings (n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND FUTURE NONE);
SELECT LISTAGG(n) ns FROM readings GROUP BY TUMBLE(ts, INTERVAL '1' MINUTE);
--> error: INVALID_ARGUMENT
--> ns: 1,3,2
--> error: LATE_ROW
--> ns: 4

CREATE TABLE readings (n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);
SELECT n FROM readings;
--> n: 1 | 2 | 3 | 4 | 5 | 6

CREATE TABLE readings (n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);
CREATE STREAM o (n INT); CREATE PUMP p AS INSERT INTO o SELECT STREAM SUM(n) FROM readings GROUP BY STEP(readings.ROWTIME BY INTERVAL '1' MINUTE);
--> error: INVALID_ARGUMENT | INVALID_ARGUMENT
--> N: 12

SELECT window_end, userId, SUM(id) AS s FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end, userId
QUALIFY ROW_NUMBER() OVER (PARTITION BY window_end ORDER BY s DESC) = 1;
--> window_end, userId, s: 10:01:00, ann, 4 | 10:02:00, ann, 4 | 10:03:00, cy, 5

SELECT id, ROW_NUMBER() OVER (ORDER BY amount DESC) AS place FROM orders QUALIFY place <= 2;
--> id, place: 1, 1 | 2, 1 | 1, 2 | 3, 2

SELECT 0 AS n, NULL AS who FROM payments WHERE id = 1 UNION ALL SELECT amount * 0.25, userId FROM orders WHERE id = 5;
--> n, who: 0.0, null | 1.25, cy

SELECT id FROM payments UNION ALL SELECT userId FROM orders;
--> error: the parts of this union differ in column 1
--> hint: select as many columns in each part, and CAST them to one type

SELECT userId FROM (SELECT userId, SUM(amount) AS unread FROM orders GROUP BY userId HAVING SUM(amount) > 50);
--> userId: ann

SELECT id FROM carts QUALIFY ROW_NUMBER() OVER (PARTITION BY FLOOR(ROWTIME TO HOUR) ORDER BY url DESC NULLS LAST) = 1;
--> id: 1

CREATE VIEW a AS SELECT * FROM b; CREATE VIEW b AS SELECT * FROM a;
--> error: view "a" is part of a cycle: it reads its own output
--> hint: give the result another name

CREATE VIEW v AS SELECT id, nothing FROM orders; SELECT id FROM v;
--> error: there is no column "nothing"
--> hint: there are "id", "userId", "amount", "ts"

CREATE TABLE t (n BIGINT); INSERT INTO t SELECT COUNT(*) FROM orders; SELECT SUM(n) FROM t;
--> error: this query would count each update in its table as a new row
--> hint: use CREATE VIEW instead of INSERT INTO

SELECT MAX(ROWTIME) FROM (SELECT userId, COUNT(*) FROM orders GROUP BY userId);
--> error: the ROWTIME of rows that are updated later cannot be aggregated or ranked
--> hint: select MAX(t) in the innermost query, and use that

SELECT CAST(url AS JSON) j, REPEAT(url, 100000000) r FROM carts;
--> error: INVALID_ARGUMENT
--> j, r: null, null

SELECT tags[0] FROM carts;
--> error: elements are numbered from 1
--> hint: write array[1]

SELECT customer.age FROM carts;
--> error: this row has no field "age"
--> hint: add it to the ROW<…>, or write JSON_VALUE(x, '$.name')

SELECT JSON_VALUE(doc, '$.list[*]') FROM carts;
--> error: this JSON path is not supported
--> hint: write '$.a.b' or '$.list[0]'; for all elements, CROSS JOIN UNNEST(JSON_QUERY(x, '$.list'))

SELECT REGEXP_EXTRACT(url, '(') FROM carts;
--> error: this is no regular expression
--> hint: put a backslash before a literal ( ) [ ] { } * + or ?

-- alone
CREATE INPUT orders (id INT, userId VARCHAR(8)) FROM STREAM 'o' FORMAT JSON;
SELECT DISTINCT userId FROM orders;
--> warning: DISTINCT compares only rows of the same millisecond
--> USERID: ann | bob | ann | ann | cy

-- alone
CREATE INPUT orders (id INT, userId VARCHAR(8)) FROM STREAM 'o' FORMAT JSON;
SELECT DISTINCT userId FROM orders EMIT CHANGES;
--> userId: ann | bob | cy

-- alone
CREATE INPUT orders (id INT, userId VARCHAR(8)) FROM STREAM 'o' FORMAT JSON;
SELECT userId, COUNT(*) AS n FROM orders GROUP BY userId;
--> error: GROUP BY needs an expression that is monotonic in ROWTIME
--> hint: add the window: STEP("ORDERS".ROWTIME BY INTERVAL '1' MINUTE); for event time, first select t AS ROWTIME in an inner SELECT. Running totals need standard SQL, with CREATE TABLE

-- alone
CREATE INPUT orders (id INT, userId VARCHAR(8)) FROM STREAM 'o' FORMAT JSON;
SELECT a.id FROM orders a JOIN orders b ON a.id = b.id + 1;
--> warning: this join has no window: only rows of the same millisecond match

-- alone
CREATE INPUT orders (id INT, userId VARCHAR(8)) FROM STREAM 'o' FORMAT JSON;
SELECT greatest(id, 9) g, md5(id) m FROM orders WHERE id = 1;
CREATE FUNCTION greatest (a INT, b INT) RETURNS INT RETURN a + b; CREATE FUNCTION md5 (a INT) RETURNS INT RETURN -a;
--> G, M: 10, -1

SELECT id FROM orders LIMIT 1e1;
--> error: expected the number of rows, an integer up to 2147483647, found 1e1
--> hint: write SELECT columns FROM stream [JOIN stream ON …] [WHERE …] [GROUP BY …] [HAVING …] [QUALIFY …] [LIMIT n]

SELECT id FROM orders WHERE AND (id > 1);
--> error: wrong number of operands
--> hint: write a AND b, a OR b, NOT a or -a

SELECT OR(TRUE, TRUE, TRUE, TRUE, TRUE, TRUE, TRUE, TRUE, TRUE, TRUE, TRUE, TRUE) FROM orders;
--> error: wrong number of operands
--> hint: write a AND b, a OR b, NOT a or -a

SELECT GREATEST(id) OVER (ORDER BY ts) FROM orders;
--> error: OVER and FILTER are for aggregates
--> hint: write SUM(x) OVER (…), or COUNT(*) FILTER (WHERE …)

SELECT ts + INTERVAL '1e99' DAY FROM orders;
--> error: invalid interval length
--> hint: write it as INTERVAL '10' SECOND
