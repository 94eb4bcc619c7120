CREATE TABLE orders (id INT, userId STRING, amount DECIMAL(10,2), ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '15' SECOND);
CREATE TABLE payments (id INT, method STRING, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '15' SECOND);
CREATE TABLE carts (id INT, url STRING, tags ARRAY<STRING>, items ARRAY<ROW<sku STRING, qty INT>>,
                    customer ROW<name STRING, address ROW<city STRING>>, scores MAP<STRING, INT>, doc JSON, created TIMESTAMP);
CREATE TABLE users (userId STRING, country STRING) WITH ('path' = 'users.csv', 'format' = 'csv');
