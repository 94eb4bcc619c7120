select count(*), sum(amount) total from orders;
--> EXPR$0, total: 1, 10.0 | 2, 50.0 | 3, 80.0 | 4, 100.0 | 5, 105.0

select userId, count(*) n from orders group by 1 having count(*) > 1;
--> userId, n: ann, 2 | ann, 3

select distinct userId from orders;
--> userId: ann | bob | cy

select distinct date_trunc('minute', ts) as minute, userId from orders;
--> minute, userId: 10:00:00, ann | 10:00:00, bob | 10:01:00, ann | 10:02:00, cy

select date_trunc('minute', ts) as minute, count(*) filter (where amount > 15) large, sum(amount) filter (where userId = 'ann') ann
from orders group by minute order by minute;
--> minute, large, ann: 10:00:00, 2, 40.0 | 10:01:00, 1, 20.0 | 10:02:00, 0, null

select time_bucket('2 minutes', ts) b, round(avg(amount), 1) a from orders group by 1;
--> b, a: 10:00:00, 25 | 10:02:00, 5

select date_bin('1 minute', ts, timestamp '2026-01-01 00:00:20') b, count(*) n from orders group by 1;
--> b, n: 09:59:20, 1 | 10:00:20, 3 | 10:02:20, 1

select ts::date as day, percentile_cont(0.9) within group (order by amount) c, percentile_disc(0.5) within group (order by amount) d,
median(amount) filter (where id < 5) m, bool_or(id = 5) o, variance(id) v from orders group by 1;
--> warning: AVG, a variance or a deviation of integers has a fraction; in Flink it is an integer
--> day, c, d, m, o, v: 2026-03-01, 36, 20, 25, true, 2.5

select string_agg(userId, ';') s, array_agg(id) filter (where id > 3) a from orders group by date_trunc('week', ts);
--> s, a: ann;ann;bob;ann;cy, [4,5]

select id, sum(amount) over (partition by userId order by ts) s, lag(id) over (order by ts) l, row_number() over (order by ts) r from orders;
--> id, s, l, r: 1, 10.0, null, 1 | 3, 40.0, 1, 2 | 2, 40.0, 3, 3 | 4, 60.0, 2, 4 | 5, 5.0, 4, 5

select id, count(distinct userId) over (order by ts rows between unbounded preceding and current row) n from orders;
--> id, n: 1, 1 | 3, 1 | 2, 2 | 4, 2 | 5, 3

with ranked as (select id, rank() over (partition by date_trunc('hour', ts) order by userId) r from orders) select * from ranked where r <= 4;
--> id, r: 1, 1 | 3, 1 | 4, 1 | 2, 4

with a (who, n) as (select userId, amount from orders), b as (select who from a where n > 25) select * from b;
--> who: bob | ann

select * from orders join users using (userId) fetch first 1 row only;
--> id, userId, amount, ts, country: 1, ann, 10.0, 10:00:05, DE

select id from orders o join payments p using (id) where p.ts >= o.ts and p.ts < o.ts + interval '10 seconds';
--> id: 4

(select id from orders) union all (select -id from payments) limit 3;
--> id: 1 | -1 | 2

select id from orders where userId ilike 'A%' and userId not ilike '%X' and userId ~ '^a' and userId ~* 'N$' and userId !~ 'b';
--> id: 1 | 3 | 4

select id from orders where ts > now() - interval '5 seconds';
--> id: 1 | 2 | 4 | 5

select doc->'a' a, doc->'a'->>'n' b, (doc->'list'->>0)::int + 1 c, doc->>'s' d, jsonb_array_length(doc->'list') e, (customer).name from carts;
--> a, b, c, d, e, name: {"n":5}, 5, 11, say "hi", 2, Ann | null, null, null, null, null, null

select e->>'sku' sku, n from carts, lateral jsonb_array_elements(items) with ordinality as t(e, n);
--> sku, n: a, 1 | b, 2

select tag from carts, unnest(tags) tag;
--> tag: new | sale

select json_build_object('id', id, 'at', created) j, '{"a": [1]}'::jsonb k FROM carts WHERE id = 1;
--> j, k: {"id":1,"at":"2026-01-31 23:30:15.250"}, {"a":[1]}

select split_part(url, '/', 4) a, split_part('a.b.c', '.', -1) b, split_part('a', '.', 2) c, replace('banana', 'an', '') d, lpad(id::text, 4, 'öx') e,
rpad('abc', 2) f, right('Köln', 3) g, left('Köln', 0) h, reverse('Köln') i, repeat('ab', 2) j, starts_with(url, 'https') k FROM carts WHERE id = 1;
--> a, b, c, d, e, f, g, h, i, j, k: Köln, c, "", ba, öxö1, ab, öln, "", nlöK, abab, true

select greatest(id, 2.5, 2) a, least('b', 'a') b, sign(-3) c, trunc(-2.7) d, log(2, 8) e, round(degrees(atan2(1, 1))) f, cos(pi()) g FROM carts WHERE id = 1;
--> a, b, c, d, e, f, g: 2.5, a, -1, -2, 3, 45, -1

select extract(epoch from created) a, extract(dow from created) b, extract(doy from created) c, extract(week from date '2027-01-01') d,
date_part('quarter', created) e, date_trunc('week', created) f, date_trunc('quarter', date '2026-06-30') g, extract(epoch from interval '1 hour 30 minutes') h FROM carts WHERE id = 1;
--> warning: EXTRACT of DOW or EPOCH counts Sunday as 1, and whole seconds; in PostgreSQL it counts Sunday as 0, and has a fraction
--> a, b, c, d, e, f, g, h: 1769902215, 7, 31, 53, 1, 2026-01-26 00:00:00, 2026-04-01 00:00:00, 5400

select to_char(created, 'YYYY-MM-DD"T"HH24:MI:SS Mon') a, to_date('01.03.2026', 'DD.MM.YYYY') b, created at time zone 'Europe/Berlin' c,
created at time zone '-03:30' d, created + interval '1 week' e FROM carts WHERE id = 1;
--> a, b, c, d, e: 2026-01-31T23:30:15 Jan, 2026-03-01, 2026-02-01 00:30:15.250, 2026-01-31 20:00:15.250, 2026-02-07 23:30:15.250

create table visits (ts timestamp with time zone, watermark for ts as ts);
select (ts at time zone 'Europe/Berlin')::date as day, count(*) n from visits group by 1;
--> day, n: 2026-03-28, 1 | 2026-03-29, 2 | 2026-03-30, 1

create table visits (ts timestamptz, watermark for ts as ts); select date_trunc('day', ts, 'Europe/Berlin') as day, count(*) n from visits group by 1;
--> day, n: 2026-03-27 23:00:00, 1 | 2026-03-28 23:00:00, 2 | 2026-03-29 22:00:00, 1

create materialized view spent as select "userId", max(amount) as "Most" from orders group by "userId";
--> userId, Most: ann, 10.0 | bob, 40.0 | ann, 30.0 | cy, 5.0

select id from carts where 'sale' = any(tags);
--> error: an aggregate is not allowed here
--> hint: for x = ANY(array), write ARRAY_CONTAINS(array, x)

select * from orders order by amount desc limit 3;
--> error: a stream has no end, so ORDER BY must begin with a time attribute or a window, ascending
--> hint: ask about the existing records with --until-now, or select ROW_NUMBER() OVER ([PARTITION BY window_end] ORDER BY x DESC) AS rank, and end with QUALIFY rank <= 10

select userId, count(*) from orders group by userId order by 2 desc;
--> error: a stream has no end, so ORDER BY must begin with a time attribute or a window, ascending
--> hint: ask about the existing records with --until-now, or select ROW_NUMBER() OVER ([PARTITION BY window_end] ORDER BY x DESC) AS rank, and end with QUALIFY rank <= 10

select distinct on (userId) * from orders order by userId, ts desc;
--> error: DISTINCT ON is not supported
--> hint: write QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY t DESC) = 1

select * from orders where id in (select id from payments);
--> error: IN (SELECT …) is not supported on a stream without an end
--> hint: ask about the existing records with --until-now, or join the two streams

select * from orders o where exists (select 1 from payments p where p.id = o.id);
--> error: a SELECT in this place is not supported on a stream without an end
--> hint: ask about the existing records with --until-now, or put the query into FROM, and JOIN it

select * from orders where amount > (select avg(amount) from orders);
--> error: a SELECT in this place is not supported on a stream without an end
--> hint: ask about the existing records with --until-now, or put the query into FROM, and JOIN it

select * from orders join (select userId, sum(amount) s from orders group by 1) t using (userId);
--> warning: each row is joined once, with the table's current row: later changes of the table do not update the result
--> id, userId, amount, ts, s: 1, ann, 10.0, 10:00:05, 10.0 | 2, bob, 40.0, 10:00:40, 40.0 | 3, ann, 30.0, 10:00:30, 40.0 | 4, ann, 20.0, 10:01:10, 60.0 | 5, cy, 5.0, 10:02:30, 5.0

select id from orders union select id from payments;
--> error: a UNION that removes duplicates is not supported on a stream without an end
--> hint: ask about the existing records with --until-now, or write UNION ALL, and SELECT DISTINCT around it

select id from orders except select id from payments;
--> error: EXCEPT and INTERSECT are not supported on a stream without an end
--> hint: ask about the existing records with --until-now, or join the two streams

select lead(id) over (order by ts) from orders;
--> error: there is no function LEAD
--> hint: following rows are not supported; LAG returns a preceding row

select sum(amount) over (order by id) from orders;
--> error: ORDER BY in OVER needs a time attribute, but rows do not come in the order of this value
--> hint: use a TIMESTAMP that the input's CREATE TABLE declares with WATERMARK FOR t AS t - INTERVAL '5' SECOND; or use ROWTIME

select sum(amount) over () from orders;
--> error: a window on a stream needs a length
--> hint: add ORDER BY t for all rows so far, RANGE INTERVAL '1' MINUTE PRECEDING, or ROWS 9 PRECEDING

select avg(amount) over (order by ts rows between 1 preceding and 1 following) from orders;
--> error: windows with following rows are not supported
--> hint: a window ends at the current row: INTERVAL '1' MINUTE PRECEDING

select id, row_number() over (order by amount) from orders;
--> error: a rank on a stream needs a limit
--> hint: name it AS rank, and add QUALIFY rank <= 10, or WHERE rank <= 10 in an outer SELECT without a join

select userId, count(*) from orders group by rollup (userId);
--> error: there is no function ROLLUP
--> hint: write a SELECT for each grouping, with UNION ALL between them

select string_agg(userId, ',' order by id) from orders;
--> error: ORDER BY in this aggregate is not supported
--> hint: remove it: values are taken in the order of their rows

select * from orders limit 2 offset 1;
--> error: OFFSET is not supported on a stream without an end
--> hint: ask about the existing records with --until-now, or filter rows with WHERE

select * from orders where (id, userId) = (1, 'ann');
--> error: a list in parentheses is not supported here
--> hint: write a = 1 AND b = 2, or JSON_ARRAY(a, b) for one value

select ts + interval '1 month' from orders;
--> EXPR$0: 2026-04-01 10:00:05 | 2026-04-01 10:00:40 | 2026-04-01 10:00:30 | 2026-04-01 10:01:10 | 2026-04-01 10:02:30

select ts at time zone 'Berlin' from orders;
--> error: time zone Berlin is not installed on this system (Debian package: tzdata)
--> hint: write a name such as 'Europe/Berlin' or 'UTC', or an offset such as '+02:00'

select * from carts where doc @> '{"a": 1}';
--> error: this character is not valid in SQL
--> hint: write JSON_VALUE(x, '$.a.b') or ARRAY_CONTAINS(array, x)

select random() from orders;
--> error: there is no function RANDOM
--> hint: random values are not supported, since a replay must produce the same rows: use MD5(SHARD_ID || SEQUENCE_NUMBER)

select log(amount) from orders;
--> error: wrong number of arguments for this function
--> hint: write LOG(base, x), LN(x) or LOG10(x)

select 1;
--> error: expected FROM, but the statement ends here
--> hint: write SELECT columns FROM stream [JOIN stream ON …] [WHERE …] [GROUP BY …] [HAVING …] [QUALIFY …] [LIMIT n]

select * from generate_series(1, 10);
--> error: GENERATE_SERIES is not supported
--> hint: write FROM s CROSS JOIN UNNEST(ARRAY[1, 2, 3]) AS t(n)

with recursive r as (select 1) select * from r;
--> error: WITH RECURSIVE is not supported
--> hint: write a JOIN for each level

update orders set amount = 0;
--> error: UPDATE is not supported
--> hint: the rows of a stream are immutable: write CREATE STREAM changed AS SELECT …

create index on orders (id);
--> error: CREATE INDEX is not supported
--> hint: remove it: joins and groups index their keys

select date_trunc('hour', url) from carts;
--> error: only times and intervals can be rounded TO a unit
--> hint: convert it: CAST(text AS TIMESTAMP), or TO_TIMESTAMP(milliseconds)

select id from orders where amount;
--> error: WHERE must be BOOLEAN, but is DECIMAL(10,2)
--> hint: compare it: x <> 0, or x IS NOT NULL

select avg(ts) from orders;
--> error: AVG needs numbers, not TIMESTAMP
--> hint: UNIX_TIMESTAMP(t) gives milliseconds

SELECT ts::DATE + 7 AS a, ts::DATE - id AS b, 31 + ts::DATE AS c FROM orders WHERE id = 1;
--> a, b, c: 2026-03-08, 2026-02-28, 2026-04-01

SELECT ts::DATE + 7 AS due, ts::DATE - DATE '2026-02-20' AS days FROM orders WHERE id = 1;
--> due, days: 2026-03-08, 9
