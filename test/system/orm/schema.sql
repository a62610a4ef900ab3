DROP TABLE IF EXISTS account, note, product, rate, "order", author, book, chapter;
DROP ROLE IF EXISTS application;

CREATE TABLE account (id serial PRIMARY KEY, balance integer NOT NULL);
CREATE TABLE product (id serial PRIMARY KEY, name text NOT NULL, cost integer);
CREATE TABLE rate (country text PRIMARY KEY, percent integer NOT NULL);
INSERT INTO rate VALUES ('CL', 19);
CREATE TABLE "order" (id serial PRIMARY KEY, "taxPercent" integer NOT NULL);
CREATE TABLE note (tenant text NOT NULL);
INSERT INTO note VALUES ('a'), ('b'), ('c');
ALTER TABLE note ENABLE ROW LEVEL SECURITY;
CREATE POLICY own_notes ON note USING (tenant = current_setting('app.tenant', true));

CREATE TABLE author (id integer PRIMARY KEY, name text, password text);
CREATE TABLE book (isbn text PRIMARY KEY, title text, price numeric, published timestamptz, "authorId" integer);
CREATE TABLE chapter (id integer PRIMARY KEY, "bookIsbn" text);
INSERT INTO author VALUES (1, 'Austen', 'secret');
INSERT INTO book VALUES ('978', 'Emma', 12.34, now(), 1);
INSERT INTO chapter VALUES (1, '978'), (2, '978');

-- Row-level security does not apply to the owner.
CREATE ROLE application LOGIN;
GRANT ALL ON ALL TABLES IN SCHEMA public TO application;
GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO application;
