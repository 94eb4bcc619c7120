-- The 23 queries of Nexmark, in Flink SQL. `key:` names the columns by which a later row replaces an earlier one.

-- q0: every bid
SELECT auction, bidder, price, `dateTime`, extra FROM bid;

-- q1: prices in euros
SELECT auction, bidder, 0.908 * price AS price, `dateTime`, extra FROM bid;

-- q2: the bids of some auctions
SELECT auction, price FROM bid WHERE MOD(auction, 123) = 0;

-- q3: who sells in one category, in three states
SELECT p.name, p.city, p.state, a.id
FROM auction AS a INNER JOIN person AS p ON a.seller = p.id
WHERE a.category = 10 AND (p.state = 'OR' OR p.state = 'ID' OR p.state = 'CA');

-- q4: the average winning price of each category; key: category
SELECT won.category, AVG(won.final) AS average
FROM (SELECT MAX(b.price) AS final, a.category
      FROM auction a, bid b
      WHERE a.id = b.auction AND b.`dateTime` BETWEEN a.`dateTime` AND a.expires
      GROUP BY a.id, a.category) won
GROUP BY won.category;

-- q5: the auctions with the most bids in the last ten seconds
SELECT counted.auction, counted.bids
FROM (SELECT auction, COUNT(*) AS bids, window_start AS opens, window_end AS closes
      FROM TABLE(HOP(TABLE bid, DESCRIPTOR(`dateTime`), INTERVAL '2' SECOND, INTERVAL '10' SECOND))
      GROUP BY auction, window_start, window_end) AS counted
JOIN (SELECT MAX(again.bids) AS bids, again.opens, again.closes
      FROM (SELECT COUNT(*) AS bids, window_start AS opens, window_end AS closes
            FROM TABLE(HOP(TABLE bid, DESCRIPTOR(`dateTime`), INTERVAL '2' SECOND, INTERVAL '10' SECOND))
            GROUP BY auction, window_start, window_end) AS again
      GROUP BY again.opens, again.closes) AS most
ON counted.opens = most.opens AND counted.closes = most.closes AND counted.bids >= most.bids;

-- q6: the average of a seller's last winning prices, which Flink rejects, too
SELECT seller, AVG(price) OVER (PARTITION BY seller ORDER BY `dateTime` ROWS BETWEEN 10 PRECEDING AND CURRENT ROW) AS average
FROM (SELECT a.seller, b.price, b.`dateTime`, ROW_NUMBER() OVER (PARTITION BY a.id, a.seller ORDER BY b.price DESC) AS place
      FROM auction AS a, bid AS b
      WHERE a.id = b.auction AND b.`dateTime` BETWEEN a.`dateTime` AND a.expires)
WHERE place <= 1;

-- q7: the highest bids of each ten seconds
SELECT b.auction, b.price, b.bidder, b.`dateTime`, b.extra
FROM bid b
JOIN (SELECT MAX(price) AS price, window_end AS `dateTime`
      FROM TABLE(TUMBLE(TABLE bid, DESCRIPTOR(`dateTime`), INTERVAL '10' SECOND))
      GROUP BY window_start, window_end) highest
ON b.price = highest.price
WHERE b.`dateTime` BETWEEN highest.`dateTime` - INTERVAL '10' SECOND AND highest.`dateTime`;

-- q8: people who opened an auction in the window in which they registered
SELECT p.id, p.name, p.opens
FROM (SELECT id, name, window_start AS opens, window_end AS closes
      FROM TABLE(TUMBLE(TABLE person, DESCRIPTOR(`dateTime`), INTERVAL '10' SECOND))
      GROUP BY id, name, window_start, window_end) p
JOIN (SELECT seller, window_start AS opens, window_end AS closes
      FROM TABLE(TUMBLE(TABLE auction, DESCRIPTOR(`dateTime`), INTERVAL '10' SECOND))
      GROUP BY seller, window_start, window_end) a
ON p.id = a.seller AND p.opens = a.opens AND p.closes = a.closes;

-- q9: the winning bid of each auction; key: id
SELECT id, itemName, description, initialBid, reserve, `dateTime`, expires, seller, category, extra,
       auction, bidder, price, bidTime, bidExtra
FROM (SELECT a.*, b.auction, b.bidder, b.price, b.`dateTime` AS bidTime, b.extra AS bidExtra,
             ROW_NUMBER() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.`dateTime` ASC) AS place
      FROM auction a, bid b
      WHERE a.id = b.auction AND b.`dateTime` BETWEEN a.`dateTime` AND a.expires)
WHERE place <= 1;

-- q10: bids with the day and minute by which they are filed
SELECT auction, bidder, price, `dateTime`, extra, DATE_FORMAT(`dateTime`, 'yyyy-MM-dd') AS `day`, DATE_FORMAT(`dateTime`, 'HH:mm') AS `minute`
FROM bid;

-- q11: the bids of each session of a bidder
SELECT b.bidder, COUNT(*) AS bids,
       SESSION_START(b.`dateTime`, INTERVAL '10' SECOND) AS opens, SESSION_END(b.`dateTime`, INTERVAL '10' SECOND) AS closes
FROM bid b
GROUP BY b.bidder, SESSION(b.`dateTime`, INTERVAL '10' SECOND);

-- q12: the bids of each bidder in ten seconds of processing time
CREATE VIEW received AS SELECT *, PROCTIME() AS arrival FROM bid;
SELECT bidder, COUNT(*) AS bids, window_start AS opens, window_end AS closes
FROM TABLE(TUMBLE(TABLE received, DESCRIPTOR(arrival), INTERVAL '10' SECOND))
GROUP BY bidder, window_start, window_end;

-- q13: bids with a value from a file
CREATE TABLE labels (key BIGINT, `value` VARCHAR) WITH ('connector.type' = 'filesystem', 'connector.path' = 'labels.csv', 'format.type' = 'csv');
SELECT b.auction, b.bidder, b.price, b.`dateTime`, l.`value`
FROM (SELECT *, PROCTIME() AS arrival FROM bid) b
JOIN labels FOR SYSTEM_TIME AS OF b.arrival AS l ON MOD(b.auction, 10000) = l.key;

-- q14: expressions and a function of the application, which for Flink is in Java
CREATE FUNCTION count_char (s STRING, c STRING) RETURNS BIGINT RETURN CHAR_LENGTH(s) - CHAR_LENGTH(REPLACE(s, c, ''));
SELECT auction, bidder, 0.908 * price AS price,
       CASE WHEN HOUR(`dateTime`) >= 8 AND HOUR(`dateTime`) <= 18 THEN 'day'
            WHEN HOUR(`dateTime`) <= 6 OR HOUR(`dateTime`) >= 20 THEN 'night' ELSE 'twilight' END AS light,
       `dateTime`, extra, count_char(extra, 'c') AS letters
FROM bid WHERE 0.908 * price > 1000000 AND 0.908 * price < 50000000;

-- q15: bids, bidders and auctions of each day, by price; key: day
SELECT DATE_FORMAT(`dateTime`, 'yyyy-MM-dd') AS `day`,
       COUNT(*) AS bids,
       COUNT(*) FILTER (WHERE price < 10000) AS low_bids,
       COUNT(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bids,
       COUNT(*) FILTER (WHERE price >= 1000000) AS high_bids,
       COUNT(DISTINCT bidder) AS bidders,
       COUNT(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders,
       COUNT(DISTINCT bidder) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bidders,
       COUNT(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS high_bidders,
       COUNT(DISTINCT auction) AS auctions,
       COUNT(DISTINCT auction) FILTER (WHERE price < 10000) AS low_auctions,
       COUNT(DISTINCT auction) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_auctions,
       COUNT(DISTINCT auction) FILTER (WHERE price >= 1000000) AS high_auctions
FROM bid GROUP BY DATE_FORMAT(`dateTime`, 'yyyy-MM-dd');

-- q16: the same for each channel; key: channel day
SELECT channel, DATE_FORMAT(`dateTime`, 'yyyy-MM-dd') AS `day`, MAX(DATE_FORMAT(`dateTime`, 'HH:mm')) AS `minute`,
       COUNT(*) AS bids,
       COUNT(*) FILTER (WHERE price < 10000) AS low_bids,
       COUNT(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bids,
       COUNT(*) FILTER (WHERE price >= 1000000) AS high_bids,
       COUNT(DISTINCT bidder) AS bidders,
       COUNT(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders,
       COUNT(DISTINCT bidder) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bidders,
       COUNT(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS high_bidders,
       COUNT(DISTINCT auction) AS auctions,
       COUNT(DISTINCT auction) FILTER (WHERE price < 10000) AS low_auctions,
       COUNT(DISTINCT auction) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_auctions,
       COUNT(DISTINCT auction) FILTER (WHERE price >= 1000000) AS high_auctions
FROM bid GROUP BY channel, DATE_FORMAT(`dateTime`, 'yyyy-MM-dd');

-- q17: the prices of each auction and day; key: auction day
SELECT auction, DATE_FORMAT(`dateTime`, 'yyyy-MM-dd') AS `day`,
       COUNT(*) AS bids,
       COUNT(*) FILTER (WHERE price < 10000) AS low_bids,
       COUNT(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bids,
       COUNT(*) FILTER (WHERE price >= 1000000) AS high_bids,
       MIN(price) AS lowest, MAX(price) AS highest, AVG(price) AS average, SUM(price) AS total
FROM bid GROUP BY auction, DATE_FORMAT(`dateTime`, 'yyyy-MM-dd');

-- q18: the latest bid of each bidder in each auction; key: bidder auction
SELECT auction, bidder, price, channel, url, `dateTime`, extra
FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY bidder, auction ORDER BY `dateTime` DESC) AS place FROM bid)
WHERE place <= 1;

-- q19: the ten highest bids of each auction; key: auction place
SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction ORDER BY price DESC) AS place FROM bid) WHERE place <= 10;

-- q20: bids with their auctions, in one category
SELECT auction, bidder, price, channel, url, b.`dateTime` AS bidTime, b.extra AS bidExtra,
       itemName, description, initialBid, reserve, a.`dateTime`, expires, seller, category, a.extra
FROM bid AS b INNER JOIN auction AS a ON b.auction = a.id
WHERE a.category = 10;

-- q21: the number of a bid's channel, from its name or its URL
SELECT auction, bidder, price, channel,
       CASE WHEN LOWER(channel) = 'web' THEN '0' WHEN LOWER(channel) = 'app' THEN '1'
            WHEN LOWER(channel) = 'mail' THEN '2' WHEN LOWER(channel) = 'phone' THEN '3'
            ELSE REGEXP_EXTRACT(url, '(&|^)channel_id=([^&]*)', 2) END AS channel_id
FROM bid
WHERE REGEXP_EXTRACT(url, '(&|^)channel_id=([^&]*)', 2) IS NOT NULL OR LOWER(channel) IN ('web', 'app', 'mail', 'phone');

-- q22: the directories of a bid's URL
SELECT auction, bidder, price, channel,
       SPLIT_INDEX(url, '/', 3) AS outermost, SPLIT_INDEX(url, '/', 4) AS middle, SPLIT_INDEX(url, '/', 5) AS innermost
FROM bid;
